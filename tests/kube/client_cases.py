"""The cases of chart_test.py for the values `grants` and `clientNamespaces`."""

import json
import unittest
from typing import Any

import manual
import yaml
from rendering import (OWN_JWT, PLAIN, PROMETHEUS, RESTORING, SECRET, helm, jobs, node_pod, pods,
                       render)

GRANT = {"principal": "cn:shop", "role": "write", "topic": "orders"}
SHOP = {"clientNamespaces": ["shop", "123"]}


def commands(values: object) -> dict[str, list[str]]:
    """The commands of the Job for topics and grants, by their containers."""
    return {container["name"]: container["command"]
            for (_, name), pod in pods(render(values)).items() if "-topics-" in name
            for container in pod["spec"]["containers"]}


class GrantsTest(unittest.TestCase):
    def test_one_job_applies_topics_and_grants(self) -> None:
        values = manual.example_values() | manual.example_values(manual.CONNECT)
        self.assertEqual({name: words[1:3] for name, words in commands(values).items()},
                         {"topics": ["topic", "apply"], "grants": ["access", "sync"]})
        text = render(values)["ConfigMap", "quorum-topics"]["data"]["grants.json"]
        self.assertEqual(json.loads(text), {"grants": values["grants"]})

    def test_the_job_runs_again_when_the_last_grant_leaves(self) -> None:
        for tls in ({}, SECRET):
            self.assertEqual(len(jobs({"tls": tls}) ^ jobs({"tls": tls, "grants": [GRANT]})), 2)
        text = render({"grants": None})["ConfigMap", "quorum-topics"]["data"]["grants.json"]
        self.assertEqual(json.loads(text), {"grants": []})

    def test_the_jobs_outlast_a_long_outage(self) -> None:
        objects = render({"grants": [GRANT]}, "--no-hooks")
        limits = {name.split("-")[1]: found["spec"].get("backoffLimit")
                  for (kind, name), found in objects.items() if kind == "Job"}
        # Kubernetes waits up to six minutes between tries, so these last about a day.
        self.assertEqual(limits, {"issuer": 240, "topics": 240})

    def test_the_job_deletes_only_its_predecessors(self) -> None:
        objects = render({"grants": [GRANT], "backup": {"enabled": True}})
        (own,) = (found["metadata"]["labels"]["quorum.io/values"] for found in objects.values()
                  if "quorum.io/values" in found["metadata"]["labels"])
        self.assertIn(("Job", f"quorum-topics-{own}"), objects)
        self.assertEqual(
            objects["ConfigMap", "quorum-topics"]["data"]["old-jobs"].split(","),
            ["app.kubernetes.io/name=quorum-tools", "quorum.io/values", f"quorum.io/values!={own}"])

    def test_grants_wait_for_tls_between_the_nodes_and_for_the_end_of_a_restore(self) -> None:
        given = {"grants": [GRANT], "topics": [{"name": "a"}]}
        for mode, wanted in (("dial", {"topics"}), ("peers", {"topics", "grants"})):
            self.assertEqual(set(commands(given | {"tls": {"mode": mode, "access": "audit"}})),
                             wanted)
        for values in (given | RESTORING, PLAIN, {"tls": SECRET, "mark": {"enabled": False}}):
            self.assertEqual(commands(values), {})

    def test_all_forms_of_an_entry_are_taken(self) -> None:
        grants = [GRANT | {"topic": topic} for topic in ("*", "a-*", "a.b/tenant one/*")]
        grants += [{"principal": principal, "role": "observe"}
                   for principal in ("anyone", "jwt:*", "uri:spiffe://a/b")]
        self.assertIn("grants", commands({"grants": grants, "tls": SECRET | OWN_JWT}))

    def test_wrong_grants_are_refused_by_name(self) -> None:
        for name, grant, values in (
            ("grants/0/principal", {"principal": "shop"}, {}),
            ("grants/0/role", {"role": "writer"}, {}),
            ("grants/0/topic", {"topic": "a*b"}, {}),
            ("grants/0/topic", {"topic": "__metadata"}, {}),
            ("topics", {"topics": ["a"]}, {}),
            ("grants[0].topic", {"role": "admin"}, {}),
            ("grants[0].topic", {}, {"grants": [{"principal": "cn:a", "role": "read"}]}),
            ("grants[0].role", {"role": "manage", "topic": "a/b/*"}, {}),
            ("grants", {}, {"grants": [GRANT, GRANT]}),
            ("tls.jwt.kubernetes", {"principal": "jwt:a"}, {"tls": {"certManager": True}}),
            ("tls.generate", {}, PLAIN),
            ("mark.enabled", {}, {"tls": SECRET, "mark": {"enabled": False}}),
        ):
            done = helm("template", "quorum", values={"grants": [GRANT | grant]} | values)
            self.assertNotEqual(done.returncode, 0, name)
            self.assertIn(name, done.stderr)


