"""The member of lead_scenarios.py in Python. lead_group.py describes its lines.

usage: lead_member.py NODES TOPIC MEMBER
"""

import asyncio
import contextlib
import sys

from quorum_client import MemberReplacedError, QuorumError, aio

NODES, TOPIC, MEMBER = sys.argv[1:]
COUNTING = asyncio.Event()


async def count(shard: aio.Shard) -> None:
    n = int(shard.table.get("n", b"0").split()[0])
    print("own", shard.partition, shard.token, len(shard.table), n, flush=True)
    try:
        await COUNTING.wait()
        with contextlib.suppress(QuorumError):
            while True:
                n += 1
                await shard.put("n", f"{n} {shard.token}")
                await asyncio.sleep(0.05)
        await shard.wait()
    finally:
        print("end", shard.partition, shard.token, flush=True)


async def obey(leading: asyncio.Task[None]) -> None:
    lines = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(lines), sys.stdin
    )
    async for _ in lines:
        COUNTING.set()
    leading.cancel()


async def main() -> str:
    async with aio.connect(NODES) as client:
        lead = client.lead(TOPIC, count, member=MEMBER, address=f"at-{MEMBER}")
        leading = asyncio.create_task(lead)
        obeying = asyncio.create_task(obey(leading))
        try:
            with contextlib.suppress(asyncio.CancelledError):
                await leading
        except MemberReplacedError:
            return "replaced"
        except QuorumError as error:
            return f"error {error}"
        finally:
            obeying.cancel()
    return "ok"


print("exit", asyncio.run(main()), flush=True)
