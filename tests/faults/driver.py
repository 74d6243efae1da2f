"""The driver of the fault suite for the Python library. README.md describes its protocol.

usage: driver.py ROLE NODES TOPIC NAME [OPTION...]
"""

import asyncio
import collections
import contextlib
import datetime
import functools
import itertools
import logging
import os
import pathlib
import sys
from collections.abc import Mapping

from quorum_client import (
    Committed,
    ConflictError,
    HandlerError,
    LockLostError,
    MemberReplacedError,
    NewRecord,
    Pem,
    Put,
    QuorumError,
    RefusedError,
    aio,
    history_pb2,
)

ROLE, NODES, TOPIC, NAME = sys.argv[1:5]
OPTIONS = {word: int(number or 1) for word, _, number in (o.partition("=") for o in sys.argv[5:])}
PARTITIONS = OPTIONS.get("partitions", 1)
# Each event is set by the command of its name.
COMMANDS: dict[str, asyncio.Event] = collections.defaultdict(asyncio.Event)
# The words of each command that has arguments, or belongs to the role kv.
CALLS: asyncio.Queue[list[str]] = asyncio.Queue()


def say(*words: object) -> None:
    print(" ".join(map(str, words)).replace("\n", " "), flush=True)


def number(shard: aio.Shard) -> int:
    return int(shard.table.get("n", b"0").split()[0])


async def step(shard: aio.Shard) -> None:
    if "poison" in shard.table:
        raise ValueError("the table has the key poison")
    if "oversized" in OPTIONS:
        await shard.send(NewRecord(bytes(2 << 20), "big"))
    try:
        async with asyncio.timeout(OPTIONS["deadline"] / 1000 if "deadline" in OPTIONS else None):
            await shard.put("n", f"{number(shard) + 1} {shard.token}")
    except (QuorumError, TimeoutError) as error:
        say("failed", shard.partition, shard.token, repr(error))
        if "deadline" not in OPTIONS:
            raise


async def count(shard: aio.Shard) -> None:
    await COMMANDS["count"].wait()
    try:
        while True:
            await step(shard)
            await asyncio.sleep(0 if "last-word" in OPTIONS else 0.05)
    except asyncio.CancelledError:
        if "last-word" in OPTIONS:
            outcome = "failed"
            with contextlib.suppress(QuorumError):
                await step(shard)
                outcome = "ok"
            say("last", shard.partition, shard.token, outcome)
        raise


async def show_changes(shard: aio.Shard) -> None:
    async for keys in shard.changes():
        if b"job" in keys:
            say("seen", shard.partition, shard.table["job"].decode())


async def work(shard: aio.Shard) -> None:
    say("own", shard.partition, shard.token, len(shard.table), number(shard))
    try:
        while "hang" in OPTIONS and not COMMANDS["return"].is_set():
            with contextlib.suppress(asyncio.CancelledError):
                await COMMANDS["return"].wait()
        if "cancelled-child" in OPTIONS:
            child = asyncio.create_task(asyncio.Event().wait())
            child.cancel()
            await child
        if shard.active:
            await (show_changes if "changes" in OPTIONS else count)(shard)
    finally:
        say("end", shard.partition, shard.token)


async def member(client: aio.Client) -> None:
    options = {"restart": "restart_on_error", "leave-stuck": "leave_on_hang"}
    chosen = {options[word]: True for word in OPTIONS if word in options}
    await client.lead(TOPIC, work, member=NAME, address=f"at-{NAME}", **chosen)


