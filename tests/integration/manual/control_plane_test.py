"""Runs docs/control-plane.md as it is written, with the reconciler in Go and with that in Python.

usage: control_plane_test.py QUORUMD QUORUMCTL PYTHON

PYTHON has the packages that the Python library needs.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from base64 import b64decode
from pathlib import Path

import case_report
import first_hour_test
import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

PYTHON = os.path.abspath(sys.argv[3])
PAGE = Path(ROOT, "docs/control-plane.md").read_text()
FENCED = re.compile(r"(?s)```(\w+)\n(.*?)```")
*BLOCKS, ETCD_COPY, ETCD_REPLAY = operations_document._blocks(FENCED.sub("", PAGE))
OFFBOARD, = (block for block in BLOCKS if "token delete" in block.commands)
TRAIL = ['{"spec":"small"}', '{"spec":"small","status":"small"}',
         '{"spec":"large","status":"small"}', '{"spec":"large","status":"large"}',
         '{"spec":"bad","status":"large"}', '{"spec":"bad","status":"bad"}',
         '{"spec":"large","status":"large"}',
         '{"spec":"large","status":"large","deleting":true}', "deleted"]


def download() -> None:
    """The page downloads these on first use, but the test has no network."""
    subprocess.run(["bash", "-ec", """
        ./dev toolchain grpcurl bazel cxx python kubernetes
        go="$(./dev toolchain go)/bin/go"
        "$go" list -C client/examples/go -buildvcs=false -deps ./controlplane
    """], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)


class ControlPlaneTest(unittest.TestCase):
    def start_shell(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = folder / "clone"
        first_hour_test.make_clone(self.clone)
        self.shell = self.enterContext(Shell(str(folder), []))
        self.bash(f"""
            set -u
            unset QUORUM_CLUSTER_DIR
            cd {self.clone}
            modules=$("$(./dev toolchain go)/bin/go" env GOMODCACHE)
            export GOPROXY=file://$modules/cache/download GOSUMDB=off no_proxy=127.0.0.1
            export TMPDIR={folder}
        """)
        # The next case needs the ports, even if this one has ended the shell.
        self.addCleanup(subprocess.run, ["env", "-u", "QUORUM_CLUSTER_DIR", "./dev", "down"],
                        cwd=self.clone, check=True, stdout=subprocess.DEVNULL)

    def bash(self, commands: str, *expected: str) -> str:
        return self.shell.run(Block(commands, expected))

    def check_page(self, blocks: list[Block]) -> None:
        printed = "".join(map(self.shell.run, blocks))
        self.assertEqual(re.findall(r"(?m)^acme/db1 (.*)", printed), TRAIL)
        self.assertEqual(re.findall(r"(?m)^acme/db1/machine (.*)", printed)[:4], [
            '{"spec":"small"}', '{"spec":"large"}', '{"spec":"large","status":"up"}',
            '{"spec":"bad","status":"up"}'])
        self.assertEqual(self.bash("wait $second; ./dev ctl list tenants -o json"), "")
        self.bash("$agent get tenants acme/db1 || echo exit $?", "exit 7")
        self.assertEqual(os.listdir(self.clone / ".quorum/world"), [])

    def check_reconciler(self) -> None:
        self.bash("""
            put() { ./dev ctl put tenants acme/$1 "{\\"spec\\":\\"$2\\"}"; }
            hear() { until grep "$1" reconciled; do sleep 0.1; done; }
            $reconciler 127.0.0.1:7101 third .quorum/world .quorum/pki/reconciler &>reconciled &
            third=$!
        """)
        self.check_that_a_failing_object_starves_no_other()
        self.check_that_a_refused_status_ends_no_shard()
        self.check_that_the_fields_of_others_stay()
        self.check_that_a_slow_object_has_one_worker_and_delays_no_other()
        self.check_that_a_changed_child_queues_its_parent()
        self.check_that_fencing_ends_the_shard()
        self.bash("kill $third && wait $third")

    def check_that_a_failing_object_starves_no_other(self) -> None:
        self.bash("""
            mkdir -p .quorum/world/acme.bad/obstacle
            put bad small
            put good small
            hear 'acme/bad: failed'
            hear 'acme/good: ready'
            rm -r .quorum/world/acme.bad
            hear 'acme/bad: ready'
        """)
        self.assertEqual((self.clone / ".quorum/world/acme.bad").read_text(), "small")

    def check_that_a_refused_status_ends_no_shard(self) -> None:
        # The status repeats the spec, so the first object would grow beyond 1 MiB.
        for name, value in [("large", json.dumps({"spec": "x" * 600_000})), ("text", "no JSON"),
                            ("deep", "[" * 100_000), ("null", '{"spec":null}')]:
            (self.clone / "value").write_text(value)
            self.bash(f"./dev ctl put tenants acme/{name} <value; hear 'acme/{name}: failed'")
        printed = self.bash("""
            put neighbour small
            hear 'acme/neighbour: ready'
            put large repaired
            hear 'acme/large: ready'
            cat reconciled
        """)
        self.assertRegex(printed, "acme/large: failed.*RECORD_TOO_LARGE")
        self.assertNotRegex(printed, "restart|has ended")

    def check_that_the_fields_of_others_stay(self) -> None:
        fields = '"id":9007199254740993,"rates":[{"a":0.12345678901234567890123}],"spec":"small"'
        self.bash(f"""
            ./dev ctl put tenants acme/numbers '{{{fields}}}'
            hear 'acme/numbers: ready'
            ./dev ctl get tenants acme/numbers
        """, f'{{{fields},"status":"small"}}')

    def check_that_a_slow_object_has_one_worker_and_delays_no_other(self) -> None:
        file = self.clone / ".quorum/world/acme.slow"
        # A writer waits until the pipe has a reader.
        os.mkfifo(file)
        self.bash("put slow old; put quick small; hear 'acme/quick: ready'")
        file.rename(self.clone / "pipe")
        self.bash("put slow new; put later small; hear 'acme/later: ready'")
        self.assertFalse(file.exists())
        self.assertEqual(self.bash("cat pipe"), "old")
        self.bash("hear 'acme/slow: ready with new'")
        self.assertEqual(file.read_text(), "new")

    def check_that_a_changed_child_queues_its_parent(self) -> None:
        self.bash("""
            put machine 'a<b'
            hear 'acme/machine: ready'
            ./dev ctl put tenants acme/machine/machine null
            hear 'acme/machine: failed.*child'
            ./dev ctl put tenants acme/machine/machine '{"id":9007199254740993}'
            until ./dev ctl get tenants acme/machine/machine | grep spec; do sleep 0.1; done
        """, '{"id":9007199254740993,"spec":"a')

    def check_that_fencing_ends_the_shard(self) -> None:
        printed = self.bash("""
            call LogService/Get <<<'{"topic":"tenants","partitionCount":4,"key":"acme/good"}' |
              jq '{topic: "tenants", partition, name: "lead"}' | call LogService/InitProducer
            put fenced small
            hear 'acme/fenced: ready'
            cat reconciled
        """)
        self.assertRegex(printed, r"the shard tenants:\d has ended: ")
        self.assertNotIn("acme/fenced: failed", printed)

    def check_that_only_a_deletion_is_shown_as_one(self) -> None:
        self.bash(r"""
            printf '\n\2\377\376' | ./dev ctl put tenants bolt/bytes
            ./dev ctl put tenants bolt/empty ''
        """)
        self.assertEqual(re.findall(r"(?m)^bolt/.*", self.bash(BLOCKS[-1].commands)),
                         ["bolt/bytes CgL//g==", "bolt/empty "])

    def test_with_go(self) -> None:
        self.start_shell()
        self.check_page(BLOCKS)
        self.check_reconciler()
        self.check_that_only_a_deletion_is_shown_as_one()

    def test_with_python(self) -> None:
        self.start_shell()
        shutil.copytree(Path(ROOT, "client/examples/python"), self.clone / "client/examples/python",
                        ignore=shutil.ignore_patterns("venv"))
        python = self.clone / "venv/bin/python"
        python.parent.mkdir(parents=True)
        python.write_text(f'#!/bin/sh\nPYTHONPATH={ROOT}/client/python exec {PYTHON} -B "$@"\n')
        python.chmod(0o755)
        choice = Block(dict(FENCED.findall(PAGE))["sh"], [])
        self.check_page([choice if "reconciler=" in block.commands else block for block in BLOCKS])
        self.check_reconciler()

    def test_offboarding_ends_and_leaks_no_resource(self) -> None:
        self.start_shell()
        for block in BLOCKS[:BLOCKS.index(OFFBOARD)]:
            self.shell.run(block)
        self.bash(r"""
            for key in agent.version 'a b' $'db1\n' $'\377'; do
              $agent put tenants "acme/$key" 1.4
            done
        """)
        self.shell.run(OFFBOARD)
        self.assertEqual(self.bash("wait $second; ./dev ctl list tenants -o json"), "")
        self.assertEqual(os.listdir(self.clone / ".quorum/world"), [])

        # No reconciler runs any longer, so both keys must outlast each failure.
        self.bash("./dev ctl put tenants bolt/db 'no JSON'; ./dev ctl put tenants bolt/a.b 1")
        self.bash("offboard bolt || echo failed", "cannot mark bolt/db", "failed")
        self.bash("""./dev ctl put tenants bolt/db '{"spec":"small"}'""")
        self.bash("offboard bolt || echo failed", "not removed yet: bolt/db", "failed")
        # A terminal has no pipefail.
        self.bash("""(
            set +o pipefail
            function ./dev { [[ $2 != list ]] && command ./dev "$@"; }
            offboard bolt || echo failed
        )""", "failed")
        self.assertEqual(self.bash("./dev ctl list tenants -o json | wc -l"), "2\n")

    def start_etcd(self) -> None:
        self.start_shell()
        for block in BLOCKS[:2]:
            self.shell.run(block)
        self.bash("""
            PATH=$PATH:$(./dev toolchain kubernetes)/bin
            etcd --data-dir=etcd &>etcd.log & etcd=$!
            until etcdctl put /other 1; do sleep 0.1; done
        """)
        self.addCleanup(self.bash, "kill -9 $etcd; wait $etcd || true")

    def test_leaving_etcd(self) -> None:
        self.start_etcd()
        self.bash(r"""
            for tenant in a b c d e f; do etcdctl put /app/$tenant/db old; done
            printf '\377' | etcdctl put /app/a/bytes
            etcdctl put $'/app/a/id\376' one
            etcdctl put $'/app/a/id\377' two
            lease=$(etcdctl lease grant 3600 | cut -d' ' -f2)
            etcdctl put /app/a/lock held --lease=$lease
        """)
        self.shell.run(ETCD_COPY)
        self.bash(r"""
            etcdctl put /app/b/db new
            etcdctl del /app/c/db
            etcdctl put /app/d/db ''
            etcdctl put /app/e/db leased --lease=$lease
            etcdctl put /app/g/db new
            etcdctl put $'/app/g/id\375' three
            etcdctl put /app/b/lock held --lease=$lease
        """)
        self.shell.run(ETCD_REPLAY)
        rows = list(map(json.loads, self.bash("./dev ctl list tenants -o json").splitlines()))
        self.assertEqual({b64decode(row["key"]): b64decode(row["value"]) for row in rows}, {
            b"a/bytes": b"\xff", b"a/id\xfe": b"one", b"a/id\xff": b"two", b"a/db": b"old",
            b"b/db": b"new", b"d/db": b"", b"f/db": b"old", b"g/db": b"new", b"g/id\xfd": b"three",
            b"moved": b"yes"})
        self.assertGreater(len({row["partition"] for row in rows}), 1)

    def test_the_replay_fails_if_etcd_has_compacted_the_changes(self) -> None:
        self.start_etcd()
        self.bash("etcdctl put /app/a/db old")
        self.shell.run(ETCD_COPY)
        self.bash("""
            etcdctl del /app/a/db
            etcdctl compact $(etcdctl put /other 2 -w json | jq .header.revision)
        """)
        self.bash(f"{ETCD_REPLAY.commands} || echo failed", "compacted", "failed")

    def test_the_quotes_are_parts_of_the_programs(self) -> None:
        def stripped(text: str) -> str:
            return "\n".join(line.strip() for line in text.strip().splitlines())

        quotes = re.findall(r"(?s)\]\((\S+)\):\n\n```(?:go|python)\n(.*?)```", PAGE)
        self.assertEqual(len(quotes), 2)
        for path, quote in quotes:
            for part in re.split(r"(?://|#) \.\.\.\n", quote):
                self.assertIn(stripped(part), stripped(Path(ROOT, "docs", path).read_text()), path)


if __name__ == "__main__":
    if "QUORUM_OPERATIONS" not in os.environ:
        download()
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
