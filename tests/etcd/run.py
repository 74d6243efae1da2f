"""Tests the Go Machine with etcd's robustness checker and with Kubernetes. See README.md."""

import argparse
import base64
import contextlib
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path

import generated_stubs
from local_cluster import WAIT_SECONDS, free_port, wait_until
from network import Cluster


class Stage(contextlib.ExitStack):
    """Three nodes and the programs around them, on free ports of loopback."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__()
        self.options = options
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.cluster = self.enter_context(Cluster(
            options.bin / "service/server/quorumd", options.bin / "client/quorumctl/quorumctl",
            self.folder))
        # etcd takes requests of 1.5 MiB.
        self.cluster.flags = [f"--record-bytes-max={2 << 20}"]
        self.addresses = {name: f"127.0.0.1:{free_port()}" for name in "abc"}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        # The user's kubeconfig, proxies and ETCDCTL_ variables must not apply.
        self._environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder),
                             "TMPDIR": str(self.folder), "KUBECONFIG": f"{self.folder}/kubeconfig"}
        self.callback(lambda: self.kill(*self.processes))

    def launch(self, name: str, *words: str | Path) -> subprocess.Popen[bytes]:
        with open(self.folder / f"{name}.log", "wb") as log:
            self.processes[name] = subprocess.Popen(
                words, cwd=self.folder, env=self._environment, stdin=subprocess.PIPE, stdout=log,
                stderr=log)
        return self.processes[name]

    def kill(self, *names: str) -> None:
        for name in names:
            with self.processes.pop(name) as process:
                process.kill()

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def wait(self, what: str, condition: Callable[[], object], pause: float = 1) -> None:
        def holds() -> object:
            for name, process in self.processes.items():
                assert not process.poll(), f"{name} has failed: {self.log(name)[-2000:]}"
            return condition()

        wait_until(what, holds, pause=pause)

    def await_line(self, name: str, text: str) -> None:
        self.wait(f"{name} prints {text}", lambda: text in self.log(name), pause=0.05)

    def run(self, line: str, check: bool = True) -> str:
        done = subprocess.run(line.split(), cwd=self.folder, env=self._environment, check=False,
                              capture_output=True, text=True, timeout=WAIT_SECONDS)
        assert not (check and done.returncode), f"{line}: {done.stderr}"
        return "failed" if done.returncode else done.stdout

    def adapters(self, names: str, *flags: str) -> None:
        for name in names:
            self.launch(name, self.options.programs / "adapter", *flags,
                        f"--nodes={self.cluster.bootstrap()}", f"--listen={self.addresses[name]}")
            self.await_line(name, "ready")

    def kill_leader(self) -> None:
        self.cluster.kill(self.cluster.leader("etcd", 0)[0])

    def etcdctl(self, name: str, line: str) -> str:
        return self.run(f"etcdctl --dial-timeout={WAIT_SECONDS}s --command-timeout={WAIT_SECONDS}s "
                        f"--endpoints={self.addresses[name]} {line}")

    def await_objects(self, kind: str, count: int) -> None:
        self.wait(f"there are {count} {kind}", lambda: count == len(
            self.run(f"kubectl get {kind} -o name", check=False).split()))


def check_history(stage: Stage, traffic: str, stale: bool) -> dict[str, object]:
    flags = ["--progress=500ms", "--snapshot-bytes=5000", f"--stale-reads={stale}"]
    stage.adapters("abc", *flags)
    checker = stage.launch("checker", stage.options.programs / "checker", stage.cluster.bootstrap(),
                           "etcd", ",".join(stage.addresses.values()), traffic)
    stage.await_line("checker", "running")
    restores = 0
    for turn in range(stage.options.kills):
        name = "abc"[turn % 3]
        time.sleep(3)
        stage.kill_leader()
        time.sleep(1)
        # This also fails if the adapter has stopped by itself.
        stage.await_line(name, "ready")
        stage.kill(name)
        stage.adapters(name, *flags)
        restores += "restored" in stage.log(name)
        stage.cluster.start()
    # The checker may itself search for five minutes.
    checker.communicate(timeout=2 * WAIT_SECONDS)
    stage.await_line("checker", '"calls"')
    verdict = json.loads(stage.log("checker").splitlines()[-1])
    print(f"  {verdict}; {restores} restarts from a snapshot")
    assert verdict["commands"] > 1 and verdict["events"] > 0, "the history is empty"
    return verdict


def robustness(stage: Stage, traffic: str) -> None:
    verdict = check_history(stage, traffic, stage.options.stale_reads)
    assert verdict["linearization"] == "Success" and "error" not in verdict, verdict


def planted(stage: Stage) -> None:
    verdict = check_history(stage, "leases", stale=True)
    assert "illegal" in str(verdict.get("error")), "the checker has missed the stale reads"


def start_control_plane(stage: Stage) -> None:
    port, token = free_port(), secrets.token_hex()
    a, b, c = stage.addresses.values()
    (stage.folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
    server = {"server": f"https://127.0.0.1:{port}", "certificate-authority": "pki/apiserver.crt"}
    (stage.folder / "kubeconfig").write_text(json.dumps({
        "clusters": [{"name": "c", "cluster": server}], "current-context": "c",
        "users": [{"name": "u", "user": {"token": token}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}))
    stage.run("openssl ecparam -name prime256v1 -genkey -noout -out accounts.key")
    stage.launch(
        "apiserver", "kube-apiserver", f"--etcd-servers=http://{a},http://{b}",
        f"--etcd-servers-overrides=/events#http://{c}", "--etcd-compaction-interval=0",
        "--event-ttl=30s", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
        f"--secure-port={port}", "--endpoint-reconciler-type=none", "--cert-dir=pki",
        "--token-auth-file=tokens", "--authorization-mode=RBAC", "--service-account-issuer=test",
        "--service-cluster-ip-range=127.96.0.0/24", "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key")
    stage.wait("the API is ready", lambda: stage.run("kubectl get --raw=/readyz", False) == "ok", 3)
    # With leader election, the manager would exit while all nodes are down.
    stage.launch("manager", "kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0",
                 "--leader-elect=false",
                 "--controllers=deployment,replicaset,serviceaccount,garbagecollector")


def create_through_a_failover(stage: Stage, count: int) -> None:
    names = [f"m{number}" for number in range(count)]
    (stage.folder / "maps").write_text("\n".join(json.dumps(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}) for name in names))
    stage.launch("watch", "kubectl", "get", "configmaps", "--watch", "-o", "name")
    stage.launch("create", "kubectl", "create", "--validate=false", "-f", "maps")
    stage.await_line("create", "created")
    stage.kill_leader()
    print(f"  killed the leader after {stage.log('create').count('created')} of {count} creations")
    stage.wait("the watch has each object once", lambda: sorted(stage.log("watch").split()) == [
        f"configmap/{name}" for name in sorted(names)])
    stage.kill("watch")
    stage.cluster.start()


def control_plane(stage: Stage) -> None:
    def hashes() -> set[str]:
        line = f"endpoint hashkv --rev={revision}"
        return {stage.etcdctl(name, line).split(",")[1] for name in "ab"}

    stage.adapters("ab")
    stage.adapters("c", "--topic=events")
    start_control_plane(stage)
    stage.run("kubectl create deployment web --image=none --replicas=20")
    stage.await_objects("pods", 20)
    stage.wait("there are events", lambda: stage.run("kubectl get events -o name"))
    (stage.folder / "large").write_bytes(large := os.urandom(1 << 20))
    stage.run("kubectl create secret generic large --from-file=large")
    create_through_a_failover(stage, 300)
    assert "held" in stage.etcdctl("a", "lock door echo held")
    revision = json.loads(stage.etcdctl("a", "put mark 1 -w json"))["header"]["revision"]
    assert len(before := hashes()) == 1, "the adapters differ"

    stage.kill("a", "b")
    for node in stage.cluster.addresses:
        stage.cluster.kill(node)
    stage.cluster.start()
    stage.adapters("ab")
    assert "restored" in stage.log("a"), "no snapshot was uploaded"
    assert hashes() == before, "the state differs after a restart"
    stage.await_objects("configmaps", 300)
    assert base64.b64decode(stage.run("kubectl get secret large -o jsonpath={.data.*}")) == large
    # Their leases expire.
    stage.await_objects("events", 0)

    stage.kill("manager", "apiserver", "a", "b")
    stage.cluster.ctl(f"backup etcd --to={stage.folder}/backup")
    stage.cluster.ctl(f"restore etcd --from={stage.folder}/backup --as=copy")
    stage.adapters("ab", "--topic=copy")
    assert hashes() == before, "the state differs after a restore"


CASES: dict[str, Callable[[Stage], None]] = {
    "transactions": lambda stage: robustness(stage, "kubernetes"),
    "leases": lambda stage: robustness(stage, "leases"),
    "planted": planted,
    "kubernetes": control_plane,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*")
    parser.add_argument("--bin", type=Path, required=True)
    parser.add_argument("--programs", type=Path, required=True, help="has adapter and checker")
    parser.add_argument("--kills", type=int, default=6)
    parser.add_argument("--stale-reads", action="store_true")
    options = parser.parse_args()
    generated_stubs.make(str(options.programs / "stubs"))
    names, failed = options.cases or list(CASES), 0
    for name in names:
        try:
            with Stage(options) as stage:
                stage.cluster.start()
                CASES[name](stage)
            print(f"ok {name}")
        except (AssertionError, subprocess.SubprocessError):
            print(f"FAILED {name}", traceback.format_exc())
            failed += 1
    print(f"{len(names) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