class NamespacesTest(unittest.TestCase):
    def foreign(self, values: object) -> dict[tuple[str, str], Any]:
        """The objects outside the release's namespace, by their namespace and kind."""
        done = helm("template", "--namespace=own", "quorum", values=values)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {(found["metadata"]["namespace"], found["kind"]): found
                for found in yaml.safe_load_all(done.stdout)
                if found and found["metadata"]["namespace"] != "own"}

    def test_a_namespace_gets_the_address_and_a_role_for_one_config_map(self) -> None:
        objects = self.foreign({"clientNamespaces": ["123", "own"], "clusterDomain": "corp"})
        self.assertEqual(set(objects),
                         {("123", kind) for kind in ("Service", "Role", "RoleBinding")})
        self.assertEqual(objects["123", "Service"]["spec"]["externalName"], "quorum.own.svc.corp")
        (rule,) = objects["123", "Role"]["rules"]
        self.assertEqual(rule["resources"] + rule["resourceNames"], ["configmaps", "quorum-ca"])
        self.assertEqual(objects["123", "RoleBinding"]["subjects"],
                         [{"kind": "ServiceAccount", "name": name, "namespace": "own"}
                          for name in ("quorum-ca", "quorum-rotate")])
        binding = self.foreign(SHOP | {"tls": SECRET})["123", "RoleBinding"]
        self.assertEqual([subject["name"] for subject in binding["subjects"]], ["quorum-ca"])
        self.assertEqual(set(self.foreign(PLAIN | SHOP)), {("shop", "Service"), ("123", "Service")})

    def test_each_kind_of_certificate_reaches_the_namespaces(self) -> None:
        named = ["--namespace=shop", "--namespace=123"]
        for values, wanted in (
            (SHOP, {"quorum-ca": named, "quorum-rotate": named}),
            ({}, {"quorum-rotate": []}),
            (SHOP | {"tls": SECRET}, {"quorum-ca": named}),
            ({"tls": SECRET, "clientNamespaces": ["default"]},
             {"quorum-ca": ["--namespace=default"]}),
            ({"tls": {"certManager": True}}, {"quorum-ca": ["--namespace=$(NAMESPACE)"]}),
            (SHOP | PLAIN, {}),
        ):
            self.assertEqual(
                {name: [word for word in pod["spec"]["containers"][0]["command"]
                        if word.startswith("--namespace")]
                 for (_, name), pod in pods(render(values)).items()
                 if pod["spec"].get("serviceAccountName") in ("quorum-ca", "quorum-rotate")},
                wanted)

    def test_only_the_rotation_may_change_the_secret(self) -> None:
        reads = {"Deployment": ["get"]}
        for tls, wanted in (({}, reads | {"CronJob": ["get", "patch"]}), (SECRET, reads)):
            objects = render({"tls": tls, "clientNamespaces": ["default"]}, "--no-hooks")
            verbs = {}
            for (kind, _), pod in pods(objects).items():
                if kind in ("Deployment", "CronJob"):
                    account = pod["spec"]["serviceAccountName"]
                    self.assertIn(("ServiceAccount", account), objects)
                    secret, config_map = objects["Role", account]["rules"]
                    self.assertEqual(len(secret["resourceNames"]), 1)
                    self.assertEqual(config_map["resourceNames"], ["quorum-ca"])
                    verbs[kind] = secret["verbs"]
            self.assertEqual(verbs, wanted)
            self.assertEqual(("Role", "quorum-rotate") in objects, "CronJob" in wanted)

    def test_a_restricted_policy_admits_the_namespaces(self) -> None:
        added = {"ports": [{"port": 7101}], "from": [
            {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}}}
            for name in SHOP["clientNamespaces"]]}
        for policy in ({}, {"enabled": True}, {"clients": []}, {"clients": [PROMETHEUS]}):
            without, rules = (
                render(values | {"networkPolicy": policy})["NetworkPolicy", "quorum"]["spec"]
                for values in ({}, SHOP))
            self.assertEqual(rules["ingress"], without["ingress"] + ([added] if policy else []))

    def test_pods_ask_to_be_scraped_only_where_the_policy_allows_it(self) -> None:
        for policy, asks in (({}, False), ({"enabled": True}, False), ({"enabled": False}, True),
                             ({"monitoring": [PROMETHEUS]}, True)):
            annotations = node_pod({"networkPolicy": policy})["metadata"]["annotations"]
            self.assertEqual("prometheus.io/scrape" in annotations, asks, policy)
