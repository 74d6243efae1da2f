"""Writes exactly one record to `invoices` for each record of `orders`. Both topics need the same
number of partitions, or the program fails. Any number of copies share the partitions. Readers of
`invoices` skip the key `position`.

usage: pipeline.py HOST:PORT,...
"""

import asyncio
import contextlib
import dataclasses
import functools
import json
import signal
import sys

from quorum_client import NewRecord, Position, RefusedError, aio

COMPARE_SECONDS = 5


async def invoice(client: aio.Client, shard: aio.Shard) -> None:
    stored = shard.table.get("position")  # the last one that an earlier owner has committed
    start = Position(**json.loads(stored)) if stored else None
    async with client.tail("orders", shard.partition, start or "earliest") as tail:
        async for order in tail:
            if tail.position is None:
                raise LookupError("a snapshot has replaced the first orders")
            position = json.dumps(dataclasses.asdict(tail.position))
            result = b"invoice for " + (order.value or b"")
            # One append has the result and the position, so that neither commits alone.
            await shard.send(NewRecord(result), NewRecord(position, key="position"))


async def mismatch(client: aio.Client) -> str | None:
    """A partition of `orders` is read only by the owner of the same partition of `invoices`."""
    orders = (await client.describe_topic("orders")).partitions
    invoices = (await client.describe_topic("invoices")).partitions
    if orders == invoices:
        return None
    return f"orders has {orders} partitions, but invoices has {invoices}; add the missing ones"


async def main(nodes: str) -> str | None:
    """Returns the reason for a failure."""
    async with aio.connect(nodes) as client:
        if fault := await mismatch(client):
            return fault
        leading = asyncio.create_task(client.lead("invoices", functools.partial(invoice, client)))

        async def compare() -> None:
            nonlocal fault
            while not fault:
                await asyncio.sleep(COMPARE_SECONDS)
                with contextlib.suppress(RefusedError):  # the member outlasts an outage too
                    fault = await mismatch(client)
            leading.cancel()

        comparing = asyncio.create_task(compare())
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await leading
        comparing.cancel()
        return fault


sys.exit(asyncio.run(main(sys.argv[1])))
