"""The cases of chart_test.py for TLS, tokens and the NetworkPolicy."""

import unittest
from typing import Any

from rendering import (ACCEPTED, EVERYTHING, JWT, OWN_JWT, PLAIN, PROMETHEUS, RESTORING, SECRET,
                       helm, install, jobs, node_pod, pods, render, upgrade)


class DefaultsTest(unittest.TestCase):
    def flags(self, values: object) -> list[str]:
        return list(node_pod(values)["spec"]["containers"][0]["args"])

    def admitted(self, policy: object) -> dict[int, Any]:
        """The peers outside the release, by port. None is everybody."""
        _, *rules = render({"networkPolicy": policy})["NetworkPolicy", "quorum"]["spec"]["ingress"]
        return {port["port"]: rule.get("from") for rule in rules for port in rule["ports"]}

    def test_the_defaults_enforce_tls_and_acls_and_render_no_key(self) -> None:
        self.assertLessEqual({"--tls-mode=all", "--access=enforce", "--jwt-audience=quorum"},
                             set(self.flags({})))
        self.assertNotIn("--insecure", self.flags({}))
        self.assertNotIn("Secret", [kind for kind, _ in render({})])

    def test_only_the_generated_certificate_brings_the_job_tokens_and_the_policy(self) -> None:
        absent = {"generate": None}
        for tls, generated in (({}, True), (SECRET, False), ({"certManager": True}, False),
                               (PLAIN["tls"], False), (absent, False)):
            values = {"tls": tls}
            issues = any("issuer" in name for name in jobs(values))
            self.assertEqual([issues, ("NetworkPolicy", "quorum") in render(values),
                              any("jwt" in flag for flag in self.flags(values))],
                             [generated] * 3, tls)
        self.assertIn("--insecure", self.flags({"tls": absent}))

    def test_tokens_and_the_policy_can_be_turned_off_or_replaced(self) -> None:
        self.assertNotIn(("NetworkPolicy", "quorum"), render({"networkPolicy": {"enabled": False}}))
        for tls in ({"jwt": {"kubernetes": False}}, JWT):
            self.assertNotIn("--jwt-kube-api", " ".join(self.flags({"tls": tls})))

    def test_only_the_default_policy_opens_the_client_port_to_everybody(self) -> None:
        self.assertEqual(self.admitted({}), {7101: None})
        self.assertEqual(self.admitted({"monitoring": [PROMETHEUS]}),
                         {7101: None, 7201: [PROMETHEUS]})
        self.assertEqual(self.admitted({"enabled": True}), {7101: [{"podSelector": {}}]})
        self.assertEqual(self.admitted({"clients": [PROMETHEUS]}), {7101: [PROMETHEUS]})
        self.assertEqual(self.admitted({"clients": []}), {})

    def test_the_job_that_creates_the_secret_cannot_change_it(self) -> None:
        objects = render(EVERYTHING, release="shop")
        self.assertEqual(
            [(rule["verbs"], rule["resources"], rule.get("resourceNames"))
             for rule in objects["Role", "shop-quorum-issuer"]["rules"]],
            [(["create"], ["secrets", "configmaps"], None),
             (["get"], ["secrets"], ["shop-quorum-tls"]),
             (["get"], ["configmaps"], ["shop-quorum-ca"])])
        (subject,) = objects["RoleBinding", "shop-quorum-issuer"]["subjects"]
        (pod,) = (pod["spec"] for pod in pods(objects).values()
                  if pod["spec"].get("serviceAccountName") == subject["name"])
        self.assertEqual(pod["containers"][0]["command"][:6], [
            "quorumctl", "certs", "secret", "shop-quorum-tls", "--config-map=shop-quorum-ca",
            "--cluster-id=shop-quorum"])

    def test_an_upgrade_changes_no_certificate_by_accident(self) -> None:
        one, first_step = {"replicas": 1}, {"tls": {"mode": "accept", "access": "audit"}}
        for old, new, error in (
            (PLAIN, {}, "tls.generate=false"),
            (PLAIN | one, one, "tls.generate=false"),
            ({}, PLAIN, "does not start without it"),
            ({"tls": SECRET}, {}, "has not generated"),
            ({"tls": {"certManager": True}}, {}, "has not generated"),
            (first_step, {}, "from accept to all"),
            ({}, {}, ACCEPTED),
            ({}, {"tls": {"mode": "peers", "access": "audit"}}, ACCEPTED),
            (PLAIN, PLAIN, ACCEPTED),
            (PLAIN, first_step, ACCEPTED),
            (PLAIN | one, one | {"tls": SECRET}, ACCEPTED),
        ):
            self.assertIn(error, upgrade(old, new).stderr, (old, new))

    def test_pods_without_their_stateful_set_cannot_jump_either(self) -> None:
        self.assertIn("tls.generate=false", upgrade(PLAIN, {}, orphaned=True).stderr)
        self.assertIn(ACCEPTED, upgrade({}, {}, orphaned=True).stderr)

    def test_a_reinstall_generates_no_certificate_for_an_earlier_cluster(self) -> None:
        claim, marker = ("PersistentVolumeClaim", "data-quorum-1"), ("ConfigMap", "quorum-founded")
        for left, values, error in (
            ([claim, marker], {}, "tls.generate=false"),
            ([claim, marker], PLAIN, ACCEPTED),
            ([claim, marker], {"tls": SECRET}, ACCEPTED),
            ([claim, marker], {"tls": {"mode": "accept", "access": "audit"}}, ACCEPTED),
            ([claim, marker, ("Secret", "quorum-tls")], {}, ACCEPTED),
            ([claim], {}, ACCEPTED),
            ([marker], {}, ACCEPTED),
            ([], {}, ACCEPTED),
        ):
            self.assertIn(error, install(values, {key: {} for key in left}).stderr, (left, values))

    def test_leaving_the_generated_certificate_turns_nothing_off_by_accident(self) -> None:
        policy, no_tokens = {"networkPolicy": {"enabled": True}}, {"jwt": {"kubernetes": False}}
        for new, error in (
            ({"tls": SECRET}, "Change the CA"),
            ({"tls": {"certManager": True}}, "Change the CA"),
            ({"tls": SECRET} | policy, "Change the CA"),
            ({"tls": SECRET | OWN_JWT}, "Change the CA"),
            ({"tls": SECRET | OWN_JWT} | policy, ACCEPTED),
            ({"tls": SECRET | JWT} | policy, ACCEPTED),
            ({"tls": SECRET | no_tokens, "networkPolicy": {"enabled": False}}, ACCEPTED),
        ):
            self.assertIn(error, upgrade({}, new).stderr, new)
        self.assertIn(ACCEPTED, upgrade({"tls": SECRET}, {"tls": SECRET}).stderr)


class TlsTest(unittest.TestCase):
    def holders(self, values: object) -> set[str]:
        """The middle names of the pods that mount the key."""
        return {f"{name}-node".split("-")[1] for (_, name), pod in pods(render(values)).items()
                if any("secret" in volume for volume in pod["spec"].get("volumes", []))}

    def test_only_pods_that_call_a_node_get_the_key(self) -> None:
        self.assertEqual(self.holders(EVERYTHING | PLAIN), set())
        for tls in ({}, SECRET):
            self.assertEqual(self.holders(EVERYTHING | {"tls": tls}),
                             {"node", "topics", "backup", "resize", "test"})
            self.assertIn("restore", self.holders(RESTORING | {"tls": tls}))
        self.assertEqual(self.holders({"tls": SECRET, "recovery": True}), {"node", "test"})

    def test_the_hook_of_the_first_step_reaches_nodes_without_tls(self) -> None:
        first = render({"tls": {"certManager": True, "mode": "accept", "access": "audit"}})
        self.assertEqual(first["Job", "quorum-resize"], render(PLAIN)["Job", "quorum-resize"])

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
