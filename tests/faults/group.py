"""A topic with the drivers that use it, and the checks of its log.

The suite reads and writes with plain stubs, so that no library judges itself.
"""

import collections
import itertools
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import grpc
from drivers import Driver, Grant
from local_cluster import WAIT_SECONDS, wait_until
from network import Cluster, TlsCluster

# No member is silent for so long by accident.
PATIENT = {"lead.timeout.ms": "60000"}
# Members may also expire by accident with this setting, so its cases allow any move.
HASTY = {"lead.timeout.ms": "3000"}
# All members of the suite are fenced, so a successor need not wait for a dead member's lease.
_FENCED = {"lead.grace.ms": "300"}
_DONE_BEFORE = {
    "CreateTopic": grpc.StatusCode.ALREADY_EXISTS,
    "DeleteTopic": grpc.StatusCode.NOT_FOUND,
}


class Entry(NamedTuple):
    offset: int
    key: bytes
    value: bytes


class Group:
    """New drivers take the languages of `programs` in turn."""

    def __init__(self, cluster: Cluster, topic: str, programs: dict[str, Sequence[str]]) -> None:
        self.cluster, self.topic = cluster, topic
        self.drivers: list[Driver] = []
        self.partitions = 0
        # The bootstrap list and the options that all drivers get.
        self.nodes, self.options = cluster.bootstrap(), []
        self._programs = itertools.cycle(programs.items())
        self._logs: dict[int, list[Entry]] = collections.defaultdict(list)
        self._calls = itertools.count()

    def close(self) -> None:
        for driver in self.drivers:
            driver.close()

    # --- drivers ---

    def start(self, role: str, name: str, *options: str) -> Driver:
        language, program = next(self._programs)
        words = [*program, role, self.nodes, self.topic, name, *self.options, *options]
        if role in ("produce", "tail-many"):
            words.append(f"partitions={self.partitions}")
        if isinstance(self.cluster, TlsCluster):
            words = [*self.cluster.driver_prefix, *words, "tls"]
        return self.adopt(Driver(words, name, f"{language} {role} {name}"))

    def adopt(self, driver: Driver) -> Driver:
        self.drivers.append(driver)
        return driver

    def join(self, name: str, *options: str) -> Driver:
        return self.start("member", name, *options)

    def counting(self, names: str, *options: str) -> list[Driver]:
        """Starts a member for each letter, and waits until all count in their shares."""
        members = [self.join(name, *options) for name in names]
        for member in members:
            member.tell("count")
        self.shared_by(*members)
        self.progress()
        return members

    # --- waits ---

    def check_running(self) -> None:
        for one in self.drivers:
            assert not one.must_run or one.process.poll() is None, f"{one.title} has ended"

    def wait(self, what: str, condition: Callable[[], Any], seconds: int = WAIT_SECONDS) -> Any:
        def holds() -> Any:
            self.check_running()
            return condition()

        return wait_until(f"{self.topic}: {what}", holds, seconds, pause=0.1)

    def shared_by(self, *members: Driver) -> dict[int, int]:
        """Waits until each partition has one owner and the counts are even. Returns the tokens."""

        def even() -> dict[int, int] | None:
            shares = [member.owned() for member in members]
            counts = [len(share) for share in shares]
            tokens = {partition: share[partition] for share in shares for partition in share}
            whole = len(tokens) == sum(counts) == self.partitions
            return tokens if whole and max(counts) - min(counts) <= 1 else None

        names = ", ".join(member.name for member in members)
        return self.wait(f"{names} share the partitions", even)

    def rejoined(self) -> None:
        """Waits until the coordinator knows the owners of all partitions."""
        self.wait("all have joined again", lambda: self.partitions == sum(
            len(one.partitions) for one in self.described().values() if not one.disconnected))

    def await_grants(self, count: int) -> None:
        """Waits until each node knows so many ACL entries for topics."""
        for node in self.cluster.healthy():
            self.wait(f"node {node} has the grants", lambda: self._count_grants(node) == count)

    def _count_grants(self, node: int) -> int:
        count, token = 0, ""
        while True:
            page = self.ask("Admin", "DescribeAccess", node, page_size=1000, page_token=token)
            count += sum(bool(one.topic) for one in page.grants)
            if not (token := page.next_page_token):
                return count

    def progress(self, *partitions: int) -> None:
        """Waits until each partition gets another count, from its newest owner."""
        before = {one: len(self.counts(one)) for one in partitions or range(self.partitions)}
        for partition, count in before.items():

            def has_counted() -> bool:
                new = self.counts(partition)[count:]
                newest = max((grant.token for grant in self.grants(partition)), default=0)
                return bool(new) and new[-1][2] >= newest

            self.wait(f"partition {partition} is counted", has_counted)

    # --- checks ---

    def grants(self, partition: int) -> list[Grant]:
        every = (grant for driver in self.drivers for grant in driver.grants())
        return sorted(grant for grant in every if grant.partition == partition)

    def check_counts(self) -> None:
        """No count is missing or doubled, each lies between its token and the next one (L1), no two
        members have got one token (L2), and each owner has known all counts before its token."""
        pairs = [pair for one in self.drivers for pair in {grant[:2] for grant in one.grants()}]
        assert len(pairs) == len(set(pairs)), f"two members have got one token: {sorted(pairs)}"
        for partition in range(self.partitions):
            where = f"{self.topic}:{partition}"
            counts, grants = self.counts(partition), self.grants(partition)
            for wanted, (offset, n, token) in enumerate(counts, 1):
                assert n == wanted, f"wrong log: {where} has {n} for {wanted} at offset {offset}"
                later = min((one.token for one in grants if one.token > token), default=offset + 1)
                assert token < offset < later, f"wrong log: {where} has {token} at offset {offset}"
            for grant in grants:
                known = sum(offset < grant.token for offset, _, _ in counts)
                assert grant.n >= known, f"wrong table: {where} had {known} counts before {grant}"

    def check_producer(self, producer: Driver) -> None:
        """Each acknowledged record is at its offset, no refused one is in the log, and all are
        there at most once and in their order."""
        acked = [tuple(map(int, words)) for words in producer.said("acked")]
        refused = {int(words[0]) for words in producer.said("refused")}
        found = set()
        for partition in range(self.partitions):
            numbers = []
            for offset, _, value in self.log(partition):
                if value.startswith(f"{producer.name} ".encode()):
                    numbers.append(int(value.split()[1]))
                    found.add((numbers[-1], partition, offset))
            assert numbers == sorted(set(numbers)), f"wrong log: {producer.title} wrote {numbers}"
            assert not refused.intersection(numbers), f"wrong log: {producer.title} was refused"
        missing = [one for one in acked if one not in found]
        assert not missing, f"wrong log: it lacks {missing[:5]} of {producer.title}"

    def check_reader(self, reader: Driver) -> None:
        """The reader has got the start of each partition, without a gap or a repeat."""
        got = collections.defaultdict(list)
        for partition, offset, *value in reader.said("record"):
            got[int(partition)].append((int(offset), " ".join(value).encode()))
        for partition, records in got.items():
            log = [(offset, value) for offset, _, value in self.log(partition)]
            assert records == log[: len(records)], f"wrong records: {reader.title}, in {partition}"

    # --- calls ---

    def create(self, partitions: int, config: dict[str, str] = PATIENT, replicas: int = 3) -> None:
        self.partitions = partitions
        self.ask("Admin", "CreateTopic", name=self.topic, partitions=partitions,
                 config=_FENCED | config, replicas=min(replicas, len(self.cluster.addresses)))
        for node in self.cluster.healthy():
            self.ask("Admin", "DescribeTopic", node, name=self.topic)

    def grow(self, partitions: int) -> None:
        self.ask("Admin", "AlterTopic", name=self.topic, partitions=partitions)
        self.partitions = partitions

    def place(self, partition: int, *nodes: int) -> None:
        """Makes these nodes the voters of the partition, and the first one its leader."""
        voters = ",".join(map(str, nodes))
        self.cluster.ctl(f"quorum alter {self.topic}:{partition} --nodes={voters} --wait")
        self.cluster.ctl(f"elect {self.topic}:{partition} --to={nodes[0]}")

    def replicas(self, partition: int) -> list[int]:
        topic = self.ask("Admin", "DescribeTopic", name=self.topic).topic
        return [replica.node_id for replica in topic.partitions[partition].replicas]

    def leader(self, partition: int) -> int:
        def known() -> int:
            topics = [{"topic": self.topic, "partitions": [partition]}]
            answer = self.ask("Admin", "DescribeQuorum", topics=topics)
            leaders = [one.leader_id for topic in answer.topics for one in topic.partitions]
            return next((node for node in leaders if node in self.cluster.healthy()), 0)

        return self.wait(f"partition {partition} has a leader", known)

    def log(self, partition: int) -> list[Entry]:
        """All records that were committed before this call."""
        log = self._logs[partition]
        start = {"offset": log[-1].offset + 1} if log else {"earliest": True}
        for answer in self.read(partition, **start):
            for batch in answer.records.batches:
                for record in batch.records:
                    offset = batch.base_offset + record.offset_delta
                    if not log or offset > log[-1].offset:
                        log.append(Entry(offset, record.key, record.value))
        return log

    def log_start(self, partition: int) -> int:
        """The end of the snapshot, if there is one."""
        topics = [{"topic": self.topic, "partitions": [partition]}]
        answer = self.ask("Log", "ListOffsets", topics=topics)
        return max((one.earliest_offset for one in answer.topics[0].partitions), default=0)

    def counts(self, partition: int) -> list[tuple[int, int, int]]:
        """The offset, the number and the token of each count."""
        counts = (entry for entry in self.log(partition) if entry.key == b"n")
        return [(entry.offset, *map(int, entry.value.split())) for entry in counts]

    def read(self, partition: int, **start: Any) -> list[Any]:
        return self.ask("Log", "Tail", topic=self.topic, partition=partition, **start,
                        until_high_watermark=True, linearizable=True)

    def put(self, partition: int, rows: dict[bytes, bytes | None]) -> int:
        """Appends the rows in one batch, at least once. Returns the offset of the first."""
        records = [{"key": key, "value": value} for key, value in rows.items()]
        answer = self.ask("Log", "Append", topic=self.topic, partition=partition, records=records)
        return answer.base_offset

    def fence(self, partition: int) -> None:
        self.ask("Log", "InitProducer", name="lead", topic=self.topic, partition=partition)

    def described(self, name: str = "") -> dict[str, Any]:
        """The members that the coordinator knows, by id."""
        owners = self.ask("Lead", "DescribeOwners", topic=self.topic, name=name).owners
        return {member.member: member for member in owners.members}

    def ask(self, service: str, method: str, node: int | None = None, **fields: Any) -> Any:
        """Repeats a call until it succeeds, at the healthy nodes in turn."""
        from quorum import v1
        from quorum.v1 import admin_pb2_grpc, lead_pb2_grpc, log_pb2_grpc

        stubs = {"Admin": admin_pb2_grpc, "Lead": lead_pb2_grpc, "Log": log_pb2_grpc}[service]
        request = getattr(getattr(v1, f"{service.lower()}_pb2"), f"{method}Request")(**fields)
        errors: list[grpc.RpcError] = []

        def attempt() -> list[Any] | None:
            healthy = self.cluster.healthy()
            with self.cluster.channel(node or healthy[next(self._calls) % len(healthy)]) as channel:
                call = getattr(getattr(stubs, f"{service}ServiceStub")(channel), method)
                try:
                    # A node that forwards the call to a frozen one may not answer at all.
                    answer = call(request, timeout=5 * (1 + len(errors)))
                    return [list(answer) if method == "Tail" else answer]
                except grpc.RpcError as error:
                    errors.append(error)
                    # An earlier attempt has made the change, and its answer was lost.
                    done = _DONE_BEFORE.get(method) == error.code() and len(errors) > 1
                    return [None] if done else None

        try:
            return self.wait(f"{method} succeeds", attempt)[0]
        except AssertionError as error:
            raise error from (errors[-1] if errors else None)
