"""Tests the chart, and the walk's judge and skip, without a cluster. Needs helm in PATH."""

import http.server
import json
import re
import subprocess
import tarfile
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Any

import case_report
import history
import manual
import yaml

DEPLOY = manual.ROOT / "deploy"
# Turns on each optional object, except those of the recovery.
EVERYTHING = {"topics": [{"name": "a"}], "backup": {"enabled": True, "restorePod": True},
              "networkPolicy": {"enabled": True}}
SECRET = {"secretName": "keys"}
JWT = {"jwt": {"keysConfigMap": "jwks", "issuer": "https://issuer.example"}}
OWN_JWT = {"jwt": {"kubernetes": True, "issuer": "https://kubernetes.default.svc"}}
# Values that must be refused, each after the name that the error must contain.
WRONG = [
    ("replicas", {"replicas": 0}),
    ("replicas", {"replicas": 2}),
    ("replicas", {"replicas": "3"}),
    ("replicas", {"replicas": None}),
    ("replicaCount", {"replicaCount": 3}),
    ("profile", {"profile": "tiny"}),
    ("tuning", {"tuning": "zone"}),
    ("readiness", {"readiness": "strict"}),
    ("updateStrategy", {"updateStrategy": "Recreate"}),
    ("updateStrategy", {"updateStrategy": {"type": "OnDelete"}}),
    ("service/unreadyPods", {"service": {"unreadyPods": True}}),
    ("service/tcp", {"service": {"tcp": "yes"}}),
    ("tableMemory", {"tableMemory": "256m"}),
    ("founding", {"founding": False}),
    ("recovery", {"recovery": "yes"}),
    ("mark/apiServer", {"mark": {"apiServer": "http://10.0.0.1"}}),
    ("fullnameOverride", {"fullnameOverride": "Quorum"}),
    ("fullnameOverride", {"fullnameOverride": "q" * 41}),
    ("clusterId", {"clusterId": "two words"}),
    ("image/repository", {"image": {"repository": "quorum:1"}}),
    ("image/tag", {"image": {"tag": 1.10}}),
    ("storage/size", {"storage": {"size": "20GB"}}),
    ("storageClass", {"storage": {"storageClass": "fast"}}),
    ("topics/0/name", {"topics": [{"name": "a b"}]}),
    ("topics/0/name", {"topics": [{"name": "__metadata"}]}),
    ("topics/0/partitions", {"topics": [{"name": "a", "partitions": 0}]}),
    ("topics/0/config", {"topics": [{"name": "a", "config": {"retention.ms": 1.5}}]}),
    ("retension.ms", {"topics": [{"name": "a", "config": {"retension.ms": "7d"}}]}),
    ("retention.ms", {"topics": [{"name": "a", "config": {"retention.ms": "banana"}}]}),
    *((name, {"topics": [{"name": "a", "config": {name: value}}]})
      for name, value in (("history.ms", "1MiB"), ("history.ms", -1), ("history.bytes", "-1"),
                          ("key.partitioner", "suffix"), ("deletion.protection", "yes"))),
    ("cleanup.policy", {"topics": [{"name": "a", "config": {"cleanup.policy": "delet"}}]}),
    ("resources.limits.memory", {"resources": {"limits": {"memory": "512m"}}}),
    ("drainTimeout", {"drainTimeout": "48h"}),
    ("topics[1].name", {"topics": [{"name": "a"}, {"name": "a"}]}),
    ("topics[0].replicas", {"topics": [{"name": "a", "replicas": 5}]}),
    ("backup/schedule", {"backup": {"schedule": "daily"}}),
    ("backup/keep", {"backup": {"keep": 0}}),
    ("backup/activeDeadlineSeconds", {"backup": {"activeDeadlineSeconds": "1h"}}),
    ("backup.restorePod", {"backup": {"restorePod": True}}),
    ("networkPolicy/clients/0", {"networkPolicy": {"clients": [{}]}}),
    ("monitoring.podMonitor", {"monitoring": {"rules": True}}),
    ("monitoring/dashboard", {"monitoring": {"dashboard": "yes"}}),
    ("terminationGracePeriodSeconds", {"terminationGracePeriodSeconds": 30}),
    ("drainTimeout", {"drainTimeout": "soon"}),
    ("resources/limits/memory", {"resources": {"limits": {"memory": "1GB"}}}),
    ("extraFlags/0", {"extraFlags": ["shards=1"]}),
    ("extraFlags[0]", {"extraFlags": ["--data_dir=/tmp"]}),
    ("extraEnv[0].name", {"extraEnv": [{"name": "POD_IP", "value": "x"}]}),
    ("podLabels", {"podLabels": {"app.kubernetes.io/name": "other"}}),
    ("podLabels", {"podLabels": {"team": "a"}, "commonLabels": {"team": "b"}}),
    ("enabled", {"tls": {"enabled": True}}),
    ("tls/secretName", {"tls": {"secretName": "My Keys"}}),
    ("tls/certManager", {"tls": {"certManager": "yes"}}),
    ("tls.secretName", {"tls": SECRET | {"certManager": True}}),
    ("tls/mode", {"tls": SECRET | {"mode": "off"}}),
    ("tls/access", {"tls": SECRET | {"access": "allow"}}),
    ("tls.access", {"tls": SECRET | {"mode": "dial"}}),
    ("tls/admins/0", {"tls": SECRET | {"admins": ["admin"]}}),
    ("tls/admins/0", {"tls": SECRET | {"admins": ["cn:a,cn:b"]}}),
    ("tls/admins/0", {"tls": SECRET | {"admins": ["cn:a*b"]}}),
    ("tls.admins", {"tls": {"admins": ["cn:admin"]}}),
    ("tls.mode", {"tls": {"mode": "peers"}}),
    ("tls.jwt.keysConfigMap", {"tls": JWT}),
    ("tls.jwt.keysConfigMap", {"tls": SECRET | {"jwt": {"issuer": "a"}}}),
    ("tls.jwt.issuer", {"tls": SECRET | {"jwt": {"keysConfigMap": "a"}}}),
    ("tls.jwt.issuer", {"tls": SECRET | {"jwt": {"kubernetes": True}}}),
    ("tls.jwt.kubernetes", {"tls": OWN_JWT}),
    ("tls.jwt.keysConfigMap", {"tls": SECRET | {"jwt": JWT["jwt"] | OWN_JWT["jwt"]}}),
    ("tls.peerNames", {"tls": {"peerNames": ["a"]}}),
    ("tls.peerNames", {"tls": {"certManager": True, "peerNames": ["a"]}}),
    ("tls.peerNames", {"tls": SECRET | {"peerNames": ["spiffe://a/{id}"]}}),
    ("tls/peerNames/0", {"tls": SECRET | {"peerNames": ["a,b"]}}),
    ("extraVolumes[0].name", {"extraVolumes": [{"name": "tls", "emptyDir": {}}]}),
    ("extraVolumeMounts[0].name", {"extraVolumeMounts": [{"name": "a", "mountPath": "/a"}]}),
    ("extraFlags[0]", {"tls": SECRET, "extraFlags": ["--tls_mode=accept"]}),
    ("extraEnv[0].name", {"tls": SECRET, "extraEnv": [{"name": "QUORUM_TLS_DIR", "value": "x"}]}),
]

