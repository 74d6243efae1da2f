"""Tests programs that end without closing their client. Each runs in a process of its own."""

import subprocess
import sys
import textwrap
import unittest

import case_report
from scripted_lead_test import alive, grant, held, joined, pairs
from scripted_node import Hold, ScriptedNode, refuse
from support import WAIT

HEAD = f"""
import asyncio, atexit, functools, gc, sys, threading, time

@functools.cache
def plain():
    import quorum_client
    return quorum_client.connect(sys.argv[1], timeout={WAIT}).producer()

def send():
    for number in range(20):
        plain().send("t", str(number), partition=0)

def chain(first, others, count):
    def link(producer, number):
        if number < count:
            future = producer.send("t", str(number), partition=0)
            future.add_done_callback(lambda _: link(others, number + 1))
    def await_exit():
        while not first._thread.exiting:
            time.sleep(0.01)
    first._thread.loop.call_soon_threadsafe(await_exit)
    link(first, 0)

async def cancel_all():
    tasks = asyncio.all_tasks() - {{asyncio.current_task()}}
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)

async def connect():
    from quorum_client import aio
    return await aio.connect(sys.argv[1], timeout={WAIT})

async def send_async(producer=None):
    producer = producer or (await connect()).producer(batch_bytes_max=20)
    for number in range(20):
        await producer.send("t", str(number), partition=0)
"""
ALL = [b"%d" % number for number in range(20)]


