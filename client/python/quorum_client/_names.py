"""The addresses behind a bootstrap name, such as that of a Kubernetes Service.

gRPC stays with the first address of a name that accepts a connection. That may be a node which is
cut off from its peers, or has an empty disk, so a client must be able to dial each address itself.
"""

import asyncio
import ipaddress
import socket
from dataclasses import dataclass


@dataclass(frozen=True)
class Seed:
    """Both are HOST:PORT. The name remains the authority, and certificates must have it."""

    name: str
    target: str

    def __str__(self) -> str:
        return f"{self.name} at {self.target}"


def is_name(address: str) -> bool:
    try:
        ipaddress.ip_address(address.rpartition(":")[0].strip("[]"))
    except ValueError:
        return True
    return False


async def seeds_of(name: str, seconds: float) -> list[Seed] | None:
    """Returns none for a name with one address, and None if the lookup has failed."""
    host, _, port = name.rpartition(":")
    try:
        async with asyncio.timeout(seconds):
            loop = asyncio.get_running_loop()
            found = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError, RuntimeError):
        # The lookup needs a thread, which a program that is exiting cannot start.
        return None
    hosts = dict.fromkeys(str(entry[4][0]) for entry in found)
    targets = [f"[{one}]:{port}" if ":" in one else f"{one}:{port}" for one in hosts]
    return [Seed(name, target) for target in targets] if len(targets) > 1 else []