Objects = dict[tuple[str, str], Any]


def helm(*words: str, values: object) -> "subprocess.CompletedProcess[str]":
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
        if kind in ("Pod", "Job", "CronJob", "StatefulSet"):
            found[kind, name] = pod["spec"].get("template", pod)
    return found


def node_pod(values: object) -> Any:
    return pods(render(values))["StatefulSet", "quorum"]


def jobs(values: object) -> set[str]:
    return {name for kind, name in render(values, "--no-hooks") if kind == "Job"}


def upgrade(old: object, new: object) -> "subprocess.CompletedProcess[str]":
    """Renders `new` against a mock apiserver, which has the StatefulSet of the values `old`."""
    version = {"groupVersion": "apps/v1", "version": "v1"}
    resource = {"name": "statefulsets", "kind": "StatefulSet", "namespaced": True}
    pages = {
        "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
        "/api/v1": {"groupVersion": "v1",
                    "resources": [{"name": "services", "kind": "Service", "namespaced": True}]},
        "/apis": {"groups": [{"name": "apps", "versions": [version]}]},
        "/apis/apps/v1": {"groupVersion": "apps/v1", "resources": [resource]},
        "/apis/apps/v1/namespaces/default/statefulsets/quorum":
            render(old)["StatefulSet", "quorum"],
    }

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
                    f"--kube-apiserver=http://127.0.0.1:{server.server_port}", "quorum", values=new)
        server.shutdown()
    return done


