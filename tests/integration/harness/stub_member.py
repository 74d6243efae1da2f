"""A member of a Lead group that uses only generated stubs, as the comments of lead.proto say."""

import queue
import secrets
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import grpc
from gate_support import METHODS, Outcome, call

# After these codes a member joins again.
PASSING = ("UNAVAILABLE", "RESOURCE_EXHAUSTED", "CANCELLED")


def join(topic: str, member: str = "m", **fields: Any) -> dict[str, Any]:
    """The first message of a new instance."""
    instance = secrets.randbits(63) + 1
    return {"join": {"topic": topic, "member": member, "instance": instance, **fields}}


def open_lead(channel: grpc.Channel, requests: Iterable[dict[str, Any]]) -> Any:
    path, request, response = METHODS["Lead"]
    stub = channel.stream_stream(path, request.SerializeToString, response.FromString)
    return stub(request(**fields) for fields in requests)


def holding_of(grant: Any) -> dict[str, int]:
    return {"partition": grant.partition, "token": grant.token, "leader_epoch": grant.leader_epoch}


def append(channel: grpc.Channel, topic: str, grant: Any, sequence: int = 0) -> Outcome:
    stamp = {"producer_id": grant.producer_id, "producer_epoch": grant.producer_epoch,
             "base_sequence": sequence}
    return call(channel, "Append", topic=topic, partition=grant.partition, producer=stamp,
                records=[{"value": b"x"}])


class StubMember:
    """Joins through the channel that `connect` returns, and answers `standby` with `ready`.

    With `rejoin_after` it joins again, that many seconds after a passing error. Otherwise only
    `start` does, unless the error has come before `joined`. `history` has a pair of the kind and
    the partition for each thing it was told.
    """

    def __init__(self, connect: Callable[[], grpc.Channel], topic: str, member: str,
                 rejoin_after: float | None = None, **fields: Any) -> None:
        self.connect = connect
        self.first = join(topic, member, **fields)["join"]
        self.rejoin_after = rejoin_after
        self.beats = True
        # The grants, by partition. Each change makes a new dictionary, so other threads may read.
        self.owned: dict[int, Any] = {}
        self.history: list[tuple[str, int]] = []
        self.joined: Any = None
        self.joins = 0
        self.alive = 0
        # How the last stream has ended; None while it is open.
        self.end: Outcome | None = None
        self._outbox: queue.Queue[dict[str, Any] | None] = queue.Queue()
        self._number = 0
        self._closed = False
        self.start()

    def start(self) -> None:
        self.end = None
        threading.Thread(target=self._run, daemon=True).start()

    def send(self, **message: Any) -> None:
        self._outbox.put(message)

    def beat(self) -> int:
        self._number += 1
        self.send(heartbeat={"number": self._number})
        return self._number

    def close(self) -> None:
        """Closes the sending side."""
        self._closed = True
        self._outbox.put(None)

    def told(self, kind: str) -> list[int]:
        return [partition for each, partition in list(self.history) if each == kind]

    def _run(self) -> None:
        while True:
            joins = self.joins
            self._outbox = queue.Queue()
            outbox = self._outbox
            self.send(join={**self.first, "claims": list(map(holding_of, self.owned.values()))})
            with self.connect() as channel:
                end = self._follow(open_lead(channel, self._messages(outbox)))
            outbox.put(None)
            pause = self.rejoin_after if self.joins > joins else 0.1
            if pause is not None and end.code in PASSING:
                time.sleep(pause)
                if not self._closed:
                    continue
            self.end = end
            return

    def _messages(self, outbox: queue.Queue[dict[str, Any] | None]) -> Iterable[dict[str, Any]]:
        while True:
            interval = self.joined.heartbeat_interval.ToMilliseconds() / 1000 if self.joined else 1
            try:
                message = outbox.get(timeout=interval)
            except queue.Empty:
                if self.beats:
                    self.beat()
                continue
            if message is None:
                return
            yield message

    def _follow(self, stream: Any) -> Outcome:
        try:
            for response in stream:
                kind = response.WhichOneof("kind")
                getattr(self, f"_on_{kind}")(getattr(response, kind))
        except grpc.RpcError as error:
            return Outcome(error)
        return Outcome()

    def _forget(self, kind: str, holdings: Sequence[Any]) -> None:
        ended = {(each.partition, each.token) for each in holdings}
        self.history += [(kind, partition) for partition, _ in ended]
        self.owned = {p: grant for p, grant in self.owned.items() if (p, grant.token) not in ended}

    def _on_joined(self, joined: Any) -> None:
        held = {claim.partition for claim in joined.claims}
        self._forget("lost", [grant for p, grant in self.owned.items() if p not in held])
        self.first["topic_id"] = joined.topic_id
        self.joined = joined
        self.joins += 1
        self.beat()

    def _on_standby(self, standby: Any) -> None:
        self.history += [("standby", partition) for partition in standby.add]
        self.send(ready={"partitions": list(standby.add)})

    def _on_grant(self, grant: Any) -> None:
        self.history += [("grant", each.partition) for each in grant.partitions]
        self.owned = {**self.owned, **{each.partition: each for each in grant.partitions}}

    def _on_revoke(self, revoke: Any) -> None:
        self._forget("revoke", revoke.partitions)
        self.send(release={"partitions": list(revoke.partitions)})

    def _on_lost(self, lost: Any) -> None:
        self._forget("lost", lost.partitions)

    def _on_alive(self, alive: Any) -> None:
        self.alive = alive.number
