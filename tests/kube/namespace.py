"""A namespace of the test cluster, and a folder in which its user types commands."""

import json
import os
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import manual
import yaml

# The limit of each command and each wait. It is far above their usual time, and below the ten
# minutes for which a pod that misses SIGTERM would stay.
PATIENCE_SECONDS = 300
# The nodes would wait a minute before they replace a volume, or give replicas to new nodes.
HASTE = ["--replace-after-ms=5000", "--balance-after-ms=3000"]


class Failure(Exception):
    """A step has not done what the manual says."""


def expect(holds: object, complaint: str) -> None:
    if not holds:
        raise Failure(complaint)


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        expect(time.monotonic() < deadline, f"waited {PATIENCE_SECONDS} s in vain until {what}")
        time.sleep(0.5)


class Namespace:
    """Enforces the Pod Security level `restricted`. Its folder has a copy of deploy/."""

    def __init__(self, name: str, scratch: Path) -> None:
        self.name = name
        self.folder = scratch / name
        self.followed: set[tuple[str, int]] = set()
        shutil.copytree(manual.ROOT / "deploy", self.folder / "deploy")
        config = yaml.safe_load(Path(os.environ["KUBECONFIG"]).read_text())
        config["contexts"][0]["context"]["namespace"] = name
        self.api_server = config["clusters"][0]["cluster"]["server"]
        self.write("kubeconfig", config).chmod(0o600)
        self.environment = os.environ | {"KUBECONFIG": str(self.folder / "kubeconfig")}
        self.run(f"""kubectl create namespace {name}
                     kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted
                     kubectl wait --for=create serviceaccount/default""")

    def write(self, name: str, document: object) -> Path:
        (self.folder / name).write_text(yaml.safe_dump(document))
        return self.folder / name

    def write_values(self, values: dict[str, Any]) -> None:
        """The test cluster has no kube-proxy, so the apiserver's usual address leads nowhere."""
        self.write("values.yaml", values | {"mark": {"apiServer": self.api_server},
                                            "extraFlags": HASTE + values.get("extraFlags", [])})

    def attempt(self, script: str, given: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["timeout", "-v", str(PATIENCE_SECONDS), "bash", "-euo", "pipefail", "-c", script],
            cwd=self.folder, env=self.environment, input=given, text=True, capture_output=True,
            check=False)

    def run(self, script: str, given: str = "") -> str:
        """Returns the standard output of a script that must succeed."""
        done = self.attempt(script, given)
        expect(done.returncode == 0, f"{script}\nfailed:\n{done.stdout[-2000:]}{done.stderr}")
        return done.stdout

    def refused(self, script: str, reason: str) -> None:
        done = self.attempt(script)
        expect(done.returncode != 0 and reason in done.stdout + done.stderr,
               f"{script}\nmust fail with {reason!r}, but printed:\n{done.stdout}{done.stderr}")

    def follow(self, title: str, place: int = 0, **variables: str) -> str:
        """Runs a block of the manual."""
        block = manual.blocks()[title, place]
        self.followed.add((title, place))
        settings = "".join(f"{name}='{value}'\n" for name, value in variables.items())
        printed = self.run(settings + block.commands)
        for line in block.expected:
            expect(line in printed, f"{block.commands}\ndid not print {line!r}, but:\n{printed}")
        return printed

    def create(self, document: object) -> None:
        self.run("kubectl create -f -", json.dumps(document))

    def get(self, what: str) -> Any:
        return json.loads(self.run(f"kubectl get {what} -o json"))

    def await_log(self, pod: str, text: str) -> None:
        wait_until(f"the log of {pod} says {text!r}", lambda: text in self.attempt(
            f"kubectl logs {pod} -c format; kubectl logs {pod} -c quorumd").stdout)

    def describe(self) -> str:
        """The state of the namespace, for a person who looks at a failure."""
        return self.attempt("""
            set +e
            kubectl get pods,jobs,persistentvolumeclaims -o wide
            kubectl get events --field-selector=type=Warning --sort-by=.lastTimestamp | tail -n 15
            for pod in $(kubectl get pods -o name); do
              echo "--- $pod"
              kubectl logs "$pod" --all-containers --ignore-errors --tail=20 | cut -c1-240
            done""").stdout
