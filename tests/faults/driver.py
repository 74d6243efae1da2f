"""The driver of the fault suite for the Python library, and the protocol of all four drivers.

usage: driver.py ROLE NODES TOPIC NAME [OPTION...]

`NODES` is the bootstrap list. An option is `word` or `word=NUMBER`. The driver uses the library's
defaults, except where an option says otherwise, and it never retries by itself. It reads commands
from its input, one a line. It writes each output line whole, and flushes it. The library's log,
with its retries, goes to the standard error.

At the end of its input, the driver stops in the library's normal way. In the roles `member` and
`consume`, the command `stop` does the same, and allows further commands. The driver's last line is
one of these, and its exit code is then 0:
  exit ok               The role has stopped because the input has ended.
  exit replaced         A newer member has the same id.
  exit error TEXT       The library has returned an error, also from connecting. `TEXT` is one line,
                        and has the reason, such as `TOPIC_REPLACED`.

Options of every role:
  direct                Use only the bootstrap addresses.
  tls                   Use mTLS, with the PEM files that the variables `DRIVER_CA`, `DRIVER_CERT`
                        and `DRIVER_KEY` name.
  partitions=N          The topic has N partitions. The default is 1. Only `produce` and `tail-many`
                        need it.

== member
The driver joins the group `lead` with the id `NAME` and the address `at-NAME`. At the end of its
input it leaves. Each function does this:

1. It prints `own P TOKEN ROWS N`. The table has `ROWS` keys. `N` is the number at the start of the
   value of the key `n`, or 0.
2. It waits for the command `count`, which holds for all present and later functions.
3. It makes a *step* every 50 ms until its shard ends. A step reads `N` from the table again, and
   puts `N+1 TOKEN` at the key `n`. If the table has the key `poison`, the step instead fails with
   an error whose text contains `poison`.
4. If a put fails, it prints `failed P TOKEN TEXT`. After a failed step, the function returns that
   error to the library.
5. It prints `end P TOKEN` just before it returns, for any reason.

Options:
  deadline=MS           Each put has this deadline. After a failed put, the function prints `failed`
                        and goes on with the next step.
  last-word             No pause between steps. After its shard has ended, the function makes one
                        more, and prints `last P TOKEN ok` or `... failed`.
  restart, leave-stuck  Set the options *restart on error* and *leave on hang* of the contract.
  hang                  After `own`, the function ignores its shard and blocks until the command
                        `return`. Later functions do not block.
  changes               No steps. The function prints `seen P VALUE` for each new value of the key
                        `job`, from its start on. It must not poll.
  reconcile             A step takes a copy of the table, and visits each key `TENANT/db` whose
                        value begins with two different words, `SPEC` first. With a compare-and-set,
                        it adds 1 to the number at `KEY/TOKEN`. Then a Txn compares the key and its
                        child `TENANT/vm` with the copy. It writes `SPEC SPEC TOKEN` to the key, and
                        `SPEC SECOND TOKEN` to the child, which keeps its second word. After a
                        conflict, the step prints `conflict KEY` with the key that has changed in
                        the table, and goes on.
  panic                 The table's change callback panics with the text `a bug` at the key `panic`.
                        Go only: Python's shard has no callback.
  oversized             Each step first sends 2 MiB at the key `big`, and never looks at the
                        outcome. Not in C++.
  stop-at-failure       The shards also stop at a refused blocking append. Only Go and Java have
                        this option, and Python ignores it.
  cancelled-child       The function awaits a task that was cancelled. Python only.

== produce
The driver has one producer without a name. After the command `count`, it appends the values `NAME
I` for I = 1, 2, ..., without a key, to partition I mod N. It waits for each outcome, prints it, and
pauses for 10 ms.

Lines:
  acked I P OFFSET      The append is committed at this offset.
  refused I TEXT        The append is not in the log, and never will be.
  unknown I TEXT        The outcome is unknown.

Options:
  pad=BYTES             Each value ends with a space and this many random bytes.
  window=N              No pause. One thread sends the values in their order, whenever fewer than N
                        have no outcome. Outcomes may be printed in any order. At the end of its
                        input, the driver sends no more, and prints all outcomes. Not in C++.
  batch-bytes=N         The producer's limit for the bytes of a batch. Not in C++.

== consume
The driver calls Consume on the topic, with the group `TOPIC-group` and the member id `NAME`. At the
end of its input it stops the call. The error callback prints `failed P TEXT`. The handler does this
with each batch:

1. It prints `batch P TOKEN OFFSET...`, with the offset of each entry.
2. If a value is `poison`, it fails with an error whose text contains `poison`.
3. If a value is `hang`, it waits for the command `return`, which holds for all present and later
   batches. Then it waits for `pause=MS`, and for `each=MS` for each record. If the library ends one
   of those waits, it prints `cancelled P TOKEN`, and fails.
4. With `flaky=N`, each Nth call that has come so far fails with a text that contains `flaky`.
5. It prints `handled P TOKEN`, and succeeds.

Options:
  batch=N               A batch has at most N records.
  interval=MS           The store interval.
  latest, since=MS      Where no position is stored, start at the end, or at this Unix time, which
                        needs 64 bits.
  until-end             Set that option. When the call returns, the driver prints its `exit` line
                        and ends, without waiting for its input.

== tail and tail-many
`tail` follows partition 0 from its earliest record. `tail-many` follows all N partitions over one
stream. Both print `record P OFFSET VALUE` for each record.

Options:
  panic                 The body of the loop panics, or raises, with the text `a bug` at the first
                        record. Go and Python only.

== table
The driver opens the table of partition 0. It takes one consistent view of the table every `poll=MS`
(default 50), in C++ at each change. It prints `rows A B` for the first view and for each view that
differs. `A` and `B` are the values of the keys `a` and `b`, or `-`. After each command `sync`, it
calls the table's sync, takes a view, and prints `synced A B`. A table that has failed is an `exit
error`.

== owners
The driver watches the owners of the group `lead`. It prints `owners MEMBERS UNOWNED` for each
answer, with the number of members and the number of partitions without an owner.

== keys
The driver has one producer without a name. It obeys one command at a time, and answers each with
one line. The library chooses the partition. Keys and values are single words, and the value `-`
stands for an absent key.

Commands:
  get KEY, stale KEY    a linearizable get, or one that allows a stale read; the driver keeps the
                        last state that it got
  put KEY VALUE         a put, or a delete for `-`
  cas VALUE             a compare-and-set with the kept state, which deletes for `-`

Lines:
  done ok VALUE         The get has returned this value.
  done ok               The write is committed.
  done conflict         The library has reported a conflict.
  done refused TEXT     The write was refused for another reason, or the get has failed.
  done unknown TEXT     The outcome of the write is unknown.

== kv
The driver has one `KV` of the topic. It obeys one command at a time, and answers each with one
`done` line. Each call has a deadline of 30 s, except a watch and the wait for a lock. Keys, values
and versions are single words.

Commands:
  get KEY               Get. Success: `done ok VALUE VERSION`, or `done ok - -` for an absent key
  put KEY VALUE         Put, or Delete for the value `-`. Success: `done ok`
  cas KEY VALUE VERSION Put if the key has this version, or for the version `-` if it is absent.
                        Success: `done ok`
  lease KEY VALUE MS    Put with this TTL. Success: `done ok`
  echo KEY VALUE        Put. Success: `done ok` and the value of the returned entry
  try KEY MS            `lock`, with the default TTL and this limit for the wait. Success: as for
                        `lock`
  cancel KEY MS         Lock with a TTL of 1 h and an empty function, cancelled after this time.
                        Success: any `done` line
  history KEY           History, on the library's stub and with its usual retries. Success: `done ok
                        VALUE...` in the library's order, with `-` for a deletion
  list PREFIX           List. Success: `done ok KEY=VALUE...`, sorted by key

A failure is `done conflict`, `done refused TEXT` or `done unknown TEXT`, as in `keys`. A failed
read counts as refused. Three commands last longer:

* `start put KEY VALUE` and `start cas KEY VALUE -` run beside later commands. They answer with
  `ended KEY` instead of `done`.
* `watch PREFIX` is the driver's last command, and has no `done` line. For each step of Watch it
  prints `map KEY=VALUE...`, the whole map sorted by key. The end of the input ends it with `exit
  ok`, and an error with `exit error TEXT`.
* `lock KEY MS` calls Lock with this TTL and the holder `NAME`, and waits for the lock. The function
  prints `locked TOKEN`, with the token as in `member`. It then reads the commands below. When Lock
  returns, the driver prints `done ok`, `done lost` or one of the failures.

Commands in the function:
  fenced KEY VALUE      One put with the lock's Txn. It prints `fenced ok`, or `fenced failed TEXT`
                        after any error.
  held                  It prints `held true` or `held false`.
  await-loss            The function waits until the library tells it to stop, and returns.
  unlock, or the end of the input The function returns.

If the library cancels the function while it waits for a command, it may return at once. So the
driver ignores these four commands outside a function.

== machine
Go only. The driver runs a machine with a state of `state=BYTES` on partition 0. It proposes like
`produce`, and prints `applied I COUNT` or `no-result I` for a success. The command `burst` makes
`burst=N` proposals, and then prints `burst I`. The command `sync` prints `synced COUNT CHECKSUM`.
With `hang`, an upload prints `uploading POSITION` after its first piece, and blocks until the
command `return`.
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
    Condition,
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
HANDLER_CALLS = itertools.count(1)
# Each event is set by the command of its name.
COMMANDS: dict[str, asyncio.Event] = collections.defaultdict(asyncio.Event)
# The words of each command that has arguments, or belongs to the role kv.
CALLS: asyncio.Queue[list[str]] = asyncio.Queue()


def say(*words: object) -> None:
    print(" ".join(map(str, words)).replace("\n", " "), flush=True)


def number(shard: aio.Shard) -> int:
    return int(shard.table.get("n", b"0").split()[0])


async def visit(shard: aio.Shard, rows: dict[bytes, bytes], key: bytes) -> None:
    child, own = key.removesuffix(b"db") + b"vm", b"%s/%d" % (key, shard.token)
    spec, status, visits = rows[key].split()[0], rows[child].split()[1], shard.table.get(own)
    try:
        await shard.compare_and_set(own, visits, b"%d" % (int(visits or 0) + 1))
    except ConflictError:
        say("conflict", own.decode())
    try:
        await shard.txn(conditions=[Condition(one, if_value=rows[one]) for one in (key, child)],
                        puts=[Put(key, b"%s %s %d" % (spec, spec, shard.token)),
                              Put(child, b"%s %s %d" % (spec, status, shard.token))])
    except ConflictError:
        say("conflict", (child if shard.table[key] == rows[key] else key).decode())


async def reconcile(shard: aio.Shard) -> None:
    for key, value in (rows := dict(shard.table.items())).items():
        if key.endswith(b"/db") and (words := value.split())[0] != words[1]:
            await visit(shard, rows, key)


async def step(shard: aio.Shard) -> None:
    if "reconcile" in OPTIONS:
        return await reconcile(shard)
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
            value = f"{NAME} {i}".encode()
            if "pad" in OPTIONS:
                value += b" " + os.urandom(OPTIONS["pad"])
            try:
                sent = await producer.send(TOPIC, value, partition=i % PARTITIONS)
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
        await asyncio.sleep((OPTIONS.get("pause", 0) + OPTIONS.get("each", 0) * len(values)) / 1000)
    except asyncio.CancelledError:
        say("cancelled", batch.partition, batch.token)
        raise
    if "flaky" in OPTIONS and next(HANDLER_CALLS) % OPTIONS["flaky"] == 0:
        raise ValueError("the handler is flaky")
    say("handled", batch.partition, batch.token)


async def consume(client: aio.Client) -> None:
    start = "latest" if "latest" in OPTIONS else "earliest"
    if "since" in OPTIONS:
        start = datetime.datetime.fromtimestamp(OPTIONS["since"] / 1000, datetime.UTC)
    await client.consume(
        TOPIC, f"{TOPIC}-group", handle, member=NAME, batch_records=OPTIONS.get("batch", 1000),
        start=start, until_end="until-end" in OPTIONS,
        store_interval=OPTIONS.get("interval", 0) / 1000,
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
        case ["cas", key, value, version]:
            await store.put(key, value, if_version=None if version == "-" else version)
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
        elif words == ["stop"]:
            playing.cancel()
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
