"""The cases of ./dev polyglot for the Go client: with real clusters, and outside the checkout."""

import contextlib
import functools
import os
import select
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator
from pathlib import Path

import grpc

from generated_stubs import ROOT
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from secure_cluster import SecureCluster, replace_file

MODULE = "github.com/quorum-log/quorum/client/go"
SOURCE = Path(ROOT, "client", "go")
# On a starved machine, the short timeouts of other tests let each election end the one before it.
# Long ones cost little here, because a killed leader is replaced without a timeout.
PATIENT = ["--election-timeout-ms=2000", "--fetch-timeout-ms=6000", "--request-timeout-ms=4000"]
USER_TEST = """package user

import (
	"testing"

	"%s/quorumtest"
)

func TestNode(t *testing.T) {
	if err := quorumtest.Start(t).Connect(t).CreateTopic(t.Context(), "t", nil); err != nil {
		t.Fatal(err)
	}
}
"""


def run(command: str, folder: Path | str, **environment: str) -> str:
    done = subprocess.run(["bash", "-euc", command], cwd=folder, env=os.environ | environment,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{command}: {done.stdout[-4000:]}{done.stderr[-4000:]}")
    return done.stdout


def open_pipe(path: Path) -> int | None:
    """Returns None while the pipe has no reader."""
    try:
        return os.open(path, os.O_WRONLY | os.O_NONBLOCK)
    except OSError:
        return None


class Load:
    """Talks to go_load.go."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin and process.stdout
        self.process, self.input, self.output = process, process.stdin, process.stdout

    def numbers(self) -> list[int]:
        ready = select.select([self.output], [], [], WAIT_SECONDS)[0]
        line = self.output.readline() if ready else b""
        assert line, "go_load has failed or hangs"
        return [int(word) for word in line.split()]

    def progress(self) -> list[int]:
        """Waits until the readers have new records. Returns the retries and expiries so far."""
        self.input.write(b"\n")
        return self.numbers()[1:]

    def finish(self) -> int:
        """Returns the number of records."""
        self.input.close()
        records = self.numbers()[0]
        assert self.process.wait(WAIT_SECONDS) == 0
        return records


class Cases(unittest.TestCase):
    """A subclass names the programs."""

    quorumd: str
    quorumctl: str

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    @contextlib.contextmanager
    def load(self, *words: str) -> Iterator[Load]:
        run(f"go build -o {self.folder}/load ../../tests/integration/clients/go_load.go", SOURCE)
        with subprocess.Popen([self.folder / "load", *words], bufsize=0, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as process:
            try:
                yield Load(process)
            finally:
                process.kill()

    def check_log(self, cluster: LocalCluster, topic: str, partitions: int, records: int) -> None:
        """Reads the log without the Go client. Each partition must have a record."""
        from quorum.v1 import log_pb2, log_pb2_grpc

        def read(partition: int) -> list[tuple[bytes, bytes]] | None:
            request = log_pb2.TailRequest(topic=topic, partition=partition, earliest=True,
                                          until_high_watermark=True, linearizable=True)
            try:
                with cluster.channel(1) as channel:
                    answers = log_pb2_grpc.LogServiceStub(channel).Tail(request, WAIT_SECONDS)
                    return [(record.key, record.value) for answer in answers
                            for batch in answer.records.batches for record in batch.records]
            except grpc.RpcError as error:
                # A busy machine may cause an election at any time.
                if error.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
                return None

        found = []
        for partition in range(partitions):
            found += wait_until("the log is read", functools.partial(read, partition))
        self.assertEqual([len(found), len(set(found))], [records, records])

    def test_module_passes_its_tests_under_the_race_detector(self) -> None:
        # The detector needs cgo, and so a C compiler.
        clang = run("./dev toolchain cxx", ROOT).strip() + "/bin/clang"
        run("go test -race -count=1 ./...", SOURCE, QUORUMD=self.quorumd, CGO_ENABLED="1", CC=clang)

    def test_lock_example(self) -> None:
        run("go test -count=1 ./locks", Path(ROOT, "client", "examples", "go"),
            QUORUMD=self.quorumd, QUORUMCTL=self.quorumctl)

    def test_queue_of_the_reconciler(self) -> None:
        run("go test -count=1 ./controlplane", Path(ROOT, "client", "examples", "go"))

    def test_tutorial_and_the_controller_of_the_readme(self) -> None:
        run("go mod download", Path(ROOT, "client", "examples", "go"))
        programs = f"{self.quorumd} {self.quorumctl}"
        run(f"{sys.executable} -B tests/integration/manual/tutorial_test.py {programs}", ROOT)

    def test_each_record_arrives_once_while_leaders_are_killed(self) -> None:
        cluster = self.enterContext(LocalCluster(self.quorumd, str(self.folder), flags=PATIENT))
        cluster.start()
        cluster.create_topic("go-load", 4)
        # The client gets one address, and that node is the first to be killed.
        victim = cluster.leader("go-load", 0)[0]
        with self.load(cluster.addresses[victim], "go-load") as load:
            for _ in range(3):
                load.progress()
                cluster.kill(victim)
                retries, _ = load.progress()
                cluster.start()
                victim = cluster.leader("go-load", 0)[0]
            records = load.finish()
        self.assertGreater(retries, 0)
        self.check_log(cluster, "go-load", 4, records)

    def test_readers_and_writers_outlive_their_token(self) -> None:
        cluster = self.enterContext(
            SecureCluster(self.quorumd, str(self.folder), 1, admins=("cn:admin", "jwt:api")))
        cluster.start()
        # On a busy machine, a short token may expire before the streams are open.
        self.assertTrue(any(self.outlives(cluster, seconds) for seconds in (5, 20, 80)))

    def outlives(self, cluster: SecureCluster, seconds: int) -> bool:
        topic, path = f"t{seconds}", self.folder / f"token{seconds}"
        cluster.create_topic(topic, replicas=1)
        # The first reading gets a short token through a pipe, and all later ones get a long one.
        os.mkfifo(path)
        with self.load(cluster.addresses[1], topic, cluster.authority.folder, str(path)) as load:
            with open(wait_until("the token is read", lambda: open_pipe(path)), "w",
                      encoding="ascii") as pipe:
                replace_file(str(path), cluster.issuer.token("api").encode())
                expiry = int(time.time()) + seconds
                pipe.write(cluster.issuer.token("api", exp=expiry))
            load.progress()
            if time.time() >= expiry:
                return False
            wait_until("a stream expires", lambda: load.progress()[1], seconds + 120)
            load.progress()
            records = load.finish()
        self.check_log(cluster, topic, 1, records)
        return True

    def install(self, query: str, proxy: str = "", **environment: str) -> None:
        """Gets the module into a new one, with an empty cache of modules, and runs a test there."""
        user = self.folder / "user"
        user.mkdir()
        (user / "user_test.go").write_text(USER_TEST % MODULE)
        example = (SOURCE / "kv_example_test.go").read_text()
        (user / "kv_test.go").write_text(example.replace("package quorum_test", "package user"))
        # The other modules come from the downloads of this machine.
        downloads = run("go mod download && go env GOMODCACHE", SOURCE).strip() + "/cache/download"
        fetched = run(
            f"go mod init example.com/user; go get {MODULE}@{query};"
            f"go list -deps {MODULE}/quorumtest >&2; go list -m -f '{{{{.Dir}}}}' {MODULE}",
            user, GOPROXY=f"{proxy}file://{downloads}", GOMODCACHE=f"{self.folder}/modules",
            GOFLAGS="-modcacherw -mod=mod", GOSUMDB="off", **environment).strip()
        self.assertTrue(fetched.startswith(f"{self.folder}/modules/"), fetched)
        # In the empty cache, Go would compile gRPC again.
        run(f"go mod edit -replace {MODULE}={fetched}; go test", user, QUORUMD=self.quorumd)

    def test_module_installs_from_its_package(self) -> None:
        version = run(f"./dev pack-go {self.folder}/proxy", ROOT).strip()
        self.install(version, proxy=f"file://{self.folder}/proxy,")

    def test_module_installs_from_a_local_git_url(self) -> None:
        clone = self.folder / "clone"
        shutil.copytree(SOURCE, clone / "client" / "go")
        run("git init -q; git add .; git -c user.name=test -c user.email=test@example.com "
            "commit -qm module", clone)
        self.install("HEAD", GOPRIVATE="github.com/quorum-log", GIT_ALLOW_PROTOCOL="file",
                     GIT_CONFIG_COUNT="1", GIT_CONFIG_KEY_0=f"url.file://{clone}.insteadOf",
                     GIT_CONFIG_VALUE_0="https://github.com/quorum-log/quorum")
