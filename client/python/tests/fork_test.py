"""Tests programs that fork. Each runs in a process of its own, with a scripted node."""

import os
import subprocess
import sys
import textwrap
import unittest

import case_report
from scripted_node import ScriptedNode
from support import WAIT

HEAD = f"""
import asyncio, collections, os, signal, sys, threading, time
import grpc
import quorum_client as quorum

node = sys.argv[1]

def start(work):
    if pid := os.fork():
        return pid
    signal.alarm({WAIT})
    try:
        work()
    except RuntimeError as error:
        os._exit(3 if "fork()" in str(error) else 1)
    os._exit(0)

def end(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

def plain():
    with quorum.connect(node, timeout={WAIT}) as client:
        client.producer().append("t", "v", key="k")
        client.table("t", 0)
        client.kv("t").lock("k", lambda lock: client.kv("t").watch().poll(0.05), ttl=3600)
    return client

def with_asyncio():
    async def main():
        async with quorum.aio.connect(node, timeout={WAIT}) as client:
            await client.producer().append("t", "v", key="k")
        return client
    return asyncio.run(main())

def other_grpc():
    with grpc.insecure_channel(node) as channel:
        channel.unary_unary("/quorum.v1.AdminService/DescribeCluster")(b"", wait_for_ready=True)
"""


class ForkTest(unittest.TestCase):
    def output(self, code: str, **settings: str) -> str:
        node = ScriptedNode()
        self.addCleanup(node.close)
        node.tails += [[{"progress": {"next_offset": 0, "topic_id": 7}}]] * 9
        done = subprocess.run(
            [sys.executable, "-B", "-c", HEAD + textwrap.dedent(code), node.address],
            env=os.environ | settings, capture_output=True, text=True, timeout=5 * WAIT,
            check=False)
        sys.stderr.write(done.stderr[-3000:])
        self.assertEqual(done.returncode, 0)
        return done.stdout.strip()

    def test_an_open_client_crashes_no_worker_and_keeps_working(self) -> None:
        code = f"""
            client = quorum.connect(node, timeout={WAIT})
            producer, tail, workers = client.producer(), client.tail("t", 0), []
            tail.poll(0)
            for _ in range(60):
                workers.append(start(lambda: time.sleep(0.5)))
                producer.append("t", "v", key="k")
            print(dict(collections.Counter(map(end, workers))))
        """
        self.assertEqual(self.output(code), "{0: 60}")

    def test_the_child_of_an_open_client_gets_an_error_from_both_interfaces(self) -> None:
        code = f"""
            loop = asyncio.new_event_loop()
            client = loop.run_until_complete(quorum.aio.connect(node, timeout={WAIT}).__aenter__())
            inherited = lambda: loop.run_until_complete(client.describe_topic("t"))
            print([end(start(work)) for work in (plain, with_asyncio, inherited)])
            loop.run_until_complete(client.close())
        """
        self.assertEqual(self.output(code), "[3, 3, 3]")

    def test_a_child_can_connect_if_its_parent_has_closed_its_clients(self) -> None:
        code = """
            import gc
            gc.disable()
            for parent in plain, with_asyncio:
                closed = parent()
                print([end(start(work)) for work in (plain, with_asyncio, other_grpc)])
        """
        self.assertEqual(self.output(code), "[0, 0, 0]\n[0, 0, 0]")

    def test_a_child_neither_repeats_its_parents_stamps_nor_releases_its_lock(self) -> None:
        code = f"""
            def work(lock):
                print(end(start(lambda: kv.put("k", "v"))), flush=True)
                if (child := os.fork()) == 0:
                    raise InterruptedError
                print(end(child), lock.held, flush=True)

            with quorum.connect(node, timeout={WAIT}) as client:
                kv = client.kv("t")
                kv.put("k", "v")
                try:
                    kv.lock("lock", work, ttl=3600)
                except InterruptedError:
                    os._exit(0)
        """
        self.assertEqual(self.output(code), "3\n0 True")

    def test_another_grpc_client_works_in_a_child(self) -> None:
        # The parent closes no channel before it forks. Even without this package, grpcio can
        # deadlock in a fork that closely follows a close.
        code = f"""
            with grpc.insecure_channel(node):
                print(end(start(other_grpc)))
                with quorum.connect(node, timeout={WAIT}):
                    print(end(start(other_grpc)))
        """
        self.assertEqual(self.output(code).split(), ["0", "0"])

    def test_the_settings_of_the_process_stay(self) -> None:
        code = """
            threading.stack_size(4 << 20)
            plain()
            print(os.getenv("GRPC_ENABLE_FORK_SUPPORT"), threading.stack_size())
        """
        self.assertEqual(self.output(code), f"None {4 << 20}")
        for value in "01":
            output = self.output(code, GRPC_ENABLE_FORK_SUPPORT=value)
            self.assertEqual(output, f"{value} {4 << 20}")


if __name__ == "__main__":
    case_report.main()
