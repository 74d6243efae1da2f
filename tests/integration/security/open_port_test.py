"""What a stranger can do through the HTTP port of a secured node.

usage: open_port_test.py QUORUMD QUORUMCTL
"""

import contextlib
import http.client
import socket

import case_report
from gate_support import call, must
from local_cluster import WAIT_SECONDS, wait_until
from secured_case import SecuredCase


class OpenPortTest(SecuredCase):
    def get(self, node: int, path: str) -> int:
        link = http.client.HTTPConnection(self.cluster.http_addresses[node], timeout=WAIT_SECONDS)
        with contextlib.closing(link):
            link.request("GET", path)
            return link.getresponse().status

    def connect(self, node: int, source: str) -> socket.socket:
        host, port = self.cluster.http_addresses[node].split(":")
        return self.enterContext(socket.create_connection((host, int(port)), WAIT_SECONDS,
                                                          (source, 0)))

    def prepare_stop(self, node: int) -> str:
        return f"node prepare-stop {node} --http={self.cluster.http_addresses[node]}"

    def says_yes(self, node: int, name: str) -> bool:
        with self.cluster.channel(node) as channel:
            return bool(must(channel, "Check", service=name).status == 1)

    def test_an_open_notice_allows_no_stop(self) -> None:
        self.make(3).start()
        self.cluster.create_topic("t")
        self.cluster.kill(3)
        wait_until("the controller misses node 3", lambda: '"live":false' in self.ctl(
            "cluster describe -o json", None).stdout, pause=0.5)
        for stage in ("wanted", "begun"):
            self.assertEqual(self.get(2, f"/stop-notice/{stage}"), 200)
            self.assertFalse(self.says_yes(2, f"no-stop-{stage}"))
            self.refuses(f"{self.prepare_stop(1)} --timeout=6s", 1, "would lose the majority")
        # With the role, the same notices show that the whole cluster is shut down.
        hooks = [self.spawn(self.prepare_stop(node)) for node in (1, 2)]
        for hook in hooks:
            self.assertIn("all nodes are stopping", hook.communicate(timeout=WAIT_SECONDS)[0])

    def test_an_open_notice_withdraws_none(self) -> None:
        self.make().start()
        channel = self.enterContext(self.cluster.channel(1))
        for wrong in ({"node_id": 2, "stage": "STAGE_BEGUN"}, {"node_id": 1}):
            self.assertEqual(call(channel, "SetStopNotice", **wrong).reason, "INVALID_REQUEST")
        self.assertTrue(self.says_yes(1, "no-stop-wanted"))
        must(channel, "SetStopNotice", node_id=1, stage="STAGE_BEGUN")
        for stage in ("none", "wanted"):
            self.assertEqual(self.get(1, f"/stop-notice/{stage}"), 200)
            self.assertFalse(self.says_yes(1, "no-stop-begun"))

    def test_an_observer_still_prepares_a_stop(self) -> None:
        self.make().start()
        self.ctl("access grant jwt:watcher observe")
        flag = self.bearing(self.cluster.issuer.token("watcher"))
        self.refuses(f"{self.prepare_stop(1)} {flag}", 0, "without the operate role")
        self.assertFalse(self.says_yes(1, "no-stop-begun"))
        self.assertTrue(self.says_yes(1, "no-stop-authorized"))

    def test_a_silent_http_port_allows_no_stop(self) -> None:
        self.make(3).start()
        self.cluster.create_topic("t")
        self.cluster.kill(3)
        flooded = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.refuses(f"node prepare-stop 1 --http=127.0.0.1:{flooded.getsockname()[1]} "
                     "--timeout=20s", 1, "would lose the majority")

    def test_one_host_cannot_take_all_connections(self) -> None:
        self.make().start()
        links = [self.connect(1, "127.0.0.2") for _ in range(1000)]
        probe = self.connect(1, "127.0.0.1")
        probe.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
        probe.settimeout(0.5)

        def answer() -> bytes:
            for link in links:
                with contextlib.suppress(OSError):
                    link.send(b"G")
            with contextlib.suppress(TimeoutError):
                return probe.recv(100)
            return b""

        self.assertIn(b" 200 ", wait_until("the probe has an answer", answer))


if __name__ == "__main__":
    case_report.main()