class ChartTest(unittest.TestCase):
    maxDiff = None

    def test_lint(self) -> None:
        for values in ({}, EVERYTHING, {"recovery": True}, manual.example_values(),
                       EVERYTHING | {"tls": {"certManager": True} | JWT}):
            done = helm("lint", "--strict", values=values)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_install_and_upgrade_render_the_same(self) -> None:
        self.assertEqual(render(EVERYTHING), render(EVERYTHING, "--is-upgrade"))

    def test_wrong_values_are_refused_by_name(self) -> None:
        for name, values in WRONG:
            done = helm("template", "quorum", values=values)
            self.assertNotEqual(done.returncode, 0, values)
            self.assertIn(name, done.stderr, values)

    def test_plain_manifests_are_those_of_the_chart(self) -> None:
        def texts(folder: Path) -> dict[str, str]:
            return {path.name: path.read_text() for path in folder.iterdir()}

        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([DEPLOY / "render.sh", folder, "--namespace=prod"], check=True)
            fresh = texts(Path(folder))
        self.assertEqual(texts(DEPLOY / "kubernetes"), fresh, "run deploy/render.sh")
        self.assertEqual(by_name("---\n".join(fresh.values())), render({}, "--no-hooks"))

    def test_each_object_names_the_namespace_that_helm_got(self) -> None:
        values = EVERYTHING | {"tls": {"certManager": True},
                               "monitoring": {"podMonitor": True, "rules": True, "dashboard": True}}
        for given, named in (("123", "123"), ("default", None)):
            objects = render(values, "-n", given) | render({"recovery": True}, "-n", given)
            for key, found in objects.items():
                self.assertEqual(found["metadata"].get("namespace"), named, key)

    def test_monitoring_has_the_shipped_files_and_watches_its_own_pods(self) -> None:
        wanted = {"podMonitor": True, "rules": True, "dashboard": True, "labels": {"release": "p"}}
        objects = render({"monitoring": wanted}, "--namespace=ns", release="quorum-a")
        monitor = objects["PodMonitor", "quorum-a"]
        rules = objects["PrometheusRule", "quorum-a"]
        dashboard = objects["ConfigMap", "quorum-a-dashboard"]
        nodes = objects["StatefulSet", "quorum-a"]["spec"]
        self.assertEqual(monitor["spec"]["selector"], nodes["selector"])
        self.assertIn({"name": monitor["spec"]["podMetricsEndpoints"][0]["port"],
                       "containerPort": 7201}, nodes["template"]["spec"]["containers"][0]["ports"])
        shipped = DEPLOY / "chart/monitoring"
        own = (shipped / "rules.yaml").read_text().replace('=~".*quorum.*"', '="ns/quorum-a"')
        own = own.replace('cronjob=~".*quorum.*-backup"',
                          'namespace="ns", cronjob="quorum-a-backup"')
        self.assertNotIn(".*quorum", own)
        self.assertEqual(rules["spec"], yaml.safe_load(own))
        self.assertEqual(dashboard["data"]["quorum.json"], (shipped / "dashboard.json").read_text())
        self.assertEqual(dashboard["metadata"]["labels"]["grafana_dashboard"], "1")
        for found in (monitor, rules, dashboard):
            self.assertEqual(found["metadata"]["labels"]["release"], "p")

    def test_immutable_fields_are_those_of_13b958d(self) -> None:
        with tarfile.open(Path(__file__).with_name("manifests-13b958d.tar.gz")) as archive:
            files = filter(None, map(archive.extractfile, archive))
            old = by_name("---\n".join(file.read().decode() for file in files))
        # The apiserver has added these. Argo CD needs them in the manifest.
        (claim,) = old["StatefulSet", "quorum"]["spec"]["volumeClaimTemplates"]
        claim.update(apiVersion="v1", kind="PersistentVolumeClaim")
        for values in ({}, EVERYTHING | {"profile": "small", "commonLabels": {"team": "a"}}):
            new = render(values)
            for key, fields in {
                ("StatefulSet", "quorum"):
                    ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"),
                ("Service", "quorum"): ("clusterIP",),
                ("Service", "quorum-peers"): ("clusterIP",),
            }.items():
                for field in fields:
                    self.assertEqual(new[key]["spec"][field], old[key]["spec"][field], field)

    def test_selectors_find_only_the_nodes_of_their_release(self) -> None:
        ours, theirs = render(EVERYTHING), render(EVERYTHING, release="other")
        self.assertEqual(set(ours) & set(theirs), set())
        for (kind, _), found in ours.items():
            if kind in ("Service", "StatefulSet", "PodDisruptionBudget"):
                selector = found["spec"]["selector"]
                wanted = selector.get("matchLabels", selector).items()
                self.assertEqual([key for key, pod in pods(ours | theirs).items()
                                  if wanted <= pod["metadata"]["labels"].items()],
                                 [("StatefulSet", "quorum")])

    def test_each_pod_has_resources_and_the_shared_values(self) -> None:
        shared = {"imagePullSecrets": [{"name": "s"}], "nodeSelector": {"a": "b"},
                  "tolerations": [{"operator": "Exists"}], "priorityClassName": "high"}
        values = EVERYTHING | shared | {"commonLabels": {"team": "a"},
                                        "image": {"repository": "localhost:5000/q", "tag": "1"}}
        found = pods(render(values) | render(values | {"recovery": True}))
        self.assertEqual(len(found), 10)
        for pod in found.values():
            self.assertEqual({name: pod["spec"][name] for name in shared}, shared)
            self.assertEqual(pod["metadata"]["labels"]["team"], "a")
            self.assertIs(pod["spec"]["automountServiceAccountToken"], False)
            for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", []):
                self.assertEqual(container["image"], "localhost:5000/q:1")
                self.assertEqual(set(container["resources"]["requests"]), {"cpu", "memory"})
                self.assertIn("memory", container["resources"]["limits"])

    def test_pods_prefer_x86_but_do_not_need_it(self) -> None:
        x86 = {"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]}
        preferred = {"preferredDuringSchedulingIgnoredDuringExecution":
                     [{"weight": 100, "preference": {"matchExpressions": [x86]}}]}
        values = EVERYTHING | {"affinity": {"podAffinity": {}}}
        for pod in pods(render(values) | render(EVERYTHING | {"recovery": True})).values():
            self.assertNotIn("nodeSelector", pod["spec"])
            self.assertEqual(pod["spec"]["affinity"]["nodeAffinity"], preferred)
        own = {"nodeAffinity": {}, "podAntiAffinity": {}}
        self.assertEqual(node_pod({"affinity": own})["spec"]["affinity"], own)
        for selector in (None, {"kubernetes.io/arch": None}):
            self.assertNotIn("nodeSelector", node_pod({"nodeSelector": selector})["spec"])

    def test_another_affinity_still_prefers_separate_machines(self) -> None:
        def rule(values: object) -> Any:
            return node_pod(values)["spec"]["affinity"]["podAntiAffinity"]

        (term,) = rule({})["requiredDuringSchedulingIgnoredDuringExecution"]
        for kind in ("nodeAffinity", "podAffinity"):
            self.assertEqual(rule({"affinity": {kind: {}}}),
                             {"preferredDuringSchedulingIgnoredDuringExecution":
                              [{"weight": 100, "podAffinityTerm": term}]})

    def test_only_a_founder_with_a_mark_gets_a_token(self) -> None:
        spec = node_pod({})["spec"]
        self.assertEqual([[mount["name"] for mount in container["volumeMounts"]]
                          for container in spec["initContainers"] + spec["containers"]],
                         [["data", "account"], ["data"]])
        for values in ({"founding": "never"}, {"mark": {"enabled": False}}):
            self.assertNotIn("volumes", node_pod(values)["spec"])
            self.assertNotIn("Role", [kind for kind, _ in render(values)])

    def test_scaling_leaves_the_pods_as_they_are(self) -> None:
        self.assertEqual(node_pod({"replicas": 3}), node_pod({"replicas": 7}))

    def test_on_delete_changes_only_the_strategy_and_so_restarts_no_pod(self) -> None:
        wanted = render(EVERYTHING)
        spec = wanted["StatefulSet", "quorum"]["spec"]
        self.assertEqual(spec["updateStrategy"], {"type": "RollingUpdate"})
        spec["updateStrategy"] = {"type": "OnDelete"}
        self.assertEqual(render(EVERYTHING | {"updateStrategy": "OnDelete"}), wanted)

    def test_backups_of_each_minute_neither_overlap_nor_pile_up(self) -> None:
        values = {"backup": {"enabled": True, "schedule": "* * * * *", "keep": 60}}
        objects = render(values)
        wanted = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid",
                  "successfulJobsHistoryLimit": 3, "failedJobsHistoryLimit": 3}
        spec = objects["CronJob", "quorum-backup"]["spec"]
        self.assertEqual({name: spec.get(name) for name in wanted}, wanted)
        container, = pods(objects)["CronJob", "quorum-backup"]["spec"]["containers"]
        self.assertIn("--keep=60", container["command"])

    def test_a_backup_has_a_deadline_only_on_request(self) -> None:
        for given in ({}, {"activeDeadlineSeconds": None}, {"activeDeadlineSeconds": 10**6}):
            found = render({"backup": {"enabled": True} | given})["CronJob", "quorum-backup"]
            self.assertEqual(found["spec"]["jobTemplate"]["spec"].get("activeDeadlineSeconds"),
                             given.get("activeDeadlineSeconds"))

    def test_a_changed_job_has_a_new_name(self) -> None:
        first = {"topics": [{"name": "a"}]}
        for change in ({"topics": [{"name": "b"}]}, {"image": {"tag": "9"}},
                       {"commonLabels": {"a": "b"}}):
            self.assertEqual(len(jobs(first) | jobs(first | change)), 2, change)
        self.assertEqual(jobs(first), jobs(first | {"replicas": 5}))

    def test_large_numbers_of_a_topic_keep_their_digits(self) -> None:
        topic = {"name": "a", "partitions": 3, "config": {"retention.bytes": 10**12}}
        text = render({"topics": [topic]})["ConfigMap", "quorum-topics"]["data"]["topics.json"]
        self.assertEqual(json.loads(text),
                         {"topics": [topic | {"config": {"retention.bytes": "1000000000000"}}]})

    def test_a_topic_takes_every_setting_of_the_reference(self) -> None:
        page = (manual.ROOT / "docs/reference.md").read_text()
        defaults = dict(re.findall(r"(?m)^\| `(\w+\.[\w.]+)` \| `(\S+)` \|", page))
        self.assertLessEqual({"cleanup.policy", "key.leases"}, set(defaults))
        keys = {"key.partitioner": "murmur2", "key.leases": "true", "history.ms": "1d",
                "history.bytes": "64MiB"}
        for config in defaults, keys, {"key.partitioner": "prefix", "deletion.protection": "true"}:
            unquoted = {name: yaml.safe_load(value) for name, value in config.items()}
            for written in config, unquoted:
                objects = render({"topics": [{"name": "a", "config": written}]})
                text = objects["ConfigMap", "quorum-topics"]["data"]["topics.json"]
                self.assertEqual(json.loads(text)["topics"][0]["config"], config)

    def test_an_empty_list_of_peers_admits_nobody(self) -> None:
        policy = render({"networkPolicy": {"enabled": True, "clients": []}})
        (rule,) = policy["NetworkPolicy", "quorum"]["spec"]["ingress"]
        self.assertEqual([peer["podSelector"]["matchLabels"] for peer in rule["from"]],
                         [{"app.kubernetes.io/name": name} for name in ("quorum", "quorum-tools")])


