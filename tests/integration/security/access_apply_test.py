"""`quorumctl access apply` near the cluster's limit of entries.

usage: access_apply_test.py QUORUMD QUORUMCTL
"""

import json
import select
import tempfile
from collections import Counter
from typing import Any

import case_report
import generated_stubs
from quorumctl_case import QUORUMD, QuorumctlCase
from secure_cluster import SecureCluster

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(SCRATCH.name)

LIMIT = 10_000
REFUSED = 5


def tenants(count: int, topic: str, name: str = "t") -> list[dict[str, str]]:
    return [{"principal": f"cn:{name}{number}", "role": role, "topic": topic}
            for role in ("read", "write") for number in range(count)]


def entries(grants: list[dict[str, str]]) -> set[tuple[str, str, str]]:
    return {(grant["principal"], grant["role"].lower().removeprefix("access_role_"),
             grant.get("topic", "")) for grant in grants}


class AccessApplyTest(QuorumctlCase):
    cluster: SecureCluster
    administrators: list[dict[str, str]]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, str(cls.folder), 1))
        cls.cluster.start()
        cls.environment |= {"QUORUM_BOOTSTRAP": cls.cluster.addresses[1],
                            "QUORUM_TLS_DIR": cls.cluster.admin_dir}
        cls.administrators = cls.json("access list")["grants"]

    def setUp(self) -> None:
        self.apply([])

    def apply(self, grants: list[dict[str, str]], options: str = "--prune", code: int = 0,
              **lists: Any) -> str:
        """Returns the messages. It also checks that all or nothing has changed."""
        wanted = {"grants": self.administrators + grants, **lists}
        before = self.json("access list")
        said = self.ctl(f"access apply - {options}", code, json.dumps(wanted)).stderr
        after = self.json("access list")
        if code == REFUSED or "--dry-run" in options:
            self.assertTrue(after == before)
        else:
            self.assertTrue(entries(after["grants"]) == entries(wanted["grants"]))
            self.assertEqual(len(after.get("quotas", [])), len(lists.get("quotas", [])))
        return said

    def test_tenants_move_although_both_states_together_exceed_the_limit(self) -> None:
        self.apply(tenants(3000, "old"))
        self.apply(tenants(3000, "new"), "--prune --dry-run")
        moving = self.spawn("access apply - --prune -o json")
        assert moving.stdin and moving.stdout
        with moving.stdin:
            json.dump({"grants": self.administrators + tenants(3000, "new")}, moving.stdin)
        # The output comes after the last call.
        while not select.select([moving.stdout], [], [], 0)[0]:
            held = Counter(grant["principal"] for grant in self.json("access list")["grants"])
            self.assertEqual({held[f"cn:t{number}"] for number in range(3000)}, {2})
        self.assertEqual((len(moving.stdout.readlines()), moving.wait()), (12_000, 0))

    def test_a_full_cluster_takes_other_principals_and_administrators(self) -> None:
        room = LIMIT - len(self.administrators) - 1
        for name in ("a", "b"):
            own = [{"principal": f"cn:{name}", "role": "read", "topic": f"t{number}"}
                   for number in range(room - 7000)]
            deputy = {"principal": f"cn:deputy-{name}", "role": "admin"}
            quotas = [{"principal": f"cn:{name}{number}", "callsMax": 9} for number in range(1500)]
            self.apply([*tenants(3500, "t", name), *own, deputy], quotas=quotas)

    def test_a_full_cluster_takes_other_quotas(self) -> None:
        for name in ("a", "b"):
            self.apply([], quotas=[{"principal": f"cn:{name}{number}", "callsMax": 9}
                                   for number in range(LIMIT)])

    def test_a_state_above_the_limit_changes_nothing(self) -> None:
        self.apply(tenants(3000, "old"))
        for options in ("", "--dry-run"):
            self.assertIn("at most 10000", self.apply(tenants(3000, "new"), options, REFUSED))
        self.apply(tenants(5000, "new"), code=REFUSED)

    def test_a_token_that_the_cluster_lacks_fails_the_command(self) -> None:
        said = self.apply(tenants(1, "t"), code=1, tokens=[{"name": "lost"}])
        self.assertIn("quorumctl token create lost", said)


if __name__ == "__main__":
    case_report.main()
