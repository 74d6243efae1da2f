"""Fencing tokens never fall and leases never overlap, even across `restore --replace`.

usage: restored_lead_test.py QUORUMD QUORUMCTL
"""

import time

import case_report
import generated_stubs
from local_cluster import LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase
from tcp_proxy import Proxy

JOB = """
echo $QUORUM_LEAD_PARTITION $QUORUM_LEAD_EPOCH $QUORUM_LEAD_TOKEN >>$1
exec sleep 600
"""


class RestoredLeadTest(QuorumctlCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder), 1))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]
        (cls.folder / "job").write_text(JOB)

    def own(self, topic, partitions, options=""):
        """Starts a member, and returns it with its fencing tokens, in the order of partitions."""
        notes = self.folder / "tokens"
        notes.write_text("")
        member = self.spawn(f"lead {topic} {options} -- sh job {notes}")
        wait_until("the member owns all", lambda: notes.read_text().count("\n") >= partitions)
        rows = sorted(tuple(map(int, line.split())) for line in notes.read_text().splitlines())
        return member, [row[1:] for row in rows]

    def tokens(self, topic, partitions):
        member, tokens = self.own(topic, partitions)
        member.terminate()
        member.wait()
        return tokens

    def test_tokens_rise_in_partitions_that_are_added_again(self):
        self.ctl("topic create grown")
        self.ctl("backup grown --to=grown")
        self.ctl("topic alter grown --partitions=2")
        before = self.tokens("grown", 2)
        # The second round restores a topic whose added partition has an inherited epoch.
        for _ in range(2):
            self.ctl("restore grown --from=grown --replace")
            self.ctl("topic alter grown --partitions=2")
            after = self.tokens("grown", 2)
            for old, new in zip(before, after, strict=True):
                self.assertGreater(new, old)
            before = after

    def test_a_new_owner_waits_for_a_lease_of_the_old_topic(self):
        timeout = 8
        self.ctl(f"topic create leased --config=lead.timeout.ms={timeout}000 "
                 f"--config=lead.grace.ms={timeout}000")
        self.ctl("backup leased --to=leased")
        self.ctl("topic alter leased --partitions=2")
        proxy = Proxy(lambda _: self.cluster.addresses[1])
        self.own("leased", 2, f"--direct --bootstrap={proxy.address}")
        lease_end = time.monotonic() + 0.9 * timeout
        proxy.choose = lambda _: None
        proxy.mute()
        self.ctl("restore leased --from=leased --replace")
        self.ctl("topic alter leased --partitions=2")
        # This returns at the first grant, of the restored or of the added partition.
        self.own("leased", 1)
        self.assertGreater(time.monotonic(), lease_end)


if __name__ == "__main__":
    case_report.main()
