"""The reconciler of a control plane. The key TENANT/NAME of the topic `tenants` is an object, such
as {"spec":"small"}. The reconciler writes the spec into the file DIRECTORY/TENANT.NAME and into the
child TENANT/NAME/machine, and reports it as the object's status. Any number of copies share the
tenants.

usage: control_plane.py HOST:PORT,... MEMBER DIRECTORY [TLS_DIRECTORY]
"""

import asyncio
import contextlib
import functools
import json
import re
import signal
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

from quorum_client import Condition, ConflictError, Put, aio

OBJECT_OR_CHILD = re.compile(rb"([a-z0-9-]+/[a-z0-9-]+)(/machine)?")
# A shard reconciles so many objects at a time.
WORKERS = 16
# The workers of all shards share these. Python's default may be as low as five.
THREADS = ThreadPoolExecutor(64 * WORKERS)


async def in_thread(effect: Callable[[], object]) -> None:
    """Unlike asyncio.to_thread, this waits for the effect even if the shard ends. Otherwise the
    effect could run beside one of the partition's next shard."""
    running = asyncio.wrap_future(THREADS.submit(effect))
    try:
        await asyncio.shield(running)
    finally:
        await asyncio.wait([running])


def to_json(value: object) -> str:
    """Unlike json.dumps, this takes a Decimal."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{to_json(k)}:{to_json(value[k])}" for k in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(to_json, value)) + "]"
    return str(value) if isinstance(value, Decimal) else json.dumps(value)


async def update_child(shard: aio.Shard, key: str, old: bytes, spec: str) -> None:
    """Gives the child the spec of its parent. Another controller writes its other fields."""
    old_child = shard.table.get(child := f"{key}/machine")
    fields = {} if old_child is None else json.loads(old_child, parse_float=Decimal)
    if not isinstance(fields, dict):
        raise ValueError("the child is no JSON object")
    if fields.get("spec") != spec:
        await shard.txn(
            # None means that the key is absent.
            conditions=[Condition(key, if_value=old), Condition(child, if_value=old_child)],
            puts=[Put(child, to_json(fields | {"spec": spec}))],
        )


async def reconcile(directory: Path, shard: aio.Shard, key: str) -> None:
    """Makes the file match the object. It is safe to repeat this at any time."""
    if (old := shard.table.get(key)) is None or not shard.active:
        return
    fields = json.loads(old, parse_float=Decimal)  # a float would round the API's numbers
    if not isinstance(fields, dict) or not isinstance(spec := fields.get("spec"), str):
        raise ValueError("the object has no spec")
    file = directory / key.replace("/", ".")
    if fields.get("deleting") is True:
        await in_thread(lambda: file.unlink(missing_ok=True))
        # The keys outlive the file.
        await shard.txn(conditions=[Condition(key, if_value=old)], deletes=[f"{key}/machine", key])
        print(f"{key}: deleted", flush=True)
        return
    await in_thread(lambda: file.write_bytes(spec.encode()))
    await update_child(shard, key, old, spec)
    if fields.get("status") != spec:
        new = to_json(fields | {"status": spec})
        await shard.compare_and_set(key, old, new)  # unlike put, it erases no write of the API
        print(f"{key}: ready with {spec}", flush=True)


class WorkQueue:
    """The keys that need a look, each once. It gives a key to one worker at a time."""

    def __init__(self) -> None:
        self._ready: asyncio.Queue[str] = asyncio.Queue()  # wanted, and not busy
        self._wanted: set[str] = set()
        self._busy: set[str] = set()
        self._retries: dict[str, tuple[float, asyncio.TimerHandle]] = {}

    def add(self, key: str) -> None:
        """A key that a worker has comes again after `finish`."""
        if key not in self._wanted and key not in self._busy:
            self._ready.put_nowait(key)
        self._wanted.add(key)

    async def take(self) -> str:
        self._wanted.remove(key := await self._ready.get())
        self._busy.add(key)
        return key

    def finish(self, key: str, failed: bool) -> None:
        """A key that has failed comes again after a pause, which doubles each time."""
        self._busy.remove(key)
        if key in self._wanted:
            self._ready.put_nowait(key)
        pause, timer = self._retries.pop(key, (0.05, None))
        if timer:
            timer.cancel()
        if failed:
            pause = min(2 * pause, 5)
            self._retries[key] = pause, asyncio.get_running_loop().call_later(pause, self.add, key)


async def work(directory: Path, shard: aio.Shard, queue: WorkQueue) -> None:
    while True:
        key, failed = await queue.take(), False
        try:
            await reconcile(directory, shard, key)
        except ConflictError:
            pass  # the other writer's change queues the key again
        except Exception as error:
            if not shard.active:  # as after fencing or an unknown outcome
                raise
            failed = True  # any other error belongs to its object
            print(f"{key}: failed, will retry: {error}", flush=True)
        queue.finish(key, failed)
        await asyncio.sleep(0)  # a long queue must not delay the heartbeats


async def control(directory: Path, shard: aio.Shard) -> None:
    """Runs while this copy owns the shard."""
    queue = WorkQueue()
    async with asyncio.TaskGroup() as tasks:
        for _ in range(WORKERS):
            tasks.create_task(work(directory, shard, queue))
        async for keys in shard.changes():  # first all keys, then the changed ones
            for match in filter(None, map(OBJECT_OR_CHILD.fullmatch, keys)):
                queue.add(match[1].decode())


async def main(nodes: str, member: str, directory: str, tls_dir: str | None = None) -> None:
    async with aio.connect(nodes, tls_dir=tls_dir) as client:
        function = functools.partial(control, Path(directory))
        lead = client.lead("tenants", function, member=member, restart_on_error=True)
        leading = asyncio.create_task(lead)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await leading


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5):
        sys.exit("usage: control_plane.py HOST:PORT,... MEMBER DIRECTORY [TLS_DIRECTORY]")
    asyncio.run(main(*sys.argv[1:]))