class ServicesTest(unittest.TestCase):
    def services(self, values: object) -> dict[str, Any]:
        return {name: found["spec"] for (kind, name), found in render(values).items()
                if kind == "Service"}

    def test_which_services_list_unready_pods(self) -> None:
        connected = {"readiness": "connected"}
        for values, wanted in (
            ({}, {"quorum"}),
            (connected, set()),
            ({"service": {"unreadyPods": "never"}}, set()),
            (connected | {"service": {"unreadyPods": "always"}}, {"quorum", "quorum-any"}),
        ):
            self.assertEqual({name for name, spec in self.services(values).items()
                              if spec.get("publishNotReadyAddresses")}, wanted | {"quorum-peers"})

    def test_jobs_find_unready_pods_and_the_test_takes_the_way_of_clients(self) -> None:
        for (kind, name), pod in pods(render(EVERYTHING)).items():
            if kind != "StatefulSet":
                address = "quorum:7101" if name == "quorum-test" else "quorum-peers:7101"
                self.assertIn({"name": "QUORUM_BOOTSTRAP", "value": address},
                              pod["spec"]["containers"][0]["env"])

    def test_a_mesh_finds_each_port_of_a_node_as_tcp(self) -> None:
        for values, of_clients in (({}, "kubernetes.io/h2c"), ({"tls": SECRET}, "tcp"),
                                   ({"service": {"tcp": True}}, "tcp")):
            (node,) = node_pod(values)["spec"]["containers"]
            self.assertEqual(
                {name: {port["port"]: port["appProtocol"] for port in spec["ports"]}
                 for name, spec in self.services(values).items()},
                {"quorum-peers": {port["containerPort"]: "tcp" for port in node["ports"]},
                 "quorum": {7101: of_clients}, "quorum-any": {7101: of_clients}})