async def produce(client: aio.Client) -> None:
    padding = " " + "x" * OPTIONS["pad"] if "pad" in OPTIONS else ""
    limit = {"batch_bytes_max": OPTIONS["batch-bytes"]} if "batch-bytes" in OPTIONS else {}
    window = asyncio.Semaphore(OPTIONS.get("window", 1))

    def show(i: int, future: asyncio.Future[Committed]) -> None:
        if (error := future.exception()) is None:
            say("acked", i, future.result().partition, future.result().offset)
        else:
            say("refused" if isinstance(error, RefusedError) else "unknown", i, error)
        asyncio.get_running_loop().call_later(0 if "window" in OPTIONS else 0.01, window.release)

    await COMMANDS["count"].wait()
    producer = client.producer(**limit)
    try:
        for i in itertools.count(1):
            await window.acquire()
            try:
                sent = await producer.send(TOPIC, f"{NAME} {i}{padding}", partition=i % PARTITIONS)
            except QuorumError as error:
                sent = asyncio.get_running_loop().create_future()
                sent.set_exception(error)
            sent.add_done_callback(functools.partial(show, i))
    finally:
        await (producer.close(check=False) if "window" in OPTIONS else producer.abort())


async def handle(batch: aio.Batch) -> None:
    say("batch", batch.partition, batch.token, *(record.offset for record in batch.records))
    values = [record.value for record in batch.records]
    if b"poison" in values:
        raise ValueError("a record is poison")
    try:
        if b"hang" in values:
            await COMMANDS["return"].wait()
        await asyncio.sleep(OPTIONS.get("pause", 0) / 1000)
    except asyncio.CancelledError:
        say("cancelled", batch.partition, batch.token)
        raise
    say("handled", batch.partition, batch.token)


async def consume(client: aio.Client) -> None:
    start = "latest" if "latest" in OPTIONS else "earliest"
    if "since" in OPTIONS:
        start = datetime.datetime.fromtimestamp(OPTIONS["since"] / 1000, datetime.UTC)
    await client.consume(
        TOPIC, f"{TOPIC}-group", handle, member=NAME, batch_records=OPTIONS.get("batch", 1000),
        start=start, until_end="until-end" in OPTIONS,
        on_error=lambda partition, error: say("failed", partition, error),
    )


def show_record(partition: int, offset: int, value: bytes | None) -> None:
    if "panic" in OPTIONS:
        raise RuntimeError("a bug")
    say("record", partition, offset, (value or b"").decode())


async def tail(client: aio.Client) -> None:
    async for record in client.tail(TOPIC, 0):
        show_record(0, record.offset, record.value)


async def tail_many(client: aio.Client) -> None:
    async for partition, record in client.tail_many(TOPIC, range(PARTITIONS)):
        show_record(partition, record.offset, record.value)


async def table(client: aio.Client) -> None:
    async with client.table(TOPIC, 0) as rows:
        shown = None
        while True:
            if syncs := COMMANDS["sync"].is_set():
                COMMANDS["sync"].clear()
                await rows.sync()
            # No other task runs between the two reads, so they are one view.
            view = [rows.get(key, b"-").decode() for key in "ab"]
            if view != shown:
                say("rows", *(shown := view))
            if syncs:
                say("synced", *view)
            await asyncio.sleep(OPTIONS.get("poll", 50) / 1000)


async def owners(client: aio.Client) -> None:
    async for answer in client.watch_owners(TOPIC):
        say("owners", len(answer.members), len(answer.unowned))


async def keys(client: aio.Client) -> None:
    async with client.producer() as producer:
        while True:
            verb, *words = await CALLS.get()
            value = None if words[-1] == "-" else words[-1]
            try:
                if verb == "put":
                    await producer.append(TOPIC, value, key=words[0])
                elif verb in ("get", "stale"):
                    state = await client.get(TOPIC, words[0], stale_ok=verb == "stale")
                    say("done ok", "-" if state.value is None else state.value.decode())
                    continue
                else:
                    await producer.compare_and_set(state, value)
                say("done ok")
            except ConflictError:
                say("done conflict")
            except QuorumError as error:
                say("done", "refused" if isinstance(error, RefusedError) else "unknown", error)


def pairs(rows: Mapping[bytes, bytes]) -> list[str]:
    return [f"{key.decode()}={value.decode()}" for key, value in sorted(rows.items())]