class WithProgram(unittest.TestCase):
    def setUp(self) -> None:
        self.node = ScriptedNode()
        self.addCleanup(self.node.close)

    def start(self, code: str) -> subprocess.Popen[str]:
        words = [sys.executable, "-B", "-c", HEAD + textwrap.dedent(code), self.node.address]
        process = self.enterContext(subprocess.Popen(
            words, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def errors(self, code: str) -> str:
        return self.start(code).communicate(timeout=WAIT)[1]

    def assert_stores_all(self, process: subprocess.Popen[str]) -> None:
        self.assertEqual((process.communicate(timeout=WAIT)[1], process.returncode), ("", 0))
        # A node stores a repeated stamp once.
        batches = {batch[:3]: batch[3] for batch in self.node.batches()}
        self.assertEqual([value for stamp in sorted(batches) for value in batches[stamp]], ALL)


class ExitHandlerTest(WithProgram):
    def test_a_handler_that_is_older_than_the_client(self) -> None:
        self.assert_stores_all(self.start("atexit.register(send); plain()"))

    def test_a_handler_that_connects(self) -> None:
        self.assert_stores_all(self.start("atexit.register(send)"))

    def test_a_thread_that_outlives_the_main_one(self) -> None:
        late = "lambda: threading.main_thread().join() or send()"
        self.assert_stores_all(self.start(f"threading.Thread(target={late}).start()"))

    def test_the_failed_send_of_a_handler_is_reported(self) -> None:
        self.node.appends.append(refuse("RESTORING"))
        self.assertIn("RESTORING", self.errors("atexit.register(send); plain()"))

    def test_callbacks_send_during_the_flush(self) -> None:
        self.assert_stores_all(self.start("chain(plain(), plain(), 20)"))

    def test_callbacks_send_through_a_client_that_has_flushed(self) -> None:
        self.assert_stores_all(self.start("chain(plain(), plain.__wrapped__(), 20)"))

    def test_the_failed_send_of_a_callback_is_logged(self) -> None:
        self.node.appends += [lambda _: None, refuse("RESTORING")]
        self.assertIn("a send has failed: RESTORING", self.errors("chain(plain(), plain(), 2)"))

    def test_endless_callbacks_do_not_hang_the_exit(self) -> None:
        code = "plain()._client.timeout = 0.2; chain(plain(), plain(), 10**9)"
        self.assertIn("sends of callbacks may be lost", self.errors(code))

    def test_a_callback_cannot_send_after_the_last_flush(self) -> None:
        self.assertIn("no flush would follow", self.errors("""
            @atexit.register
            def late():
                plain()._thread.run(send_async(plain()))
            plain()
        """))


class AsyncioTest(WithProgram):
    def test_main_returns_before_anything_has_left(self) -> None:
        self.assert_stores_all(self.start("""
            async def main():
                await send_async()
                gc.collect()
            asyncio.run(main())
        """))

    def test_main_exits_while_a_batch_is_on_its_way(self) -> None:
        self.node.appends += [lambda _: None, hold := Hold()]
        process = self.start("""
            async def main():
                await send_async()
                await asyncio.to_thread(sys.stdin.readline)
                sys.exit()
            asyncio.run(main())
        """)
        self.assertTrue(hold.reached.wait(WAIT))
        self.assert_stores_all(process)

    def test_a_task_sends_while_the_loop_ends_it(self) -> None:
        self.assert_stores_all(self.start("""
            async def background(producer):
                try:
                    await asyncio.Event().wait()
                finally:
                    await asyncio.sleep(0.2)
                    await send_async(producer)

            async def main():
                global task
                await connect()
                task = asyncio.create_task(background((await connect()).producer()))
                await asyncio.sleep(0)
            asyncio.run(main())
        """))

    def test_sends_after_the_program_has_cancelled_all_tasks(self) -> None:
        self.assert_stores_all(self.start("""
            async def main():
                producer = (await connect()).producer()
                await producer.init("t", 0)
                await cancel_all()
                await send_async(producer.scope())
            asyncio.run(main())
        """))

    def test_a_task_sends_while_the_program_cancels_all_tasks(self) -> None:
        self.assert_stores_all(self.start("""
            async def background(producer):
                try:
                    await asyncio.Event().wait()
                finally:
                    for _ in range(3):
                        await asyncio.sleep(0)
                    await send_async(producer)

            async def main():
                task = asyncio.create_task(background((await connect()).producer()))
                await asyncio.sleep(0)
                await cancel_all()
            asyncio.run(main())
        """))

    def test_a_shard_sends_after_the_program_has_cancelled_all_tasks(self) -> None:
        process = self.start("""
            from quorum_client import NewRecord

            async def main():
                global task
                client, sent = await connect(), asyncio.Event()
                await cancel_all()

                async def work(shard):
                    for number in range(20):
                        await shard.send(NewRecord(str(number)))
                    sent.set()
                    await shard.wait()

                task = asyncio.create_task(client.lead("t", work, table=False))
                await sent.wait()
            asyncio.new_event_loop().run_until_complete(main())
        """)
        talk = self.node.leads.get(timeout=WAIT)
        joined(talk)
        alive(talk)
        grant(talk, 0, 1)
        self.assert_stores_all(process)

    def test_a_member_flushes_and_releases_and_sees_its_stream_end(self) -> None:
        for factory in ("None", "asyncio.eager_task_factory"):
            self.setUp()
            process = self.start(f"""
                from quorum_client import NewRecord, aio

                async def main():
                    global task
                    loop, sent = asyncio.get_running_loop(), asyncio.Event()
                    loop.set_task_factory({factory})
                    client = await aio.connect(sys.argv[1], timeout={10 * WAIT})

                    async def work(shard):
                        for number in range(20):
                            await shard.send(NewRecord(str(number)))
                        sent.set()
                        await shard.wait()

                    task = asyncio.create_task(client.lead("t", work, table=False))
                    await sent.wait()
                    assert loop.get_task_factory() is {factory}
                asyncio.run(main())
            """)
            talk = self.node.leads.get(timeout=WAIT)
            joined(talk)
            alive(talk)
            grant(talk, 0, 1)
            self.assertTrue(talk.hear().HasField("join") and talk.hear().HasField("leave"))
            talk.say(revoke=held((0, 1)))
            self.assertEqual(pairs(talk.hear().release.partitions), [(0, 1)])
            talk.end()
            self.assert_stores_all(process)

    def test_an_open_append_stream_reports_its_status_after_the_end(self) -> None:
        self.node.appends += [lambda _: None, lambda _: None, refuse("RESTORING")]
        process = self.start("""
            async def background(producer):
                try:
                    await asyncio.Event().wait()
                finally:
                    await producer.send("t", "late", partition=0)

            async def main():
                global task
                producer = (await connect()).producer()
                task = asyncio.create_task(background(producer))
                for value in ("alone", "on the stream"):
                    await (await producer.send("t", value, partition=0))
            asyncio.run(main())
        """)
        self.assertIn("a send has failed: RESTORING", process.communicate(timeout=WAIT)[1])

    def test_the_end_cancels_a_get_of_many_keys(self) -> None:
        # The client repeats a Get that stays unanswered.
        self.node.gets += [hold := Hold(), *(Hold() for _ in range(WAIT))]
        process = self.start("""
            async def main():
                global task
                task = asyncio.create_task((await connect()).kv("t").get_many(["k"]))
                await asyncio.to_thread(sys.stdin.readline)
            asyncio.run(main())
        """)
        self.assertTrue(hold.reached.wait(WAIT))
        self.assertEqual((process.communicate(timeout=WAIT / 2)[1], process.returncode), ("", 0))

    def test_a_loop_that_is_only_stopped(self) -> None:
        code = "asyncio.new_event_loop().run_until_complete(send_async())"
        self.assert_stores_all(self.start(code))

    def test_a_loop_in_a_daemon_thread(self) -> None:
        self.assert_stores_all(self.start("""
            loop = asyncio.new_event_loop()
            threading.Thread(target=loop.run_forever, daemon=True).start()
            asyncio.run_coroutine_threadsafe(send_async(), loop).result()
        """))

    def test_a_failed_send_is_logged(self) -> None:
        self.node.appends.append(refuse("RESTORING"))
        self.assertIn("a send has failed: RESTORING", self.errors("asyncio.run(send_async())"))

    def test_sends_that_the_program_drops_are_logged(self) -> None:
        self.node.appends += [Hold() for _ in range(9)]
        self.assertIn("sends are lost", self.errors("""
            loop = asyncio.new_event_loop()
            loop.run_until_complete(send_async())
            loop.close()
        """))
        self.assertIn("a send has failed", self.errors("""
            async def main():
                await send_async()
                await asyncio.sleep(0.1)
                await cancel_all()
            asyncio.run(main())
        """))

    def test_open_readers_members_and_locks_do_not_hang_the_end(self) -> None:
        self.assertEqual(self.errors("""
            async def main():
                client, forever = await connect(), lambda _: asyncio.Event().wait()
                works = [client.table("t", 0), anext(client.tail("t", 0)), client.tail_many("t"),
                         anext(client.kv("t").watch()), anext(client.watch_owners("t")),
                         client.lead("t", forever), client.kv("t").lock("k", forever, ttl=3600)]
                global tasks
                tasks = [asyncio.ensure_future(work) for work in works]
                await asyncio.sleep(0.5)
            asyncio.run(main())
        """), "")
        self.assertEqual(self.node.write_requests[-1].txn.deletes[0].binary_key, b"k")


if __name__ == "__main__":
    case_report.main()