class TuningTest(unittest.TestCase):
    def flags(self, values: object) -> list[str]:
        """The flags that a node has beyond those of the default values."""
        default, args = (node_pod(given)["spec"]["containers"][0]["args"] for given in ({}, values))
        self.assertEqual(args[:len(default)], default)
        return list(args[len(default):])

    def test_the_stricter_readiness_is_a_choice(self) -> None:
        for value, name, path in ((None, "readiness", "/readyz"),
                                  ("connected", "connected", "/readyz/connected")):
            plain, secured = (node_pod({"readiness": value, "tls": tls})["spec"]["containers"][0]
                              for tls in ({}, SECRET))
            self.assertEqual(plain["readinessProbe"]["grpc"]["service"], name)
            self.assertEqual(secured["readinessProbe"]["httpGet"]["path"], path)

    def test_table_memory_takes_the_sizes_of_kubernetes_and_of_quorumd(self) -> None:
        for size in ("256Mi", "256MiB"):
            self.assertEqual(self.flags({"tableMemory": size}), ["--table-memory=256MiB"])

    def test_each_tuning_keeps_its_flags(self) -> None:
        names = ("fetch-timeout", "request-timeout", "election-timeout", "election-backoff-max",
                 "fetch-max-wait")
        for tuning, times in (("zones", (600, 600, 300, 300, 150)),
                              ("halved", (1000, 1000, 500, 500, 250))):
            self.assertEqual(self.flags({"tuning": tuning}),
                             [f"--{name}-ms={ms}" for name, ms in zip(names, times, strict=True)])
        (flag,) = self.flags({"tuning": "regions"})
        self.assertIn(f"`{flag}`", (manual.ROOT / "docs/operations/sizing.md").read_text())

    def test_extra_flags_come_last(self) -> None:
        flag = "--watermark-delay-ms=100"
        self.assertEqual(self.flags({"tuning": "regions", "extraFlags": [flag]})[1:], [flag])

    def test_the_values_of_an_older_chart_mean_the_default(self) -> None:
        self.assertEqual(render(dict.fromkeys(("tuning", "service", "updateStrategy"))), render({}))

    def test_pods_and_replicas_spread_over_the_same_label(self) -> None:
        for tuning in ("zones", "regions"):
            label = "topology.kubernetes.io/" + tuning.removesuffix("s")
            spec = node_pod({"tuning": tuning})["spec"]
            self.assertEqual(spec["topologySpreadConstraints"][0]["topologyKey"], label)
            rack = {"fieldRef": {"fieldPath": f"metadata.labels['{label}']"}}
            self.assertIn({"name": "RACK", "valueFrom": rack}, spec["containers"][0]["env"])

    def test_a_running_cluster_cannot_skip_a_step(self) -> None:
        zones, by_hand = {"tuning": "zones"}, {"extraFlags": ["--fetch_timeout_ms=1000"]}
        # Helm gets this far only if the chart has rendered. The mock cannot validate objects.
        accepted = "unable to build kubernetes objects from release manifest"
        for old, new, error in (
            ({}, zones, "2000 to 600 ms"),
            (zones, {"tuning": "regions"}, "600 to 2000 ms"),
            ({}, {"tls": SECRET}, "from none to all"),
            ({}, {"tuning": "halved"}, accepted),
            ({"tuning": "halved"}, zones, accepted),
            (zones, zones, accepted),
            (by_hand, zones, accepted),
            (zones, by_hand, accepted),
            ({"replicas": 1}, zones | {"replicas": 1}, accepted),
        ):
            self.assertIn(error, upgrade(old, new).stderr, (old, new))


