"""The scheduler of docs/tutorial.md, with the package quorum_client. It gives each job to one
worker, and any number of copies share the work. The key NAME is a job, and the key NAME/worker is
its decision.

usage: scheduler.py HOST:PORT,... MEMBER
"""

import asyncio
import collections
import contextlib
import signal
import sys

from quorum_client import aio

SUFFIX = b"/worker"
WORKERS = (b"ant", b"bee", b"cat")


async def schedule(shard: aio.Shard) -> None:
    """Runs while this copy owns the shard."""
    table = shard.table
    load = collections.Counter(worker for key, worker in table.items() if key.endswith(SUFFIX))
    async for keys in shard.changes():
        for job in keys:
            if job.endswith(SUFFIX) or job not in table or job + SUFFIX in table:
                continue
            worker = min(WORKERS, key=lambda one: load[one])
            await shard.put(job + SUFFIX, worker)
            load[worker] += 1
            print(f"shard {shard.partition}: {job!r} goes to {worker.decode()}", flush=True)


async def main(nodes: str, member: str) -> None:
    async with aio.connect(nodes) as client:
        lead = client.lead("jobs", schedule, member=member, restart_on_error=True)
        leading = asyncio.create_task(lead)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await leading


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: scheduler.py HOST:PORT,... MEMBER")
    asyncio.run(main(*sys.argv[1:]))
