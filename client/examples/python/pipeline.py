"""Writes exactly one record to `invoices` for each record of `orders`. Both topics need the same
number of partitions, and any number of copies share them. Readers of `invoices` skip the key
`position`.

usage: pipeline.py HOST:PORT,...
"""

import asyncio
import contextlib
import dataclasses
import functools
import json
import signal
import sys

from quorum_client import NewRecord, Position, aio


async def invoice(client: aio.Client, shard: aio.Shard) -> None:
    stored = shard.table.get("position")  # the last one that an earlier owner has committed
    start = Position(**json.loads(stored)) if stored else None
    async with client.tail("orders", shard.partition, start or "earliest") as tail:
        async for order in tail:
            assert tail.position, "only a compacted topic has records without positions"
            position = json.dumps(dataclasses.asdict(tail.position))
            result = b"invoice for " + (order.value or b"")
            # One append has the result and the position, so that neither commits alone.
            await shard.send(NewRecord(result), NewRecord(position, key="position"))


async def main(nodes: str) -> None:
    async with aio.connect(nodes) as client:
        leading = asyncio.create_task(client.lead("invoices", functools.partial(invoice, client)))
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await leading


asyncio.run(main(sys.argv[1]))
