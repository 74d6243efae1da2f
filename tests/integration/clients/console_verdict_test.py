"""The console and `doctor` give one verdict on tenants, groups, TLS, ACLs and a full disk.

usage: console_verdict_test.py QUORUMD QUORUMCTL

The cases share one secured cluster and one page, and run in the order of their numbers.
"""

import base64
import json
import shlex
import time
from pathlib import Path
from typing import Any

import case_report
from browser import Browser
from console_case import MARKUP, ConsoleCase, get
from gate_support import alter_access, grant
from local_cluster import wait_until
from quorumctl_case import QUORUMD
from secure_cluster import Authority, SecureCluster, replace_file
from tls_support import copy_files

# A tenant chooses its name, and this one is hard to show and to quote.
ODD_TENANT = f"it's -- {MARKUP}"


def gist(answer: Any) -> tuple[str, list[Any]]:
    """The verdict, and the findings without the numbers that change from call to call."""
    return answer["verdict"], sorted(
        (one["severity"], one["check"], one["nodeIds"], one["partitions"][:5], one["command"])
        for one in answer["findings"])


class ConsoleVerdictTest(ConsoleCase):
    cluster: SecureCluster
    url: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(
            SecureCluster(QUORUMD, str(cls.folder), flags=["--shards=1"]))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = ",".join(cls.cluster.addresses.values())
        cls.environment["QUORUM_TLS_DIR"] = cls.cluster.admin_dir
        cls.url = cls.start_console(f"--tls-dir={cls.cluster.admin_dir}")[1]
        cls.page = cls.enterClassContext(Browser(cls.folder / "browser"))
        cls.page.open(cls.url)

    def await_agreement(self, check: str, severity: str) -> None:
        """Waits until both have the same verdict and findings, and such a one among them."""
        def agree() -> bool:
            told = gist(json.loads(self.ctl("doctor -o json", None).stdout))
            shown = gist(json.loads(get(self.url + "state")[2])["value"])
            return shown == told and (severity, check) in [one[:2] for one in told[1]]

        wait_until(f"the console and doctor agree on a {severity} about {check}", agree, pause=1)
        self.assertNotIn("healthy", self.page.text("#problems .verdict"))

    def test_1_tenants_their_keys_and_their_limit(self) -> None:
        self.insist("topic create shared --keys --by-prefix")
        self.addCleanup(self.insist, "topic delete shared")
        keys = [f"{tenant}/{number:03}" for tenant, count in
                (("megacorp", 300), (ODD_TENANT, 3), ("acme", 1)) for number in range(count)]
        self.ctl("import shared", stdin="".join(
            json.dumps({"keyText": key, "valueText": "v"}) + "\n" for key in keys))
        self.see("#tenants tbody", r"^megacorp/ shared 300 [\d.]+ KiB – it's .* acme/ shared 1 ")
        self.click("#tenants button")
        self.see("#tenants ol", "^megacorp/000 v .* megacorp/019 v$")
        self.click(f"[data-tenant='shared {base64.b64encode(ODD_TENANT.encode()).decode()}']")
        self.see("#tenants ol", "^it's")
        copied = self.page.run("document.querySelector('#tenants [data-copy]').dataset.copy")
        self.assertEqual(shlex.split(copied), [
            "quorumctl", "list", "shared", f"--prefix={ODD_TENANT}/",
            f"--tls-dir={self.cluster.admin_dir}"])

        self.insist("topic alter shared --config=tenant.bytes=16KiB")
        self.see_problem("room", r"tenant megacorp/ of topic shared uses \d{3}% .* are refused")
        self.refuses("put shared megacorp/new v", 5, "tenant.bytes")
        self.see("#key-usage .marked.bad", r"^\d{3}% of tenant.bytes")
        self.see("#tenants .marked.bad", r"^\d{3}% of 16 KiB$")
        self.await_agreement("room", "warning")
        self.photograph("_verdict")
        self.assert_nothing_overflows("#tenants")
        self.page.run("document.querySelector('#tenants').scrollIntoView({ block: 'center' })")
        self.photograph("_tenants")

    def test_2_a_compacted_partition_leads_to_its_keys(self) -> None:
        self.insist("topic create folded --keys --config=max.compaction.lag.ms=1s")
        self.addCleanup(self.insist, "topic delete folded")
        self.insist("put folded color blue")
        self.choose("folded:0")
        command = self.see("#records", r"compacted into the snapshot.* quorumctl (list \S+) ")[1]
        self.assertIn("blue", self.ctl(command).stdout)
        self.assert_nothing_overflows("#records")
        self.photograph("_wide")

    def test_3_stuck_partitions_among_busy_ones(self) -> None:
        self.insist("topic create jobs --partitions=3")
        for group in ("runner", "nightly"):
            self.insist(f"consume jobs --group={group} --create --until-end -- true")
        bad = [self.json(f"append jobs:{index} poison")["baseOffset"] for index in (0, 2)]
        for number in range(30):
            self.ctl(f"append jobs:2 later-{number}")
        # The handler of partition 1 takes a second for each record, so its backlog becomes as old.
        self.ctl("append jobs:1", stdin="fine\n" * 1000)
        (self.folder / "handle").write_text("grep -q poison && exit 1; sleep 1")
        member = self.spawn("consume jobs --group=runner --member=worker --batch=1 -- sh handle")
        self.addCleanup(member.kill)
        self.see_problem("groups", "runner is stuck: for .* no progress in jobs:0, jobs:2 Read")
        self.see("#problems .info", "nightly has no member for .* in jobs:0, jobs:1, jobs:2")
        self.see("#groups tbody", rf"runner jobs stuck 0, 2 behind 1 [\d,]+ "
                 rf"jobs:0 at {bad[0]}, .* old jobs:2 at {bad[1]}, .* old worker 0–2")
        self.await_agreement("groups", "warning")
        self.page.run("scrollTo(0, 0)")
        self.photograph("_verdict")
        self.assert_nothing_overflows("#groups")
        with self.narrow_window(400):
            self.click(f'#groups a[href="#jobs:2@{bad[1]}"]')
            self.see("#records",
                     rf"^Records from offset {bad[1]} Show the newest {bad[1]} \S+ poison")
            self.assertTrue(self.is_in_view("#records li"))
        self.page.run("document.querySelector('#groups').scrollIntoView({ block: 'center' })")
        self.photograph("_records")
        self.click("#records a")
        self.see("#records", r"^Newest records \d+ \S+ later-29 ")

    def test_4_a_caller_who_may_read_no_group_and_then_nothing(self) -> None:
        alter_access(self.cluster, put_grants=[grant("cn:viewer", "observe")])
        viewer = f"--tls-dir={self.cluster.authority.issue('viewer')}"
        console, url = self.start_console(viewer)
        self.addCleanup(console.kill)
        self.addCleanup(self.page.open, self.url)
        self.page.open(url)
        note = "groups were not checked in 2 topics that you may not read"
        self.see("#problems", note)
        self.assertNotIn("All checks pass", self.page.text("#problems"))
        self.assertIn(note, self.ctl(f"doctor {viewer}", None).stdout)
        self.assertTrue(json.loads(get(url + "keys?topic=runner&tenant=YQ==")[2])["denied"])
        self.photograph("_observer")
        alter_access(self.cluster, put_grants=[grant("cn:viewer", "read", group)
                                               for group in ("runner", "nightly")])
        self.assertIn("not checked in 1 topic that", self.ctl(f"doctor {viewer}", None).stdout)
        for group in ("runner", "nightly"):
            self.ctl(f"access revoke cn:viewer read {group}")

        self.ctl("access revoke cn:viewer observe")
        self.see("#banner", "^The cluster denies you. .* observe role.* ACCESS_DENIED")
        self.see("#problems", "^unknown")
        self.refuses(f"doctor {viewer}", 7, "observe")
        # Each denial is a line in the audit log. The page would poll after at most 3 s.
        polls = self.count_requests("state")
        time.sleep(4)
        self.assertEqual(self.count_requests("state"), polls)
        self.assert_nothing_overflows("#banner")
        self.photograph("_denied")

    def test_5_a_full_disk(self) -> None:
        # The disk is full because the node demands more free bytes than any disk has.
        self.addCleanup(self.cluster.restart, 3)
        self.cluster.restart(3, f"--disk-free-min-bytes={1 << 49}")
        self.see_problem("room", "node 3: its disk is full")
        self.see("[data-node='3'] .disk.bad", "^Disk full")
        self.await_agreement("room", "critical")
        self.assertRegex(self.page.run("document.title"), r"^\(\d+\) test · Quorum$")
        self.assert_nothing_overflows("#problems")
        self.photograph("_wide")

    def test_6_a_node_whose_certificate_the_console_does_not_trust(self) -> None:
        other = Authority(str(self.folder / "other"))
        issued = other.issue_node(3)
        both = self.cluster.trusted + Path(issued, "ca.crt").read_bytes()
        self.cluster.terminate(3)
        copy_files(issued, self.cluster.tls_dirs[3])
        for directory in self.cluster.tls_dirs.values():
            replace_file(f"{directory}/ca.crt", both)
        self.cluster.start_node(3)
        self.see("[data-node='3']", "is from an unknown CA")
        self.assertIn("is from an unknown CA", self.ctl("doctor", None).stdout)
        self.await_agreement("nodes", "warning")
        self.assert_nothing_overflows("#problems")
        self.photograph("_wide")

    def test_7_a_group_loses_its_colour_with_the_majority(self) -> None:
        self.insist("topic create quiet")
        self.insist("consume quiet --group=calm --create --until-end -- true")
        self.see("#groups tbody", "calm quiet current")
        self.cluster.kill(3)
        self.cluster.kill(2)
        # The groups are measured only every ten seconds, and must not wait for that.
        both = wait_until("no partition has a leader", lambda: self.page.run(r"""
            /^\d+ no leader\s+\d+ topics$/.test(document.querySelector('#legend').innerText
              .replace(/\s+/g, ' ')) && document.querySelector('#groups').innerText"""), pause=0.1)
        self.assertNotIn("current", both)
        self.page.run("document.querySelector('#groups').scrollIntoView({ block: 'center' })")

    def test_8_frozen_nodes_get_a_remedy(self) -> None:
        with self.cluster.frozen(1):
            self.see("#banner", r"^The cluster does not answer\. Check that the nodes run.* "
                     r"quorumctl doctor --tls-dir=")
            self.assertEqual(self.page.run("document.title"), "(stale) test · Quorum")
            self.assertEqual(self.page.texts("main .badge.good"), [])
            self.page.run("scrollTo(0, 0)")
            self.assert_nothing_overflows("#banner")
            self.photograph("_wide")


if __name__ == "__main__":
    case_report.main()
