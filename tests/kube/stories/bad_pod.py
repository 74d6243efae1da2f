"""The clients' name lists a pod that cannot serve, and new clients must reach the other two."""

import socket
import struct
import time
from typing import Any

from load import start_client
from namespace import expect, wait_until
from story import Story

from stories.outage import CLIENT, write_values

BAD = 3
# DNS shuffles the three addresses, so that all of these clients rarely miss the bad one.
CLIENTS = 12
# The DNS server and the kubelet's probes have this address (cluster/common.bash).
MACHINE = "10.244.0.1"
# These routes are more specific than that of the pods' network.
ALL_PODS = ("10.244.0.0/23", "10.244.2.0/23")


def tell_plain(story: Story) -> None:
    story.await_turn()
    with story.step("install"):
        write_values(story)
        story.space.run("helm install quorum deploy/chart -f values.yaml --wait --wait-for-jobs "
                        "--set tls.generate=false")
        start_client(story.space, "quorum")
    survive(story)


def tell_secured(story: Story) -> None:
    space = story.space
    story.await_turn()
    with story.step("install"):
        write_values(story)
        space.follow("Make the certificates")
        space.follow("Install with your certificate")
        story.admit_client()
    survive(story)


def survive(story: Story) -> None:
    nodes = story.nodes
    nodes.await_whole(3)
    isolate_address(story)
    with story.step("a pod's machine is dead"):
        link = nodes.unplug(BAD)
        append_from_new_clients(story, "dead")
        nodes.plug(link)
        nodes.await_whole(3)
    with story.step("a restarted pod is cut off from its peers"):
        route_other_pods(story, "add")
        nodes.delete(BAD, flags="--grace-period=1")
        await_listening(story)
        append_from_new_clients(story, "cut")
    with story.step("a pod has an empty volume, and finds no peer"):
        nodes.lose_volumes(BAD)
        await_listening(story)
        append_from_new_clients(story, "empty")
    with story.step("the pod joins, and no record is lost or doubled"):
        route_other_pods(story, "delete")
        nodes.await_whole(3)
        stored = story.space.run(f"{CLIENT} read orders:0 --linearizable -o raw").split()
        expect(stored == [f"{fault}{number}" for fault in ("dead", "cut", "empty")
                          for number in range(CLIENTS)], f"the log has {stored}")


def append_from_new_clients(story: Story, fault: str) -> None:
    """The longest time is printed, and not judged, because a busy machine makes it longer."""
    address = socket.inet_aton(story.nodes.pods()[BAD]["status"]["podIP"])
    wait_until("the name has the bad pod", lambda: address in look_up(story))
    longest = 0.0
    for number in range(CLIENTS):
        began = time.monotonic()
        story.space.run(f"{CLIENT} append orders:0 {fault}{number}")
        longest = max(longest, time.monotonic() - began)
    print(f"        {story.space.name}: the slowest new client took {longest:.1f} s", flush=True)


def look_up(story: Story) -> bytes:
    """The answer that a client gets for the Service's name, from the cache of the cluster's DNS."""
    labels = ["quorum", story.space.name, "svc", "cluster", "local", ""]
    name = b"".join(bytes([len(label)]) + label.encode() for label in labels)
    with socket.socket(type=socket.SOCK_DGRAM) as resolver:
        resolver.settimeout(60)
        # One recursive question, of type A and class IN.
        resolver.sendto(struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + name + struct.pack(">2H", 1, 1),
                        (MACHINE, 53))
        return resolver.recv(4096)


def await_listening(story: Story) -> None:
    """A pod that refuses connections would be the easy case."""
    def is_listening() -> bool:
        address = story.nodes.pods().get(BAD, {}).get("status", {}).get("podIP")
        with socket.socket() as probe:
            probe.settimeout(1)
            return bool(address) and probe.connect_ex((address, 7101)) == 0

    wait_until(f"pod {BAD} accepts connections", is_listening)
    expect(BAD not in story.nodes.ready(), f"pod {BAD} is ready, so it has reached its peers")


def route_other_pods(story: Story, verb: str) -> None:
    """The sound pods reach only each other and the client, whichever address the bad pod gets."""
    sound = [pod for node, pod in story.nodes.pods().items() if node != BAD]
    client = story.space.get("pod client")
    reached = [MACHINE, *(pod["status"]["podIP"] for pod in [*sound, client])]
    routes = [*(f"{address} dev eth0" for address in reached),
              *(f"blackhole {network}" for network in ALL_PODS)]
    for pod in sound:
        configure_network(story, pod, [f"route {verb} {route}" for route in routes])


def isolate_address(story: Story) -> None:
    """Gives the client a subnet of its own, as Calico and Cilium do. In a shared subnet,
    getaddrinfo undoes the shuffle and prefers the nearest address, which may always be sound."""
    client = story.space.get("pod client")
    address = client["status"]["podIP"]
    configure_network(story, client, [
        f"address add {address}/32 dev eth0", f"address delete {address}/22 dev eth0",
        *(f"route add {network} dev eth0" for network in ALL_PODS)])


def configure_network(story: Story, pod: Any, commands: list[str]) -> None:
    container = pod["status"]["containerStatuses"][0]["containerID"].partition("//")[2]
    story.space.run(f"""
        processes=($(grep -ls {container} /proc/[0-9]*/cgroup || true))
        nsenter "--net=${{processes[0]%/*}}/ns/net" ip -batch -""", "\n".join(commands) + "\n")
