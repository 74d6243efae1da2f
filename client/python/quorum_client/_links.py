"""The connections of a client: it opens them, checks their cluster, and finds the silent ones.

docs/client-contract.md, "Choosing a node", has the rules. A machine that loses its power closes no
connection, and a short time limit for calls would fail those that are merely slow. So a late caller
only causes a probe, which a live node answers at once. A second node must answer too, because the
client's own process or network may be the slow part.
"""

import asyncio
import contextlib
import logging
import math
import random
import re
import time
from collections.abc import Coroutine, Iterable
from typing import Any

from ._credentials import Credentials
from ._errors import Failure
from ._identity import Identity
from ._link import SILENCE_SECONDS, Link
from ._names import Seed, is_name, seeds_of
from ._tasks import spawn
from ._v1.admin_pb2 import DescribeClusterResponse
from ._values import naming

_LOG = logging.getLogger("quorum_client")
_DISCOVERY_SECONDS = 10
# The search tries the next address after this time, and keeps waiting for the earlier ones.
_STAGGER_SECONDS = 0.25
_SEARCH_SECONDS = 1.0
_CHECK_SECONDS = 20.0
# A search opens up to this many connections to an address that does not answer.
_OPENINGS_MAX = 6
_PROBE_SECONDS = 5.0
# A probe of this many other nodes shows whether the client can reach any.
_OTHERS_MAX = 4
_REDIAL_SECONDS_FIRST = 0.5
_REDIAL_SECONDS_MAX = 10.0
_ADDRESS = re.compile(r"(?:\[[\w:.%]+\]|[\w.-]+):([0-9]{1,5})", re.ASCII)


def _is_address(text: str) -> bool:
    match = _ADDRESS.fullmatch(text)
    return match is not None and 0 < int(match[1]) < 65536


def parse_bootstrap(bootstrap: str | Iterable[str]) -> list[str]:
    with naming("bootstrap"):
        text = bootstrap if isinstance(bootstrap, str) else ",".join(bootstrap)
    entries = [entry.strip().removeprefix("dns:///") for entry in text.split(",") if entry.strip()]
    if not entries:
        raise ValueError("the bootstrap list is empty")
    for entry in entries:
        if not _is_address(entry):
            raise ValueError(
                f"bootstrap entry {entry!r} is not HOST:PORT, such as node1:7101 or [::1]:7101"
            )
    return list(dict.fromkeys(entries))


def _client_addresses(cluster: DescribeClusterResponse) -> dict[int, str]:
    addresses = {}
    for node in cluster.nodes:
        # The listener without a name serves everybody.
        for listener in ("client", ""):
            if found := [end.address for end in node.endpoints if end.listener == listener]:
                if _is_address(found[0]):
                    addresses[node.node_id] = found[0]
                break
    return addresses


async def _first_result(checks: set[asyncio.Task[Link | None]], seconds: float) -> Link | None:
    deadline = time.monotonic() + seconds
    while not (found := [link for one in checks if one.done() and (link := one.result())]):
        running = [one for one in checks if not one.done()]
        if not running or (left := deadline - time.monotonic()) <= 0:
            return None
        await asyncio.wait(running, timeout=left, return_when=asyncio.FIRST_COMPLETED)
    return found[0]


