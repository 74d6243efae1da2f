"""The checks of upgrade_test.py for the settings of format level 7, if the old programs have
level 6."""

import dataclasses
import json
import unittest

from mixed_cluster import NODES, MixedCluster, Programs, address, json_lines

BY_PREFIX = "--config=key.partitioner=prefix"
PROTECTED = "--config=deletion.protection=true"
# With 8 partitions, the hash of the whole key puts acme/db1 elsewhere than acme.
ROWS = {"acme": "0", "acme/db1": "1", "acme/db1/status": "2", "acme/db2": "3", "beta/db1": "4"}
BACKUP = "source/backup"


def _create(programs: Programs) -> None:
    """A history needs level 6, which must not hide the level of the other settings."""
    for topic, options in (("tenants", f"--partitions=8 {BY_PREFIX}"), ("single", BY_PREFIX),
                           ("guarded", PROTECTED)):
        programs.insist(f"quorumctl topic create {topic} --keys --config=history.ms=1d {options}")
        for key, value in ROWS.items():
            programs.insist(f"quorumctl put {topic} {key} {value}")


class LevelSeven:
    def __init__(self, case: unittest.TestCase, old: Programs, new: Programs) -> None:
        """Makes a backup in a cluster of its own, so no other may run yet."""
        self._case, self._old, self._new = case, old, new
        source = dataclasses.replace(new, folder=new.folder / "source", variables={})
        source.folder.mkdir()
        with MixedCluster(source.folder) as cluster:
            cluster.found(source)
            _create(source)
            source.output("quorumctl backup --all --to=backup")

    def _refuse(self, programs: Programs, line: str, why: str, code: int = 5) -> None:
        done = programs.run(f"quorumctl {line}")
        self._case.assertEqual(done.returncode, code, f"{line}: {done.stderr}")
        self._case.assertRegex(done.stderr, why, line)

    def _describe(self, topic: str) -> dict[str, str]:
        described = json.loads(self._new.insist(f"quorumctl topic describe {topic} -o json"))
        return dict(described["config"], id=described["topicId"])

    def check_is_refused(self, all_new: bool) -> None:
        """A topic without its setting would be worse than none, so nothing may change."""
        why = "(?s)(FORMAT_LEVEL_TOO_LOW|need format level 7).*quorumctl cluster upgrade"
        if not all_new:
            self._new.run("quorumctl cluster upgrade")
            # An old controller does not know the settings.
            why += r"|INVALID_REQUEST.*(key\.partitioner|deletion\.protection)"
        before = self._describe("puts")
        lines = [f"topic create tenants --keys --config=history.ms=1d {BY_PREFIX}",
                 f"topic create guarded {PROTECTED}", f"topic alter puts {PROTECTED}"]
        for node in NODES:
            for line in lines:
                self._refuse(self._new, f"{line} --bootstrap={address(node)}", why)
        for topic in ("tenants", "guarded"):
            for programs in (self._old, self._new):
                self._refuse(programs, f"restore {topic} --from={BACKUP}", why)
            self._refuse(self._new, f"restore {topic} --from={BACKUP} --as=puts --replace", why)
            self._refuse(self._new, f"topic describe {topic}", "UNKNOWN_TOPIC", code=3)
        self._case.assertEqual(self._describe("puts"), before)

    def store(self) -> None:
        """Both quorumctl restore a backup of the other one."""
        _create(self._new)
        self._new.insist(f"quorumctl topic alter puts {PROTECTED}")
        self._old.output(f"quorumctl verify {BACKUP}")
        self._old.output("quorumctl backup tenants guarded --to=by-old")
        for topic in ("tenants", "guarded"):
            self._old.output(f"quorumctl restore {topic} --from={BACKUP} --as={topic}-by-old")
            self._new.output(f"quorumctl restore {topic} --from=by-old --as={topic}-by-new")

    def check_is_stored(self) -> None:
        for copy in ("", "-by-old", "-by-new"):
            tenants, guarded = f"tenants{copy}", f"guarded{copy}"
            self._case.assertEqual(self._describe(tenants)["key.partitioner"], "prefix")
            for programs in (self._old, self._new):
                self._refuse(programs, f"topic delete {guarded}", "DELETION_PROTECTED")
                self._refuse(programs, f"restore single --from={BACKUP} --as={guarded} --replace",
                             "DELETION_PROTECTED")
            for topic in (tenants, guarded):
                values = self._new.insist(f"quorumctl list {topic} -o raw").split()
                self._case.assertCountEqual(values, ROWS.values(), topic)
            # This write fails unless the node looks for the key in the partition that has it.
            self._new.output(f"quorumctl put {tenants} acme/db1 1 --if-value=1")
            listed = self._new.output(f"quorumctl list {tenants} --prefix=acme -o json")
            self._case.assertEqual(len({row["partition"] for row in json_lines(listed)}), 1, listed)
        self._refuse(self._new, "topic delete puts", "DELETION_PROTECTED")

    def check_old_quorumctl(self) -> None:
        """It hashes whole keys, so the cluster must refuse what it sends to a wrong partition."""
        old, equal = self._old, self._case.assertEqual
        old.output("quorumctl put tenants acme/db3 5 --if-absent")
        equal(old.output("quorumctl list tenants --prefix=acme/ -o raw").split(), [*"1235"])
        watched = old.run_until("quorumctl watch tenants --prefix=acme/ -o json-text", "synced")
        equal([row["valueText"] for row in json_lines(watched.stdout) if "valueText" in row],
              [*"1235"])
        old.output("quorumctl delete tenants acme/db3 --if-value=5")
        equal(len(old.output("quorumctl history tenants acme/db3").splitlines()), 2)
        equal(old.output("quorumctl get tenants acme"), "0\n")

        misplaced = "INVALID_REQUEST.*key.partitioner puts"
        for line in ("get tenants acme/db1", "get tenants acme/db1 --at=now"):
            self._refuse(old, line, misplaced, code=1)
        self._refuse(old, "append tenants --key=acme/db1 wrong", misplaced)
        refused = old.run("quorumctl import tenants --overwrite",
                          '{"keyText":"acme/db1","valueText":"wrong"}\n')
        self._case.assertRegex(refused.stderr, misplaced)
        # This reader names only a partition, so no node can tell that it is the wrong one.
        self._refuse(old, "table tenants --key=acme/db1", "has no value", code=3)

        for option in ("--keys", "--partitions=16"):
            self._refuse(old, f"rewrite tenants --from={BACKUP} --to=never {option}", "hashes to")
        # In a single partition no key is misplaced yet, so only the restore notices.
        old.output(f"quorumctl rewrite single --from={BACKUP} --to=split --partitions=8")
        self._refuse(self._new, "restore single --from=split --as=split", misplaced, code=6)
        self._new.output("quorumctl topic delete split")
