"""Renders the chart without a cluster, and has values that several tests use."""

import http.server
import json
import subprocess
import threading
from typing import Any

import manual
import yaml

DEPLOY = manual.ROOT / "deploy"
# Turns on each optional object of the release's namespace, except those of a restore or a recovery.
EVERYTHING = {"topics": [{"name": "a"}], "backup": {"enabled": True},
              "networkPolicy": {"enabled": True}, "clientNamespaces": ["default"]}
RESTORING = {"backup": {"enabled": True, "restorePod": True}}
SECRET = {"secretName": "keys"}
NO_TLS = {"generate": False}
PLAIN = manual.PLAIN
JWT = {"jwt": {"keysConfigMap": "jwks", "issuer": "https://issuer.example"}}
OWN_JWT = {"jwt": {"kubernetes": True, "issuer": "https://kubernetes.default.svc"}}
PROMETHEUS = {"namespaceSelector": {"matchLabels": {"team": "monitoring"}}}
# Helm gets this far only if the chart has rendered. The mock apiserver cannot validate objects.
ACCEPTED = "unable to build kubernetes objects from release manifest"

Objects = dict[tuple[str, str], Any]


def helm(*words: str, values: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["helm", *words, str(DEPLOY / "chart"), "--values=-"],
                          input=json.dumps(values), text=True, capture_output=True, check=False)


def by_name(text: str) -> Objects:
    return {(found["kind"], found["metadata"]["name"]): found
            for found in yaml.safe_load_all(text) if found}


def render(values: object, *words: str, release: str = "quorum") -> Objects:
    done = helm("template", "--namespace=default", *words, release, values=values)
    assert done.returncode == 0, done.stderr
    return by_name(done.stdout)


def pods(objects: Objects) -> Objects:
    """The pods and the templates of pods."""
    found = {}
    for (kind, name), pod in objects.items():
        if kind == "CronJob":
            pod = pod["spec"]["jobTemplate"]
        if kind in ("Pod", "Job", "CronJob", "Deployment", "StatefulSet"):
            found[kind, name] = pod["spec"].get("template", pod)
    return found


def node_pod(values: object) -> Any:
    return pods(render(values))["StatefulSet", "quorum"]


def jobs(values: object) -> set[str]:
    return {name for kind, name in render(values, "--no-hooks") if kind == "Job"}


def upgrade(old: object, new: object, orphaned: bool = False) -> subprocess.CompletedProcess[str]:
    """Renders `new` against a mock apiserver, which has the StatefulSet of the values `old`, or
    only its first pod."""
    running = render(old)["StatefulSet", "quorum"]
    return install(new, {("Pod", "quorum-1"): running["spec"]["template"]}
                   | ({} if orphaned else {("StatefulSet", "quorum"): running}))


def install(values: object, existing: Objects) -> subprocess.CompletedProcess[str]:
    """Renders `values` against a mock apiserver, which has the objects `existing`."""
    core = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True}
            for kind in ("Pod", "ConfigMap", "Secret", "PersistentVolumeClaim")]
    version = {"groupVersion": "apps/v1", "version": "v1"}
    resource = {"name": "statefulsets", "kind": "StatefulSet", "namespaced": True}
    pages = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api/v1": {"groupVersion": "v1", "resources": core},
        "/apis": {"groups": [{"name": "apps", "versions": [version]}]},
        "/apis/apps/v1": {"groupVersion": "apps/v1", "resources": [resource]},
    }
    for (kind, name), found in existing.items():
        api = "/apis/apps/v1" if kind == "StatefulSet" else "/api/v1"
        pages[f"{api}/namespaces/default/{kind.lower()}s/{name}"] = (
            {"apiVersion": "v1", "kind": kind} | found)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            page = pages.get(self.path.partition("?")[0])
            self.send_response_only(200 if page else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(page or {}).encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        done = helm("template", "--dry-run=server", "--kubeconfig=/dev/null", "--namespace=default",
                    f"--kube-apiserver=http://127.0.0.1:{server.server_port}", "quorum",
                    values=values)
        server.shutdown()
    return done
