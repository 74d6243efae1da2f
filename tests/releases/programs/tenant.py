"""A user's program. It uses KV on the topic `live`, and a producer and gets on the topic `plain`.
It prints what it reads, and each refusal."""

import sys
from collections.abc import Callable

import quorum_client as quorum


def use_kv(kv: quorum.KV) -> None:
    first = kv.put("acme/db1", "new")
    kv.put("acme2/db1", "other")
    watch = kv.watch("acme/db")
    next(watch)
    kv.txn(conditions=[quorum.Condition("acme/db1", if_version=first.version)],
           puts=[quorum.Put("acme/db1", "large"), quorum.Put("acme/db1/status", "ready")])
    kv.lock("acme/lock", lambda lock: lock.txn(puts=[quorum.Put("acme/db2", "locked")]))
    print("get", kv.get("acme/db1").value.decode())
    print("list", *(entry.value.decode() for entry in kv.list("acme/")))
    rows = next(changes.rows for changes in watch if b"acme/db2" in changes.rows)
    print("watch", *(rows[key].decode() for key in sorted(rows)))


def outcome(call: Callable[[], str]) -> str:
    try:
        return call()
    except quorum.QuorumError as error:
        return error.reason


with quorum.connect(sys.argv[1]) as client, client.producer() as producer:
    use_kv(client.kv("live"))
    for key in ("acme/db1", "acme"):
        print(key,
              outcome(lambda: (client.get("plain", key).value or b"absent").decode()),
              outcome(lambda: f"partition={producer.append('plain', 'after', key=key).partition}"))
