"""Installs the package outside the clone, and runs the commands and programs of the manual."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest

import case_report
import quorum_client
from quorum_client import __version__
from quorum_client.testing import DevNode
from support import PACKAGE, ROOT, WAIT, until

MANUAL = (ROOT / "docs/clients/python.md").read_text()
PROGRAMS = re.findall(r"(?s)```python\n(.*?)```", MANUAL)
COMMANDS = re.findall(r"(?m)^    (.*(?:venv|dist).*)$", MANUAL.split("```")[0])
README = (PACKAGE / "README.md").read_text()
LICENSE = (ROOT / "LICENSE").read_text()


def run(command: str, folder: pathlib.Path, **settings: str) -> str:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    # `python3` has the module `build`, and pip takes the versions that the other tests have.
    environment["PATH"] = f"{os.path.dirname(sys.executable)}:{environment['PATH']}"
    environment["PIP_CONSTRAINT"] = str(PACKAGE / "requirements.txt")
    environment["PIP_ONLY_BINARY"] = "grpcio,protobuf,googleapis-common-protos"
    done = subprocess.run(
        ["bash", "-euc", command], cwd=folder, env=environment | settings, text=True,
        capture_output=True, check=False,
    )
    assert done.returncode == 0, f"{command}: {done.stdout[-2000:]}{done.stderr[-4000:]}"
    return done.stdout


class InstallTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_the_manual_works_with_each_way_to_install(self) -> None:
        clone = self.folder / "clone"
        shutil.copytree(PACKAGE, clone / "client/python")
        run("git init -q && git add . && git -c user.name=t -c user.email=t commit -qm t", clone)
        venv, from_git, build, from_wheel = COMMANDS
        run(f"{venv} && {build}", self.folder, clone=str(clone))
        node = self.enterContext(DevNode())
        check = "import quorum_client as q, sys; q.connect(sys.argv[1]); print(q.__path__[0])"
        for install in (from_git, from_wheel.replace(".whl", ".tar.gz"), from_wheel):
            run("rm -rf venv/lib/*/site-packages/quorum_client*", self.folder)
            run(install, self.folder, clone=str(clone))
            place = run(f"venv/bin/python -c '{check}' {node.address}", self.folder).strip()
            for name in ("py.typed", "_v1/log_pb2.pyi", "_v1/key_pb2.pyi"):
                self.assertTrue(pathlib.Path(place, name).is_relative_to(self.folder / "venv"))
                self.assertTrue(pathlib.Path(place, name).exists(), f"{install}: {name}")
            (info,) = pathlib.Path(place).parent.glob("quorum_client-*.dist-info")
            self.assertEqual((info / "licenses/LICENSE").read_text(), LICENSE)
            self.assertIn(README, (info / "METADATA").read_text())
        shutil.rmtree(clone)

        # The README has made this topic.
        with quorum_client.connect(node.address, timeout=WAIT) as client:
            client.create_topic("orders", 3, config={"cleanup.policy": "compact"})
        lock_and_watch, plain, with_asyncio, test, controller, election = PROGRAMS
        for program, wanted in [(plain, "b'order-7' b'paid'\nb'paid'\n"),
                                (with_asyncio, "b'running'\n"),
                                (lock_and_watch, "b'1'\n"),
                                (README.split("```")[1][len("python"):], "b'en' b'hello'\n")]:
            (self.folder / "app.py").write_text(program.replace("127.0.0.1:7101", node.address))
            self.assertEqual(run("venv/bin/python app.py 2>&1", self.folder), wanted)
        for program, wanted in [(controller, "owner 1 of"), (controller, "owner 2 of"),
                                (election, "in charge, with fencing token (")]:
            self.check_member(program.replace("127.0.0.1:7101", node.address), wanted)
        # The reader may go on to the tutorial, which creates this topic.
        with quorum_client.connect(node.address, timeout=WAIT) as client:
            client.create_topic("jobs", 6)
        (self.folder / "test_app.py").write_text(test)
        temporary = self.folder / "tmp"
        temporary.mkdir()
        output = run("venv/bin/python -m unittest 2>&1", self.folder, TMPDIR=str(temporary))
        self.assertIn("Ran 1 test", output)
        self.assertEqual(list(temporary.iterdir()), [])

    def check_member(self, program: str, wanted: str) -> None:
        """The program prints two such lines, and leaves after SIGTERM."""
        words = [self.folder / "venv/bin/python", "-I", "-c", program]
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as member:
            watchdog = threading.Timer(WAIT, member.kill)
            watchdog.start()
            lines = [member.stdout.readline() for _ in range(2)]
            member.terminate()
            member.communicate()
            watchdog.cancel()
        self.assertEqual([line[: len(wanted)] for line in lines], [wanted] * 2)
        self.assertEqual(member.returncode, 0)

    def test_the_scheduler_decides_each_job_once_while_copies_come_and_go(self) -> None:
        node = self.enterContext(DevNode())
        client = self.enterContext(quorum_client.connect(node.address, timeout=WAIT))
        client.create_topic("jobs", 4, config={"lead.grace.ms": 300})
        producer, jobs = client.producer(), []

        def start(name: str) -> subprocess.Popen[bytes]:
            words = [sys.executable, "-B", ROOT / "client/examples/python/scheduler.py"]
            copy = subprocess.Popen([*words, node.address, name], stdout=subprocess.DEVNULL)
            self.addCleanup(copy.wait)
            self.addCleanup(copy.kill)
            return copy

        def submit_until_shared(*counts: int) -> None:
            def is_shared() -> bool:
                jobs.append(f"job-{len(jobs)}".encode())
                producer.append("jobs", "make coffee", key=jobs[-1])
                return tuple(len(one.tokens) for one in client.owners("jobs").members) == counts

            until("the copies share the shards", is_shared)

        def decided() -> list[bytes]:
            keys = (record.key for _, record in client.tail_many("jobs", follow=False))
            return sorted(key.removesuffix(b"/worker") for key in keys if b"/" in key)

        a, b = start("a"), start("b")
        submit_until_shared(2, 2)
        a.kill()
        submit_until_shared(4)
        # The function now waits, and only a change of its table can wake it.
        for _ in range(2):
            submit_until_shared(4)
            until("all jobs are decided", lambda: set(decided()) == set(jobs))
        b.terminate()
        self.assertEqual((b.wait(WAIT), decided()), (0, sorted(jobs)))

    def test_the_schemas_of_the_package_are_those_of_the_clone(self) -> None:
        run(f"python3 {PACKAGE / 'generate.py'} .", self.folder)
        made = list(self.folder.iterdir())
        self.assertGreater(len(made), 8)
        for path in made:
            committed = PACKAGE / "quorum_client/_v1" / path.name
            self.assertTrue(path.read_bytes() == committed.read_bytes(),
                            f"{path.name} is old; see proto/README.md")

    def test_the_version_is_that_of_the_other_clients(self) -> None:
        self.assertIn(f'"{__version__}"', (ROOT / "client/version.h").read_text())


if __name__ == "__main__":
    case_report.main()
