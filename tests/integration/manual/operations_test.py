"""Runs each page of docs/operations from top to bottom, as an operator would, on a new cluster.

usage: operations_test.py QUORUMD QUORUMCTL
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest

import case_report
import operations_document
from local_cluster import wait_until
from operations_document import Block

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]

# Overwrites one byte of a record on node 2, in a topic with three replicas and in one with two.
CORRUPT = r"""
for topic in trio pair; do quorumctl topic create $topic; done
quorumctl quorum alter pair --nodes=1,2 --wait
for topic in trio pair; do quorumctl append $topic:0 cold-record; done
until quorumctl read trio:0 --bootstrap=127.0.0.1:7102 | grep cold-record; do sleep 0.1; done
kill -TERM ${pid[2]}
wait ${pid[2]}
haste="$haste --scrub-period-ms=2000" start 2
ready 2
grep -r --include='*.blob' -abo cold-record node2 | while IFS=: read -r file at text; do
  printf b | dd of=$file bs=1 seek=$at conv=notrunc status=none
done
counted() { until curl -s http://127.0.0.1:7202/metrics | grep "^$1 [1-9]"; do sleep 0.1; done; }
counted quorum_refills_total
"""
FORCE_REBUILD = """
counted quorum_quarantined_replicas
until quorumctl replica refill pair:0 --node=2; do sleep 0.5; done
quorumctl read pair:0 --linearizable
"""


def await_free_ports():
    """The killed nodes of the page before may still hold their ports."""
    wait_until("the ports are free", lambda: not subprocess.check_output(["ss", "-ltnH"]))


class OperationsTest(unittest.TestCase):
    def test_the_scrub_rebuilds_one_of_three_replicas_and_the_operator_one_of_two(self) -> None:
        self.run_blocks([Block(CORRUPT, ["quorum_refills_total 1"]),
                         Block(FORCE_REBUILD, ["cold-record"])])

    def run_blocks(self, blocks: list[Block]) -> None:
        sections = operations_document.sections()
        setup = [block for title in operations_document.SETUP for block in sections[title]]
        # "Install" needs a release build, so packaging/clone_test.py runs it.
        elsewhere = setup + sections["Install"]
        # recovery_test.py restores the volumes first.
        elsewhere += sections["Restored volume snapshots"]
        own = [block for block in blocks if block not in elsewhere]
        self.assertTrue(own)
        await_free_ports()
        with tempfile.TemporaryDirectory() as folder:
            with operations_document.Shell(folder, PROGRAMS) as shell:
                for block in [Block("set -u", []), *setup, *own]:
                    shell.run(block)

    def test_three_machines_form_one_cluster(self) -> None:
        page = operations_document.read(os.path.join(operations_document.FOLDER, "install.md"))
        section = page.split("## Three machines")[1]
        certificates, machine, client = re.findall(r"(?s)```sh\n(.*?)```", section)
        await_free_ports()
        folder = self.enterContext(tempfile.TemporaryDirectory())
        shell = self.enterContext(operations_document.Shell(folder, PROGRAMS))
        shell.run(Block(f"""
            {certificates}
            boot() {{ (node=$1; mkdir $node; cp -r pki/node-$node $node/tls; cd $node
                       {machine}) 2>>machine$1.log & }}
            for node in 1 2 3; do ip address add 10.0.0.$node/32 dev lo; boot $node; done
            {client}
            for node in 1 2 3; do
              until curl --noproxy '*' -fs 10.0.0.$node:7201/readyz; do sleep 0.1; done
            done
            quorumctl cluster describe
        """, ["1 committed", "zone-1", "zone-2", "zone-3"]))


def add_a_case_for_each_page():
    for name in filter(operations_document.blocks, operations_document.pages()):

        def case(test, name=name):
            test.run_blocks(operations_document.blocks(name))

        setattr(OperationsTest, f"test_{name.removesuffix('.md')}", case)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    add_a_case_for_each_page()
    case_report.main()
