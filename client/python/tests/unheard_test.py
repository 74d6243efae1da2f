"""Tests which failed sends are logged, on simulated time."""

import asyncio
import contextlib
import unittest
from typing import Any
from unittest import mock

import case_report
from quorum_client import RefusedError, aio
from quorum_client._append import Append
from quorum_client._futures import AioSendFuture, SendFuture
from quorum_client._scope import ScopeCore
from quorum_client._unheard import Unheard
from scripted_node import refuse
from scripted_test import Scripted
from support import until

ERROR = RefusedError("no")


class UnheardTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.loop = mock.Mock(**{"time.return_value": 0})
        self.unheard = Unheard(self.loop)

    def fail_send(self, future: Any) -> Any:
        append = Append("t", 0, None, [], 0, None, 0, future, ScopeCore())
        self.unheard.add([append], ERROR)
        append.decide(ERROR)
        return future

    def logged_at(self, now: float) -> int:
        self.loop.time.return_value = now
        with mock.patch("quorum_client._unheard._LOG") as log:
            self.loop.call_later.call_args.args[1]()
        return sum(call.args[1] for call in log.error.call_args_list)

    async def test_each_way_to_read_the_outcome_counts(self) -> None:
        for kind in (SendFuture, AioSendFuture):
            self.fail_send(kind()).exception()
            self.assertRaises(RefusedError, self.fail_send(kind()).result)
            (future := kind()).add_done_callback(id)
            self.fail_send(future)
        with contextlib.suppress(RefusedError):
            await self.fail_send(AioSendFuture())
        await asyncio.gather(self.fail_send(AioSendFuture()), return_exceptions=True)
        self.assertEqual(self.logged_at(1), 0)

    async def test_a_wait_that_ended_before_the_outcome_does_not_count(self) -> None:
        self.assertRaises(TimeoutError, (plain := SendFuture()).result, 0)
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(awaited := AioSendFuture(), 0.001)
        for future in (plain, awaited, SendFuture(), AioSendFuture()):
            self.fail_send(future)
        self.assertEqual(self.logged_at(1), 4)

    async def test_each_failure_gets_its_whole_second(self) -> None:
        self.fail_send(SendFuture())
        self.loop.time.return_value = 0.9
        late, _ = self.fail_send(SendFuture()), self.fail_send(SendFuture())
        self.assertEqual(self.logged_at(1), 1)
        late.exception()
        self.assertEqual(self.logged_at(2), 1)


class ProducerTest(Scripted):
    def test_both_interfaces_log_only_the_send_that_nobody_has_read(self) -> None:
        async def send_and_read() -> None:
            with self.assertRaises(RefusedError):
                await (await aio.Producer(client._core, producer._core).send("read", "v"))

        client = self.connect()
        producer = client.producer()
        self.node.appends += [refuse("RESTORING")] * 3
        with self.assertLogs("quorum_client", "ERROR") as logs:
            producer.send("read", "v").add_done_callback(id)
            client._thread.run(send_and_read())
            producer.send("dropped", "v")
            until("a line is logged", lambda: logs.output)
        self.assertIn("1 failed sends; the first, to dropped", logs.output[0])
        self.assertRaises(RefusedError, producer.flush)


if __name__ == "__main__":
    case_report.main()
