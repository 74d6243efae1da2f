"""Members of one group as real processes, for lead_scenarios.py.

A member is a program with the arguments NODES TOPIC MEMBER, and with the address "at-MEMBER". It
prints these lines:

    own P TOKEN ROWS N   Its function begins for partition P. The table has ROWS keys, and the value
                         of the key "n" begins with the number N, or is absent and N is 0.
    end P TOKEN          That function returns.
    exit ok              The member has left, which it does at the end of its input.
    exit replaced        Another process has its id.
    exit error TEXT      Any other end. The text names the reason.

After the input line `count`, each function puts "N TOKEN" at the key "n" every 50 ms, with N one
higher each time. After an error it puts nothing more, and waits until its library ends it.
"""

import contextlib
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import grpc
from local_cluster import LocalCluster, wait_until

# The longest wait, on a busy machine.
SECONDS = 120
# No member of a scenario is silent for so long by accident.
PATIENT = {"lead.timeout.ms": "30000"}


class Grant(NamedTuple):
    partition: int
    token: int
    # The members with plain stubs have no table.
    rows: int = 0
    n: int = 0


class Member:
    def __init__(self, words: Sequence[str], name: str) -> None:
        self.name = name
        self.process = subprocess.Popen(
            [*words, name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.lines: list[str] = []
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        assert self.process.stdout
        with self.process.stdout as output:
            for line in output:
                self.lines.append(line.strip())

    def grants(self) -> list[Grant]:
        own = [line.split()[1:] for line in self.lines[:] if line.startswith("own ")]
        return [Grant(*map(int, words)) for words in own]

    def owned(self) -> dict[int, int]:
        """The token of each partition whose function runs."""
        tokens: dict[int, int] = {}
        for kind, *words in map(str.split, self.lines[:]):
            if kind == "own":
                assert int(words[0]) not in tokens, f"{self.name} runs {words[0]} twice"
                tokens[int(words[0])] = int(words[1])
            elif kind == "end":
                assert tokens.pop(int(words[0])) == int(words[1])
        return tokens

    def count(self) -> None:
        assert self.process.stdin
        print("count", file=self.process.stdin, flush=True)

    def leave(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        assert self.exit() == "ok", self.lines[-1]

    def exit(self) -> str:
        """Waits for the end of the program, and returns the words after `exit`."""
        assert self.process.wait(SECONDS) == 0, self.lines[-5:]
        self._reader.join()
        assert not self.owned(), f"{self.name} has ended before its functions: {self.owned()}"
        return self.lines[-1].removeprefix("exit ")

    def kill(self) -> None:
        assert self.process.stdin
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self._reader.join()


class Group:
    """A topic and the members of its group. They take the programs in turn."""

    def __init__(self, cluster: LocalCluster, topic: str, programs: list[list[str]]) -> None:
        self.cluster, self.topic, self.programs = cluster, topic, programs
        self.members: list[Member] = []
        self.partitions = 0

    def create(self, partitions: int, config: dict[str, str] = PATIENT, replicas: int = 3) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        self.partitions = partitions
        request = admin_pb2.CreateTopicRequest(
            name=self.topic, partitions=partitions, replicas=replicas, config=config
        )
        with self.stub(admin_pb2_grpc.AdminServiceStub) as admin:
            admin.CreateTopic(request, timeout=SECONDS)
        for node in self.cluster.addresses:
            self.ask(admin_pb2_grpc.AdminServiceStub, "DescribeTopic",
                     admin_pb2.DescribeTopicRequest(name=self.topic), node)

    def delete(self) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        with self.stub(admin_pb2_grpc.AdminServiceStub) as admin:
            admin.DeleteTopic(admin_pb2.DeleteTopicRequest(name=self.topic), timeout=SECONDS)

    def join(self, name: str) -> Member:
        program = self.programs[len(self.members) % len(self.programs)]
        nodes = ",".join(self.cluster.addresses.values())
        self.members.append(Member([*program, nodes, self.topic], name))
        return self.members[-1]

    def close(self) -> None:
        for member in self.members:
            member.kill()

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        try:
            return wait_until(f"{self.topic}: {what}", condition, SECONDS, pause=0.05)
        except AssertionError as error:
            error.add_note("\n".join(f"{one.name}: {one.lines[-12:]}" for one in self.members))
            raise

    def shared_by(self, *members: Member) -> dict[int, int]:
        """Waits until each partition has one owner and the counts are even. Returns the tokens."""

        def even() -> dict[int, int] | None:
            shares = [member.owned() for member in members]
            counts = [len(share) for share in shares]
            tokens = {partition: share[partition] for share in shares for partition in share}
            whole = len(tokens) == sum(counts) == self.partitions
            return tokens if whole and max(counts) - min(counts) <= 1 else None

        names = ", ".join(member.name for member in members)
        tokens: dict[int, int] = self.wait(f"{names} share the partitions", even)
        return tokens

    def rejoined(self) -> None:
        """Waits until the coordinator knows the owners of all partitions."""
        self.wait("all have joined again", lambda: self.partitions == sum(
            len(one.partitions) for one in self.described().values() if not one.disconnected))

    def progress(self) -> None:
        """Waits until each partition gets another count, from its newest owner."""
        for partition in range(self.partitions):
            before = len(self.counts(partition))

            def has_counted() -> bool:
                new = self.counts(partition)[before:]
                return bool(new) and new[-1][2] >= self.grants(partition)[-1].token

            self.wait(f"partition {partition} is counted", has_counted)

    def grants(self, partition: int) -> list[Grant]:
        every = (grant for member in self.members for grant in member.grants())
        return sorted(grant for grant in every if grant.partition == partition)

    def check_log(self) -> None:
        """No count is missing or doubled, each lies between its token and the next one (L1), no two
        members have got one token (L2), and each owner has known all counts before its token."""
        pairs = [pair for one in self.members for pair in {grant[:2] for grant in one.grants()}]
        assert len(pairs) == len(set(pairs)), sorted(pairs)
        for partition in range(self.partitions):
            grants, counts = self.grants(partition), self.counts(partition)
            assert [n for _, n, _ in counts] == list(range(1, len(counts) + 1)), counts
            for offset, _, token in counts:
                later = [grant.token for grant in grants if grant.token > token]
                assert token < offset < min(later, default=offset + 1), (offset, token, grants)
            for grant in grants:
                assert grant.n >= sum(offset < grant.token for offset, _, _ in counts), grant

    def counts(self, partition: int) -> list[tuple[int, int, int]]:
        """The offset, the number and the token of each count."""
        found = []
        for answer in self.read(partition):
            for batch in answer.records.batches:
                for record in batch.records:
                    n, token = map(int, record.value.split())
                    found.append((batch.base_offset + record.offset_delta, n, token))
        return found

    def values(self, partition: int) -> list[bytes]:
        batches = [batch for answer in self.read(partition) for batch in answer.records.batches]
        return [record.value for batch in batches for record in batch.records]

    def read(self, partition: int) -> list[Any]:
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.TailRequest(topic=self.topic, partition=partition, earliest=True,
                                      until_high_watermark=True, linearizable=True)
        answers: list[Any] = self.ask(log_pb2_grpc.LogServiceStub, "Tail", request)
        return answers

    def put(self, partition: int, rows: dict[bytes, bytes | None]) -> None:
        from quorum.v1 import log_pb2, log_pb2_grpc

        records = [{"key": key, "value": value} for key, value in rows.items()]
        request = log_pb2.AppendRequest(topic=self.topic, partition=partition, records=records)
        self.ask(log_pb2_grpc.LogServiceStub, "Append", request)

    def fence(self, partition: int) -> None:
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.InitProducerRequest(name="lead", topic=self.topic, partition=partition)
        self.ask(log_pb2_grpc.LogServiceStub, "InitProducer", request)

    def described(self) -> dict[str, Any]:
        """The members that the coordinator knows, by id."""
        from quorum.v1 import lead_pb2, lead_pb2_grpc

        request = lead_pb2.DescribeOwnersRequest(topic=self.topic)
        owners = self.ask(lead_pb2_grpc.LeadServiceStub, "DescribeOwners", request).owners
        return {member.member: member for member in owners.members}

    def ask(self, service: Any, method: str, request: Any, node: int | None = None) -> Any:
        """Repeats a call until it succeeds."""
        errors: list[grpc.RpcError] = []

        def attempt() -> list[Any] | None:
            try:
                with self.stub(service, node) as stub:
                    answer = getattr(stub, method)(request, timeout=SECONDS)
                    return [list(answer) if method == "Tail" else answer]
            except grpc.RpcError as error:
                errors.append(error)
                return None

        try:
            return self.wait(f"{method} succeeds", attempt)[0]
        except AssertionError as error:
            raise error from errors[-1]

    @contextlib.contextmanager
    def stub(self, service: Any, node: int | None = None) -> Iterator[Any]:
        with self.cluster.channel(node or next(iter(self.cluster.processes))) as channel:
            yield service(channel)