class TlsTest(unittest.TestCase):
    def holders(self, values: object) -> set[str]:
        """The middle names of the pods that mount the key."""
        return {f"{name}-node".split("-")[1] for (_, name), pod in pods(render(values)).items()
                if any("secret" in volume for volume in pod["spec"].get("volumes", []))}

    def test_only_pods_that_call_a_node_get_the_key(self) -> None:
        self.assertEqual(self.holders(EVERYTHING), set())
        self.assertEqual(self.holders(EVERYTHING | {"tls": SECRET}),
                         {"node", "topics", "backup", "restore", "resize", "test"})
        self.assertEqual(self.holders({"tls": SECRET, "recovery": True}), {"node", "test"})

    def test_the_hook_of_the_first_step_reaches_nodes_without_tls(self) -> None:
        first = render({"tls": {"certManager": True, "mode": "accept", "access": "audit"}})
        self.assertEqual(first["Job", "quorum-resize"], render({})["Job", "quorum-resize"])

    def test_only_the_hook_starts_before_its_secret(self) -> None:
        found = pods(render(EVERYTHING | {"tls": SECRET}))
        self.assertEqual({name for (_, name), pod in found.items()
                          for volume in pod["spec"].get("volumes", [])
                          if volume.get("secret", {}).get("optional")}, {"quorum-resize"})

    def test_a_node_fetches_the_keys_of_kubernetes_with_its_token(self) -> None:
        for founding in ("auto", "never"):
            spec = node_pod({"tls": SECRET | OWN_JWT, "founding": founding})["spec"]
            (node,) = spec["containers"]
            self.assertEqual([flag for flag in node["args"] if "jwt" in flag], [
                "--jwt-kube-api=https://kubernetes.default.svc:443",
                "--jwt-issuer=https://kubernetes.default.svc", "--jwt-audience=quorum"])
            self.assertIn("account", [mount["name"] for mount in node["volumeMounts"]])
            self.assertIn("account", [volume["name"] for volume in spec["volumes"]])
        (node,) = node_pod({"tls": SECRET | JWT})["spec"]["containers"]
        self.assertNotIn("account", [mount["name"] for mount in node["volumeMounts"]])

    def test_nodes_and_tools_expect_the_same_peer_name(self) -> None:
        names = ["spiffe://corp/ns/a/sa/quorum", "old.corp"]
        found = pods(render(EVERYTHING | {"tls": SECRET | {"peerNames": names}}))
        (node,) = found["StatefulSet", "quorum"]["spec"]["containers"]
        self.assertIn("--peer-names=" + ",".join(names), node["args"])
        self.assertEqual({variable["value"] for pod in found.values()
                          for variable in pod["spec"]["containers"][0]["env"]
                          if variable["name"] == "QUORUM_TLS_SERVER_NAME"}, {names[0]})

    def test_a_further_volume_reaches_the_node(self) -> None:
        volume = {"name": "public", "secret": {"secretName": "public"}}
        mount = {"name": "public", "mountPath": "/etc/public"}
        for values in ({"tls": SECRET}, {"founding": "never"}):
            pod = node_pod(values | {"extraVolumes": [volume], "extraVolumeMounts": [mount]})
            self.assertIn(volume, pod["spec"]["volumes"])
            self.assertIn(mount, pod["spec"]["containers"][0]["volumeMounts"])

    def test_the_notes_recommend_the_network_policy(self) -> None:
        for enabled in (False, True):
            notes = helm("install", "--dry-run=client", "quorum",
                         values={"tls": SECRET, "networkPolicy": {"enabled": enabled}})
            self.assertEqual(notes.returncode, 0, notes.stderr)
            self.assertEqual("Set networkPolicy.enabled" in notes.stdout, not enabled)

    def test_clients_do_not_reach_the_peer_port(self) -> None:
        policy = {"enabled": True, "monitoring": [{"podSelector": {}}]}
        rules = render({"tls": SECRET, "networkPolicy": policy})["NetworkPolicy", "quorum"]
        self.assertEqual([[port["port"] for port in rule["ports"]]
                          for rule in rules["spec"]["ingress"]],
                         [[7101, 7201, 7301], [7101], [7201]])

    def test_cert_manager_makes_the_secret_and_the_name_that_the_pods_expect(self) -> None:
        objects = render({"tls": {"certManager": True}, "clusterId": "a:b/c"})
        pod = pods(objects)["StatefulSet", "quorum"]["spec"]
        secret = pod["volumes"][0]["secret"]["secretName"]
        by_secret = {found["spec"]["secretName"]: found["spec"]
                     for (kind, _), found in objects.items() if kind == "Certificate"}
        node = by_secret[secret]
        self.assertEqual(node["uris"], ["urn:quorum:a%3Ab%2Fc:nodes"])
        self.assertIn({"name": "QUORUM_TLS_SERVER_NAME", "value": node["uris"][0]},
                      pod["containers"][0]["env"])
        self.assertIn("quorum", node["dnsNames"])
        self.assertLessEqual({"server auth", "client auth"}, set(node["usages"]))
        ca = by_secret[objects["Issuer", node["issuerRef"]["name"]]["spec"]["ca"]["secretName"]]
        self.assertEqual([ca["isCA"], ca["privateKey"]["rotationPolicy"]], [True, "Never"])
        self.assertEqual(objects["Issuer", ca["issuerRef"]["name"]]["spec"], {"selfSigned": {}})


class HistoryTest(unittest.TestCase):
    def test_faults_are_found(self) -> None:
        self.assertIsNone(history.first_fault("123", 3))
        for values, fault in (("124", "3 is lost"), ("12", "3 to 3 are lost"),
                              ("1223", "2 is doubled"), ("132", "3 comes before record 2")):
            self.assertIn(fault, history.first_fault(list(values), 3) or "")

    def test_a_pause_belongs_to_the_step_in_which_it_ends(self) -> None:
        self.assertEqual(history.longest_pause([0, 10, 11, 14], since=5), 10)
        self.assertEqual(history.longest_pause([0, 10, 11, 14], since=10), 3)


class SkipTest(unittest.TestCase):
    def test_cgroup_v2_counts_as_a_skip_and_warns_on_github(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "cgroup.controllers").touch()
        script = 'source tests/kube/cluster/obstacles.bash; report_skip "$(obstacle "$0" "$0")"'
        words = ["env", "GITHUB_ACTIONS=true", "bash", "-euc", script, str(root)]
        output = subprocess.check_output(words, cwd=manual.ROOT, text=True)
        self.assertRegex(output, r"^1 skipped, .*cgroup v2.*\n::warning .*cgroup v2")


if __name__ == "__main__":
    case_report.main()
