"""The ACL entries and quotas in a backup, and `restore --grants`.

usage: access_backup_test.py QUORUMD QUORUMCTL
"""

import subprocess
from pathlib import Path

import case_report
from quorumctl_case import QUORUMCTL
from secured_case import SecuredCase

ENTRIES = ("access grant cn:shop write orders", "access grant token:ci observe",
           "quota set cn:shop --calls-max=5", "quota set --topic=orders --partitions-max=9")


class AccessBackupTest(SecuredCase):
    def setUp(self) -> None:
        self.make().start()
        self.saved = Path(self.cluster.folder, "saved")
        self.cluster.create_topic("orders", replicas=1)
        self.ctl("append orders:0 one")
        self.ctl("token create ci")
        for entry in (*ENTRIES, "access grant cn:former admin"):
            self.ctl(entry)

    def back_up_and_begin_again(self) -> None:
        self.assertIn("saved the ACL entries", self.ctl(f"backup --all --to={self.saved}").stdout)
        self.make().start()

    def as_manager(self) -> str:
        self.ctl("access grant jwt:manager manage *")
        return self.bearing(self.cluster.issuer.token("manager"))

    def test_only_a_restore_with_grants_adds_entries_and_it_names_each(self) -> None:
        self.back_up_and_begin_again()
        self.ctl("access grant cn:new read orders")
        self.ctl("quota set --topic=orders --partitions-max=3")
        before = self.json("access list")
        said = self.ctl(f"restore --from={self.saved}").stderr
        self.assertIn(f"missing: {ENTRIES[0]}", said)
        self.assertEqual(self.json("access list"), before)

        done = self.ctl(f"restore --from={self.saved} --grants")
        self.assertEqual([line[6:] for line in done.stdout.splitlines() if line[:6] == "done: "],
                         list(ENTRIES[:3]))
        self.assertRegex(done.stderr, r"(?s)access grant .*cn:former admin.*token create .*ci")
        after = self.json("access list")
        old, new = ({grant["principal"] for grant in lists["grants"]} for lists in (before, after))
        self.assertEqual(new, old | {"cn:shop", "token:ci"})
        self.assertEqual((after["topicQuotas"], after["quotas"][0]["callsMax"]),
                         (before["topicQuotas"], 5))
        self.assertNotIn("done: ", self.ctl(f"restore --from={self.saved} --grants").stdout)
        self.assertNotIn("missing", self.ctl(f"restore --from={self.saved}").stderr)

    def test_a_series_and_a_stream_carry_the_current_entries(self) -> None:
        for _ in range(2):
            self.ctl(f"backup --all --into={self.saved} --keep=1")
            self.ctl("access revoke cn:shop write orders")
        (newest,) = self.saved.iterdir()
        self.assertEqual((newest / "access.json").read_text(),
                         self.ctl("access list -o json").stdout)
        self.assertEqual((newest / "access.json").stat().st_mode & 0o077, 0)
        self.assertEqual(self.json(f"verify {self.saved}")["topic"], "orders")
        tar = self.saved / "stream.tar"
        tar.write_bytes(subprocess.check_output([QUORUMCTL, "backup", "--all", "--to=-"],
                                                env=self.environment, stderr=subprocess.DEVNULL))
        self.make().start()
        self.assertIn(ENTRIES[1], self.ctl(f"restore --from={tar} --grants").stdout)

    def test_a_backup_without_entries_says_so_and_restores(self) -> None:
        said = self.ctl(f"backup --all --to={self.saved} {self.as_manager()}").stdout
        self.assertIn("only the role admin", said)
        self.assertFalse((self.saved / "access.json").exists())
        self.make().start()
        self.assertIn("holds no ACL entries",
                      self.ctl(f"restore --from={self.saved} --grants").stderr)
        self.assertEqual(self.ctl("read orders:0 -o raw").stdout, "one\n")

    def test_entries_that_cannot_be_restored_stop_the_restore_before_any_topic(self) -> None:
        self.back_up_and_begin_again()
        restore = f"restore --from={self.saved}"
        self.refuses(f"{restore} orders --grants", 2, "name none")
        self.refuses(f"{restore} --grants {self.as_manager()}", 7, "admin")
        file = self.saved / "access.json"
        file.write_text(file.read_text().replace("cn:shop", "cn:shoq"))
        for line in (f"verify {self.saved}", f"{restore} --grants"):
            self.refuses(line, 1, "access.json is damaged")
        self.ctl("topic describe orders", 3)
        self.assertIn("access.json is damaged", self.ctl(restore).stderr)


if __name__ == "__main__":
    case_report.main()
