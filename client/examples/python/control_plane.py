"""The reconciler of a control plane. The key TENANT/NAME of the topic `tenants` is an object, such
as {"spec":"small"}. The reconciler writes the spec into the file DIRECTORY/TENANT.NAME, and reports
it as the object's status. Any number of copies share the tenants.

usage: control_plane.py HOST:PORT,... MEMBER DIRECTORY
"""

import asyncio
import contextlib
import functools
import json
import re
import signal
import sys
from pathlib import Path

from quorum_client import ConflictError, aio

OBJECT = re.compile(rb"[a-z0-9-]+/[a-z0-9-]+")


async def reconcile(directory: Path, shard: aio.Shard, key: str) -> None:
    """Makes the file match the object. It is safe to repeat this at any time."""
    if (old := shard.table.get(key)) is None or not shard.active:
        return
    fields = json.loads(old)
    if not isinstance(fields, dict) or not isinstance(spec := fields.get("spec"), str):
        raise ValueError("the object has no spec")
    file = directory / key.replace("/", ".")
    if fields.get("deleting") is True:
        file.unlink(missing_ok=True)
        await shard.compare_and_set(key, old, None)  # the key outlives the file
        print(f"{key}: deleted", flush=True)
        return
    file.write_bytes(spec.encode())
    if fields.get("status") != spec:
        new = json.dumps(fields | {"status": spec}, separators=(",", ":"), sort_keys=True)
        await shard.compare_and_set(key, old, new)  # unlike put, it erases no write of the API
        print(f"{key}: ready with {spec}", flush=True)


async def work(directory: Path, shard: aio.Shard, queue: asyncio.Queue[str]) -> None:
    retries: dict[str, tuple[float, asyncio.TimerHandle]] = {}
    while True:
        key = await queue.get()
        pause, timer = retries.pop(key, (0.05, None))
        if timer:
            timer.cancel()
        try:
            await reconcile(directory, shard, key)
        except ConflictError:
            pass  # the API has changed the object, which queues its key again
        except (OSError, ValueError) as error:
            pause = min(2 * pause, 5)
            timer = asyncio.get_running_loop().call_later(pause, queue.put_nowait, key)
            retries[key] = pause, timer
            print(f"{key}: failed, will retry: {error}", flush=True)
        await asyncio.sleep(0)  # a long queue must not delay the heartbeats


async def control(directory: Path, shard: aio.Shard) -> None:
    """Runs while this copy owns the shard."""
    queue: asyncio.Queue[str] = asyncio.Queue()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(work(directory, shard, queue))
        async for keys in shard.changes():  # first all keys, then the changed ones
            for key in filter(OBJECT.fullmatch, keys):
                queue.put_nowait(key.decode())


async def main(nodes: str, member: str, directory: str) -> None:
    async with aio.connect(nodes) as client:
        function = functools.partial(control, Path(directory))
        lead = client.lead("tenants", function, member=member, restart_on_error=True)
        leading = asyncio.create_task(lead)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await leading


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit("usage: control_plane.py HOST:PORT,... MEMBER DIRECTORY")
    asyncio.run(main(*sys.argv[1:]))
