"""Tests the chart, and the walk's judge and skip, without a cluster. Needs helm in PATH."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import case_report
import history
import manual
import yaml
from certificate_cases import CertificateTest
from client_cases import GrantsTest, NamespacesTest
from rendering import (ACCEPTED, DEPLOY, EVERYTHING, JWT, NO_TLS, OWN_JWT, PLAIN, PROMETHEUS,
                       RESTORING, SECRET, by_name, helm, jobs, node_pod, pods, render, upgrade)
from tls_cases import DefaultsTest, TlsTest

# The runner finds these cases among this module's names.
__all__ = ["CertificateTest", "DefaultsTest", "GrantsTest", "NamespacesTest", "TlsTest"]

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
                          ("key.partitioner", "suffix"), ("deletion.protection", "yes"),
                          ("tenant.bytes", 0), ("tenant.bytes", "1d"))),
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
    ("tls.admins", {"tls": NO_TLS | {"admins": ["cn:admin"]}}),
    ("tls.mode", {"tls": NO_TLS | {"mode": "peers"}}),
    ("tls.jwt.keysConfigMap", {"tls": NO_TLS | JWT}),
    ("tls.jwt.keysConfigMap", {"tls": SECRET | {"jwt": {"issuer": "a"}}}),
    ("tls.jwt.issuer", {"tls": SECRET | {"jwt": {"keysConfigMap": "a"}}}),
    ("tls/generate", {"tls": {"generate": "no"}}),
    ("networkPolicy/enabled", {"networkPolicy": {"enabled": "false"}}),
    ("networkPolicy/clients", {"networkPolicy": {"clients": "all"}}),
    ("networkPolicy.monitoring", {"monitoring": {"podMonitor": True}}),
    ("extraFlags[0]", {"extraFlags": ["--insecure"]}),
    ("tls.jwt.kubernetes", {"tls": NO_TLS | OWN_JWT}),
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


class ChartTest(unittest.TestCase):
    maxDiff = None

    def test_lint(self) -> None:
        for values in ({}, PLAIN, EVERYTHING, {"recovery": True}, manual.example_values(),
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
            subprocess.run([DEPLOY / "render.sh", folder, "--set=tls.generate=false"], check=True)
            plain = texts(Path(folder))
        self.assertEqual(by_name("---\n".join(plain.values())), render(PLAIN, "--no-hooks"))
        self.assertEqual(texts(DEPLOY / "kubernetes"), fresh, "run deploy/render.sh")
        self.assertEqual(by_name("---\n".join(fresh.values())), render({}, "--no-hooks"))

    def test_plain_manifests_have_the_certificates_and_name_what_they_omit(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        words = [DEPLOY / "render.sh", folder, "--namespace=default", "--set=tls.certManager=true"]
        for more, omitted in (
            ([], []),
            (["--set=backup.enabled=true,clientNamespaces={shop},monitoring.dashboard=true"],
             ["backup.yaml", "clients.yaml", "monitoring.yaml"]),
        ):
            done = subprocess.run(words + more, check=True, text=True, capture_output=True)
            self.assertEqual(re.findall(r"omit (\S+),", done.stderr), omitted)
            if not omitted:
                self.assertEqual(by_name("---\n".join(map(Path.read_text, folder.iterdir()))),
                                 render({"tls": {"certManager": True}}, "--no-hooks"))

    def test_each_object_names_the_namespace_that_helm_got(self) -> None:
        values = EVERYTHING | {"tls": {"certManager": True}, "clientNamespaces": [],
                               "monitoring": {"podMonitor": True, "rules": True, "dashboard": True}}
        for given, named in (("123", "123"), ("default", None)):
            objects = render(values, "-n", given)
            objects |= render(RESTORING | {"recovery": True}, "-n", given)
            for key, found in objects.items():
                self.assertEqual(found["metadata"].get("namespace"), named, key)

    def test_monitoring_has_the_shipped_files_and_watches_its_own_pods(self) -> None:
        wanted = {"podMonitor": True, "rules": True, "dashboard": True, "labels": {"release": "p"}}
        objects = render({"monitoring": wanted, "networkPolicy": {"monitoring": [PROMETHEUS]}},
                         "--namespace=ns", release="quorum-a")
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

    def test_immutable_fields_are_those_of_the_last_release(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = manual.unpack_last_release(Path(folder)).glob("kubernetes/*.yaml")
            old = by_name("---\n".join(file.read_text() for file in files))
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
        found = pods(render(values) | render(values | RESTORING | {"recovery": True}))
        self.assertEqual(len(found), 13)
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
        spec = node_pod(PLAIN)["spec"]
        self.assertEqual([[mount["name"] for mount in container["volumeMounts"]]
                          for container in spec["initContainers"] + spec["containers"]],
                         [["data", "account"], ["data"]])
        for values in ({"founding": "never"}, {"mark": {"enabled": False}}):
            self.assertNotIn("volumes", node_pod(values | PLAIN)["spec"])
            self.assertNotIn("Role", [kind for kind, _ in render(values | PLAIN)])

    def test_scaling_leaves_the_pods_as_they_are(self) -> None:
        self.assertEqual(node_pod({"replicas": 3}), node_pod({"replicas": 7}))

    def test_on_delete_changes_only_the_strategy_and_so_restarts_no_pod(self) -> None:
        wanted = render(EVERYTHING)
        spec = wanted["StatefulSet", "quorum"]["spec"]
        self.assertEqual(spec["updateStrategy"],
                         {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}})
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
        first = PLAIN | {"topics": [{"name": "a"}]}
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
        # A default may be the value of another setting.
        defaults = {name: defaults.get(value, value) for name, value in defaults.items()}
        keys = {"key.partitioner": "murmur2", "key.leases": "true", "history.ms": "1d",
                "history.bytes": "64MiB"}
        tenants = {"key.partitioner": "prefix", "tenant.bytes": "8MiB",
                   "deletion.protection": "true"}
        for config in defaults, keys, tenants:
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
        objects = render(EVERYTHING | PLAIN) | render(RESTORING | PLAIN)
        for (kind, name), pod in pods(objects).items():
            if kind != "StatefulSet":
                address = "quorum:7101" if name == "quorum-test" else "quorum-peers:7101"
                self.assertIn({"name": "QUORUM_BOOTSTRAP", "value": address},
                              pod["spec"]["containers"][0]["env"])

    def test_a_mesh_finds_each_port_of_a_node_as_tcp(self) -> None:
        for values, of_clients in ((PLAIN, "kubernetes.io/h2c"), ({}, "tcp"),
                                   (PLAIN | {"service": {"tcp": True}}, "tcp")):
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
                              for tls in (NO_TLS, SECRET))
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
        self.assertIn(f" {flag},", (DEPLOY / "chart/values.yaml").read_text())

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
        for old, new, error in (
            ({}, zones, "2000 to 600 ms"),
            (zones, {"tuning": "regions"}, "600 to 2000 ms"),
            (PLAIN, {"tls": SECRET}, "from none to all"),
            ({}, {"tuning": "halved"}, ACCEPTED),
            ({"tuning": "halved"}, zones, ACCEPTED),
            (zones, zones, ACCEPTED),
            (by_hand, zones, ACCEPTED),
            (zones, by_hand, ACCEPTED),
            ({"replicas": 1}, zones | {"replicas": 1}, ACCEPTED),
        ):
            self.assertIn(error, upgrade(old, new).stderr, (old, new))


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