async def hold(lock: aio.Lock) -> None:
    say("locked", lock.token)
    while (words := await CALLS.get()) != ["unlock"]:
        if words == ["held"]:
            say("held", str(lock.held).lower())
        elif words == ["await-loss"]:
            return await lock.wait()
        else:
            outcome = "failed cancelled"
            try:
                await lock.txn(puts=[Put(*words[1:])])
                outcome = "ok"
            except QuorumError as error:
                outcome = f"failed {error}"
            finally:
                say("fenced", outcome)


async def call(store: aio.KV, words: list[str]) -> list[str]:
    match words:
        case ["get", key]:
            entry = await store.get(key)
            return [entry.value.decode(), entry.version] if entry else ["-", "-"]
        case ["list", prefix]:
            return pairs({entry.key: entry.value for entry in await store.list(prefix)})
        case ["put", key, "-"]:
            await store.delete(key)
        case ["put", key, value]:
            await store.put(key, value)
        case ["cas", key, value, "-"]:
            await store.put(key, value, if_absent=True)
        case ["cas", key, value, version]:
            await store.put(key, value, if_version=version)
        case ["lease", key, value, millis]:
            await store.put(key, value, ttl=int(millis) / 1000)
        case ["lock", key, millis]:
            await store.lock(key, hold, ttl=int(millis) / 1000, holder=NAME)
        case ["try", key, millis]:
            await store.lock(key, hold, timeout=int(millis) / 1000)
        case ["cancel", key, millis]:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(int(millis) / 1000):
                    await store.lock(key, lambda _: asyncio.sleep(0), ttl=3600)
        case ["echo", key, value]:
            return [(await store.put(key, value)).value.decode()]
        case _:
            raise ValueError(f"unknown command {words}")
    return []


async def answer(start: str, store: aio.KV, words: list[str]) -> None:
    try:
        say(start, "ok", *await call(store, words))
    except ConflictError:
        say(start, "conflict")
    except LockLostError:
        say(start, "lost")
    except QuorumError as error:
        say(start, "refused" if isinstance(error, RefusedError) else "unknown", error)


async def history(client: aio.Client, key: str) -> None:
    try:
        page = await client.keys().History(history_pb2.HistoryRequest(topic=TOPIC, key=key))
    except QuorumError as error:
        return say("done refused", error)
    say("done ok", *("-" if one.deleted else one.value for one in page.entries))


async def kv(client: aio.Client) -> None:
    store = client.kv(TOPIC)
    async with asyncio.TaskGroup() as started:
        while (words := await CALLS.get())[0] != "watch":
            if words[0] == "start":
                started.create_task(answer(f"ended {words[2]}", store, words[1:]))
            elif words[0] == "history":
                await history(client, words[1])
            elif words[0] not in ("fenced", "held", "await-loss", "unlock"):
                await answer("done", store, words)
    async for changes in store.watch(words[1]):
        say("map", *pairs(changes.rows))


async def play() -> None:
    roles = {"member": member, "produce": produce, "tail": tail, "tail-many": tail_many,
             "table": table, "owners": owners, "keys": keys, "kv": kv, "consume": consume}
    tls = "tls" in OPTIONS and Pem(*(
        pathlib.Path(os.environ[f"DRIVER_{name}"]).read_bytes() for name in ("CA", "CERT", "KEY")))
    async with aio.connect(NODES, direct="direct" in OPTIONS, tls=tls) as client:
        await roles[ROLE](client)


async def obey(playing: asyncio.Task[None]) -> None:
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(lines), sys.stdin
    )
    async for line in lines:
        if len(words := line.decode().split()) > 1 or ROLE == "kv":
            CALLS.put_nowait(words)
        else:
            COMMANDS[line.decode().strip()].set()
    playing.cancel()


async def main() -> str:
    playing = asyncio.create_task(play())
    obeying = asyncio.create_task(obey(playing))
    try:
        with contextlib.suppress(asyncio.CancelledError):
            await playing
    except MemberReplacedError:
        return "replaced"
    except (QuorumError, HandlerError, ValueError, RuntimeError, TimeoutError) as error:
        return f"error {error}"
    finally:
        obeying.cancel()
    return "ok"


logging.basicConfig(level=logging.INFO)
say("exit", asyncio.run(main()))
