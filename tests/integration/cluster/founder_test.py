"""Runs `quorumd format --founder` against real nodes and a mock apiserver.

usage: founder_test.py QUORUMD QUORUMCTL
"""

import os
import queue
import shutil
import signal
import threading

import case_report
import operations_document
from local_cluster import wait_until
from mock_apiserver import MockApiserver, make_certificate
from started_programs import AS_PROCESS_ONE, QUORUMCTL, QUORUMD, Program, ProgramsTest, ctl, page

MARK = "demo-founded"
WITNESSES = "--found-with=127.0.0.2:7201,127.0.0.3:7201"
FOREIGN = {"data": {"directory-id": "3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01"}}
EXISTED = "Bring back a volume, or delete the mark to begin empty"
FOUNDS = "this node bootstraps the cluster"
JOINS = "this node joins the cluster"


class FounderTest(ProgramsTest):
    def setUp(self) -> None:
        super().setUp()
        self.api = MockApiserver(f"{self.folder}/account")
        self.addCleanup(self.api.close)

    def words(self, node: int) -> list[str]:
        rule = ["--founder=1@127.0.0.1:7101", f"--founding-mark={MARK}", *self.api.flags()]
        return self.quorumd("format", node) + rule

    def format(self, node: int, *flags: str) -> Program:
        return self.start(self.words(node) + list(flags))

    def expect_end(self, program: Program, text: str) -> None:
        self.assertEqual(program.wait(), 0, program.log())
        self.assertIn(text, program.log())

    def start_witness(self, node: int) -> Program:
        self.expect_end(self.format(node, WITNESSES), "formatted")
        return self.serve(node)

    def expect_unformatted(self) -> None:
        self.assertFalse(os.path.exists(f"{self.data(1)}/db"))

    def marked_directory(self) -> str:
        return f"directory_id={self.api.objects[MARK]['data']['directory-id']}"

    def hold(self, method: str) -> None:
        """Requests with this method take effect, and get no answer."""
        released = threading.Event()
        self.addCleanup(released.set)
        self.api.after = lambda seen: seen == method and released.wait()

    def test_the_apiserver_may_have_a_numeric_ipv6_address(self) -> None:
        try:
            self.api = MockApiserver(f"{self.folder}/six", "::1", host="::1")
        except OSError:
            self.skipTest("this machine has no IPv6")
        self.addCleanup(self.api.close)
        self.expect_end(self.format(1), FOUNDS)
        self.assertIn(MARK, self.api.objects)

    def test_life_of_a_cluster(self) -> None:
        founder = self.format(1, WITNESSES)
        founder.await_log("the peer 127.0.0.2:7201")
        nodes = {2: self.start_witness(2)}
        nodes[2].await_log("not ready: this node was formatted to join a cluster")
        self.assertIn("has found none", page("127.0.0.2:7201", "/readyz")[1])
        self.assertEqual(self.api.objects, {})
        nodes[3] = self.start_witness(3)
        self.expect_end(founder, FOUNDS)
        self.assertIn(self.marked_directory(), founder.log())
        nodes[3].stop()
        nodes[1] = self.serve(1)
        nodes[2].await_log("ready node=")
        early = self.start([QUORUMCTL, "--bootstrap=127.0.0.1:7101", "topic", "create", "orders",
                            "--timeout=2s"])
        self.assertNotEqual(early.wait(), 0)
        self.assertIn("name the number of replicas", early.log())
        nodes[3] = self.serve(3)
        ctl("127.0.0.1:7101", "topic", "create", "orders")
        for node in nodes.values():
            node.await_log("ready node=")
        ctl("127.0.0.1:7101", "append", "orders:0", "first")

        # All volumes are away, and the witnesses have new ones.
        for number, node in nodes.items():
            node.stop(signal.SIGKILL)
            os.rename(self.data(number), f"{self.folder}/away{number}")
        nodes = {number: self.start_witness(number) for number in (2, 3)}
        founder = self.format(1, WITNESSES)
        founder.await_log(EXISTED)
        self.expect_unformatted()

        for number, node in nodes.items():
            node.stop(signal.SIGKILL)
            shutil.rmtree(self.data(number))
            os.rename(f"{self.folder}/away{number}", self.data(number))
            self.serve(number)
        self.expect_end(founder, JOINS)
        self.assertNotIn(self.marked_directory(), founder.log())

    def test_further_node_vetoes_and_the_cluster_gets_its_mark(self) -> None:
        earlier = self.start(self.quorumd("format", 4) + ["--founder=4@127.0.0.4:7101"])
        self.expect_end(earlier, FOUNDS)
        self.serve(4)
        self.expect_end(self.format(1, "--also-ask=127.0.0.5:7201,127.0.0.4:7201"), JOINS)
        self.assertIn(MARK, self.api.objects)

    def test_one_replica_founds_once_and_again_when_the_mark_is_deleted(self) -> None:
        self.expect_end(self.format(1, "--also-ask=127.0.0.5:7201"), FOUNDS)
        self.expect_end(self.format(1), "already formatted")
        first = self.marked_directory()
        shutil.rmtree(self.data(1))
        founder = self.format(1)
        founder.await_log(EXISTED)
        rounds = len(self.api.requests) + 3
        wait_until("more rounds", lambda: len(self.api.requests) >= rounds)
        self.assertEqual(founder.log().count(EXISTED), 1)
        self.api.objects.clear()
        self.expect_end(founder, FOUNDS)
        self.assertNotEqual(self.marked_directory(), first)

    def test_founder_goes_on_after_a_crash_behind_its_mark(self) -> None:
        started: queue.Queue[Program] = queue.Queue()
        self.api.after = lambda method: method == "POST" and started.get().process.kill()
        founder = self.format(1)
        started.put(founder)
        self.assertEqual(founder.wait(), -signal.SIGKILL)
        self.expect_unformatted()
        self.api.after = lambda _: None
        again = self.format(1)
        self.expect_end(again, FOUNDS)
        self.assertIn(self.marked_directory(), again.log())
        self.assertFalse(os.path.exists(f"{self.data(1)}/claim"))

    def test_founder_goes_on_if_the_answer_to_its_mark_is_lost(self) -> None:
        self.hold("POST")
        self.expect_end(self.format(1), FOUNDS)
        self.assertEqual(self.api.requests.count("POST"), 1)

    def test_founder_waits_if_another_is_faster(self) -> None:
        objects = self.api.objects
        self.api.before = lambda method: method == "POST" and objects.setdefault(MARK, FOREIGN)
        self.format(1).await_log(EXISTED)
        self.expect_unformatted()

    def test_founder_waits_for_its_rights_and_reads_a_renewed_token(self) -> None:
        self.api.forbidden = {"POST"}
        founder = self.format(1)
        founder.await_log("403 (configmaps is forbidden). The service account needs a Role")
        self.expect_unformatted()
        self.api.token = "second"
        self.api.write("token", "second")
        self.api.forbidden = set()
        self.expect_end(founder, FOUNDS)

    def test_token_goes_only_to_a_verified_server(self) -> None:
        misnamed = MockApiserver(f"{self.folder}/misnamed", certified_address="127.0.0.9")
        self.addCleanup(misnamed.close)
        make_certificate(f"{self.api.account}/ca", "127.0.0.1")
        for api in (self.api, misnamed):
            founder = self.format(1, *api.flags())
            founder.await_log("TLS has failed")
            founder.stop()
            self.assertEqual(api.requests, [])
        self.expect_unformatted()

    def test_formatted_founder_starts_whatever_the_apiserver_does(self) -> None:
        without_mark = self.quorumd("format", 1) + ["--founder=1@127.0.0.1:7101"]
        self.expect_end(self.start(without_mark), FOUNDS)
        for flag in ("--kube-api=https://127.0.0.1:1", f"--kube-account-dir={self.folder}/none"):
            self.expect_end(self.format(1, WITNESSES, flag), "The node starts anyway")
        self.api.forbidden = {"GET", "POST"}
        self.expect_end(self.format(1, WITNESSES), "The node starts anyway")
        self.api.forbidden = set()
        self.hold("GET")
        self.expect_end(self.format(1, WITNESSES), "The node starts anyway")
        self.api.after = lambda _: None
        upgraded = self.format(1, WITNESSES)
        self.expect_end(upgraded, "already formatted")
        self.assertIn(self.marked_directory(), upgraded.log())
        self.api.objects[MARK] = FOREIGN
        self.expect_end(self.format(1, WITNESSES), "already formatted")

    def test_other_nodes_never_make_the_mark(self) -> None:
        self.expect_end(self.format(2), "formatted:")
        self.expect_end(self.format(2), "already formatted")
        self.assertEqual(self.api.requests, [])

    def test_wrong_directory_is_refused_before_any_wait(self) -> None:
        founder = self.format(1, WITNESSES, f"--data-dir={self.api.account}")
        self.assertEqual(founder.wait(), 2)
        self.assertIn("FATAL reason=NOT_EMPTY", founder.log())

    def test_waits_end_on_sigterm_in_process_one(self) -> None:
        founder = self.start(AS_PROCESS_ONE + self.words(1) + [WITNESSES])
        founder.await_log("neither bootstraps nor joins")
        self.assertEqual(founder.stop(), 3)
        self.assertIn("FATAL reason=INTERRUPTED", founder.log())
        idle = self.start(AS_PROCESS_ONE + [QUORUMD, "idle"])
        idle.await_log("waits for SIGTERM")
        self.assertEqual(idle.stop(), 0)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