class Links:
    def __init__(self, bootstrap: list[str], credentials: Credentials, direct: bool) -> None:
        self._bootstrap = bootstrap
        self._credentials = credentials
        self._direct = direct
        # An address that fails moves to the end. Chance spreads many clients over the nodes.
        self.addresses = random.sample(bootstrap, len(bootstrap))
        self._names = [] if direct else list(filter(is_name, bootstrap))
        # The single addresses of these names, once a name has led to no node that can serve.
        self._seeds: dict[str, Seed] = {}
        self._advertised: dict[int, str] = {}
        self._discover_after = 0.0
        # The newest link of each address, and of each node id.
        self._links: dict[str, Link] = {}
        self._of_node: dict[int, Link] = {}
        # Also those that were replaced, and still carry calls.
        self._open: set[Link] = set()
        self._openings: dict[Link, asyncio.Task[None]] = {}
        self._probed: set[Link] = set()
        # Why each address could not be used the last time.
        self._failures: dict[str, Failure] = {}
        # The addresses that were given, or have led into the client's cluster.
        self._verified_addresses = set(bootstrap)
        # By node id: the time of the next try to connect, and the pause before it.
        self._redials: dict[int, tuple[float, float]] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self.identity = Identity()
        # The last time that a node was found silent.
        self.silence_at = -math.inf
        self.closed = False

    async def close(self) -> None:
        was_open, self.closed = bool(self._open), True
        for task in self._tasks:
            task.cancel()
        while self._open:
            await self._open.pop().close()
        if self._tasks:
            await asyncio.wait(self._tasks)
        if was_open:
            # gRPC reports the end of a cancelled call a moment later, and has no way to await that.
            # If this event loop has ended by then, the next one logs an error.
            await asyncio.sleep(0.05)

    def spawn[Result](self, work: Coroutine[Any, Any, Result]) -> asyncio.Task[Result]:
        task = spawn(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # --- choice ---

    async def find(self) -> Link | None:
        """Returns a usable link. Behind a name, it prefers a node that reaches the controller."""
        link = await self._find_any()
        # A name that a node advertises stands for that node alone.
        shared = {*self._names, *self._seeds}.difference(self._advertised.values())
        if shared and (link is None or link.address in shared):
            link = await self._find_behind_names(link) or link
        return link

    async def _find_behind_names(self, first: Link | None) -> Link | None:
        async def serves(link: Link) -> Link | None:
            is_usable = await self._first_usable([link], _SEARCH_SECONDS) is not None
            return link if is_usable and await link.reaches_controller(_SEARCH_SECONDS) else None

        checks = set() if first is None else {self.spawn(serves(first))}
        if link := await _first_result(checks, _STAGGER_SECONDS):
            return link
        await self._look_up_names()
        others = [self._dial(address) for address in list(self._seeds)]
        if not others:
            return None
        checks |= {self.spawn(serves(link)) for link in others if link is not first}
        # Partitions work without the controller, so any node is better than none.
        link = await _first_result(checks, _SEARCH_SECONDS)
        return link or await self._first_usable([first, *others] if first else others, 0)

    async def _look_up_names(self) -> None:
        found = await asyncio.gather(*(seeds_of(name, _SEARCH_SECONDS) for name in self._names))
        for name, seeds in zip(self._names, found, strict=True):
            if seeds is None:
                continue
            for address, seed in list(self._seeds.items()):
                if seed.name == name and seed not in seeds:
                    self._forget(address)
            random.shuffle(seeds)
            self._seeds |= {str(seed): seed for seed in seeds}
        self.addresses = list(dict.fromkeys([*self.addresses, *self._seeds]))

    def _forget(self, address: str) -> None:
        del self._seeds[address]
        self.addresses.remove(address)
        self._drop(address)

    async def _find_any(self) -> Link | None:
        """Tries the addresses in their order, and returns the first link that is usable."""
        tried: list[Link] = []
        for address in list(self.addresses):
            if address in self.addresses:
                tried.append(self._dial(address, renew=True))
                tried += self._openings_at(address)
            if link := await self._first_usable(tried, _STAGGER_SECONDS):
                return link
        return await self._first_usable(tried, _SEARCH_SECONDS)

    def failure(self) -> Failure:
        """The reason why `find` has found no link."""
        failures = {address: self._failures.get(address) for address in self.addresses}
        foreign = {address for address, one in failures.items() if one and one.is_other_cluster}
        opening = {link.address for link in self._openings}
        # A cluster that merely has a discovered address must not refuse calls in the name of ours.
        witnesses = self._verified_addresses - foreign - opening
        for address, failure in failures.items():
            if failure is not None and failure.reason and address in witnesses:
                # A node has refused the credentials, for example.
                return failure.unsent_copy()
        tried = ", ".join(
            f"{address} ({failure.message if failure else 'timed out'})"
            for address, failure in failures.items()
        )
        if foreign.issuperset(self._bootstrap) and foreign.issuperset(opening):
            return Failure.other_cluster(f"the cluster is no longer at {tried}")
        return Failure.not_sent(f"no node could be reached at {tried}")

    def to_node(self, node_id: int) -> Link | None:
        """Never waits. If the node has no usable link, one is opened for later calls."""
        link = self._of_node.get(node_id)
        if link is not None and link.is_usable():
            return link
        now = time.monotonic()
        due, pause = self._redials.get(node_id, (now, _REDIAL_SECONDS_FIRST))
        if now >= due and not self.closed:
            self._redials[node_id] = now + pause, min(2 * pause, _REDIAL_SECONDS_MAX)
            advertised = self._advertised.get(node_id)
            # A given address may be a tunnel to that node.
            if advertised is None or advertised in self._failures:
                for address in self._bootstrap:
                    self._dial(address)
            if advertised is not None:
                self._dial(advertised)
        return None

    def demote(self, address: str) -> None:
        self.addresses.sort(key=lambda other: other == address)

    async def _first_usable(self, links: list[Link], seconds: float) -> Link | None:
        deadline = time.monotonic() + seconds
        while not (usable := [link for link in links if link.is_usable()]):
            openings = [self._openings[link] for link in links if link in self._openings]
            left = deadline - time.monotonic()
            if not openings or left <= 0:
                return None
            await asyncio.wait(openings, timeout=left, return_when=asyncio.FIRST_COMPLETED)
        return usable[0]

    # --- opening ---

    def _dial(self, address: str, renew: bool = False) -> Link:
        """Returns the link of an address, and begins to open it if necessary. `renew` also replaces
        a link that has failed, because its address may stand for several nodes."""
        link = self._links.get(address)
        if link is not None and link.silent and link in self._probed:
            return link
        if link is not None and link in self._openings:
            # A load balancer may have chosen a frozen node, or the handshake may be slow. So the
            # check goes on beside that of a new connection, and the first to succeed wins.
            has_room = len(self._openings_at(address)) < _OPENINGS_MAX
            if not (renew and has_room and link.age() >= _SEARCH_SECONDS):
                return link
        if link is None or link.needs_replacement(renew):
            self._drop(address)
            target = self._seeds.get(address, address)
            link = Link(target, self._credentials, self._on_unused, self._suspect)
            self._links[address] = link
            self._open.add(link)
        if not link.is_usable():
            self._openings[link] = self.spawn(self._check(link))
        return link

    def _openings_at(self, address: str) -> list[Link]:
        return [link for link in self._openings if link.address == address]

    async def _check(self, link: Link) -> None:
        link.hold()
        try:
            self._discover(answer := await link.open(_CHECK_SECONDS))
        except Failure as failure:
            if self._is_beaten(link):
                return
            before = self._failures.get(link.address)
            if failure.is_other_cluster and not (before and before.is_other_cluster):
                _LOG.warning("ignoring %s, which leads to %s", link.address, failure.message)
            self._failures[link.address] = failure.unsent_copy()
            self.demote(link.address)
        else:
            if self._is_beaten(link):
                return
            link.hold()
            self._drop(link.address)
            self._links[link.address] = link
            self._failures.pop(link.address, None)
            self._verified_addresses.add(link.address)
            self._redials.pop(answer.node_id, None)
            self._of_node[answer.node_id] = link
            self.spawn(link.mark_verified(answer.node_id))
        finally:
            del self._openings[link]
            link.release()

    def _is_beaten(self, link: Link) -> bool:
        """Whether the address of a link that was being opened needs it no longer."""
        rival = self._links.get(link.address)
        return rival is None or rival.is_usable()

    def _drop(self, address: str) -> None:
        if address in self._links:
            self._links.pop(address).release()

    def _on_unused(self, link: Link) -> None:
        async def close() -> None:
            await link.close()
            self._open.discard(link)

        if self._of_node.get(link.node_id) is link:
            del self._of_node[link.node_id]
        if not self.closed:
            self.spawn(close())

    # --- addresses ---

    def refresh(self, link: Link) -> None:
        """Learns the nodes again from time to time, while the client makes calls."""
        if time.monotonic() >= self._discover_after:
            self._discover_after = time.monotonic() + _DISCOVERY_SECONDS
            self.spawn(self._ask_for_nodes(link))

    async def _ask_for_nodes(self, link: Link) -> None:
        with contextlib.suppress(Failure):
            self._discover(await link.describe(_PROBE_SECONDS))

    def _discover(self, cluster: DescribeClusterResponse) -> None:
        self.identity.check(cluster)
        interval = _DISCOVERY_SECONDS if self.identity.is_known() else 1
        self._discover_after = time.monotonic() + interval
        if self._direct or not cluster.nodes:
            return
        self._advertised = _client_addresses(cluster)
        known = [*self._bootstrap, *self._seeds, *self._advertised.values()]
        # A node that lags may not list one that works, so a usable link keeps its address.
        known += [address for address, link in self._links.items() if link.is_usable()]
        for address in set(self.addresses).difference(known):
            self._drop(address)
        # A restarted pod may have a new address each time.
        self._verified_addresses.intersection_update(known)
        self._failures = {at: failure for at, failure in self._failures.items() if at in known}
        kept = [address for address in self.addresses if address in known]
        self.addresses = list(dict.fromkeys(kept + known))

    # --- silence ---

    def _suspect(self, link: Link) -> None:
        if link not in self._probed and link.is_usable() and not self.closed:
            self._probed.add(link)
            self.spawn(self._probe(link)).add_done_callback(lambda _: self._probed.discard(link))

    async def _probe(self, link: Link) -> None:
        began = time.monotonic()
        probe = self.spawn(link.replies(_PROBE_SECONDS))
        await asyncio.wait([probe], timeout=link.silence_seconds)
        while not probe.done() and not link.silent:
            if await self._another_replies(link) and not probe.done():
                _LOG.warning("the node at %s is unresponsive; failing over", link.address)
                self.silence_at = time.monotonic()
                self.demote(link.address)
                link.mark_silent()
            await asyncio.wait([probe], timeout=_STAGGER_SECONDS)
        if await probe:
            link.silent = False
            link.silence_seconds = max(SILENCE_SECONDS, 2 * (time.monotonic() - began))
        elif link.silent and self._links.get(link.address) is link:
            # The data of the calls that have moved would keep using the bandwidth.
            self._drop(link.address)

    async def _another_replies(self, suspect: Link) -> bool:
        async def replies(link: Link) -> bool:
            if await self._first_usable([link], _SEARCH_SECONDS) is None:
                return False
            return link.node_id != suspect.node_id and await link.replies(_SEARCH_SECONDS)

        others = [address for address in self.addresses if address != suspect.address]
        probes = {self.spawn(replies(self._dial(address))) for address in others[:_OTHERS_MAX]}
        while probes:
            done, probes = await asyncio.wait(probes, return_when=asyncio.FIRST_COMPLETED)
            if any(probe.result() for probe in done):
                return True
        return False
