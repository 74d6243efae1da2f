"""`quorumctl access sync`, which applies the chart's value `grants`, against a mock apiserver.

usage: access_sync_test.py QUORUMD QUORUMCTL
"""

import json

import case_report
from mock_apiserver import MockApiserver
from secured_case import SecuredCase


class AccessSyncTest(SecuredCase):
    def setUp(self) -> None:
        self.make().start()
        self.api = MockApiserver(f"{self.cluster.folder}/account")
        self.addCleanup(self.api.close)
        self.line = f"access sync - --config-map=granted {' '.join(self.api.flags())}"

    def sync(self, *topics: str, code: int = 0, options: str = "") -> str:
        grants = [{"principal": "cn:shop", "role": "write", "topic": topic} for topic in topics]
        done = self.ctl(f"{self.line} {options}", code, json.dumps({"grants": grants}))
        return done.stdout + done.stderr

    def granted(self) -> set[str]:
        return {grant["topic"] for grant in self.json("access list")["grants"]
                if grant["principal"] == "cn:shop"}

    def test_entries_that_leave_the_file_are_revoked_and_others_stay(self) -> None:
        self.ctl("access grant cn:shop write by-hand")
        self.ctl("access grant cn:shop write moved")
        self.sync("a", "b", "moved")
        self.assertEqual(self.granted(), {"a", "b", "moved", "by-hand"})
        self.assertIn("done: access revoke cn:shop write a", self.sync("b", "c"))
        self.assertEqual(self.granted(), {"b", "c", "by-hand"})
        self.sync()
        self.assertEqual(self.granted(), {"by-hand"})
        self.ctl("access grant cn:shop write b")
        self.sync()
        self.assertEqual(self.granted(), {"b", "by-hand"})

    def test_an_interrupted_run_forgets_no_entry(self) -> None:
        self.api.forbidden.add("PATCH")
        self.assertIn("configmaps/granted", self.sync("a", code=1))
        self.assertEqual(self.granted(), set())
        self.api.forbidden.clear()
        self.api.after = lambda method: method == "PATCH" and self.api.forbidden.add("PATCH")
        self.sync("a", code=1)
        self.assertEqual(self.granted(), {"a"})
        self.api.after = lambda _: None
        self.api.forbidden.clear()
        self.sync("b")
        self.assertEqual(self.granted(), {"b"})

    def test_bad_input_revokes_nothing(self) -> None:
        self.sync("a")
        self.assertIn("entry 1 of grants", self.sync("a*b", code=1))
        self.refuses(self.line, 1, "only access apply", '{"tokens": [{"name": "ci"}]}')
        self.api.objects["granted"]["data"]["grants.json"] = "{"
        self.assertIn("of the ConfigMap granted", self.sync("b", code=1))
        self.assertEqual(self.granted(), {"a"})

    def test_no_entries_need_no_node_and_old_jobs_are_deleted(self) -> None:
        self.cluster.kill(1)
        self.sync(options="--delete-jobs=a/b=c,d,d!=e")
        self.assertEqual((self.api.job_selectors, self.api.objects), (["a/b=c,d,d!=e"], {}))
        self.sync("a", code=4, options="--timeout=1s")
        self.assertEqual(self.api.objects, {})


if __name__ == "__main__":
    case_report.main()
