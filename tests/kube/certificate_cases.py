"""The cases of chart_test.py for the names and the renewal of the nodes' certificate."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import manual
from rendering import pods, render

# The schemas of `spec` in the CRDs of cert-manager 1.21.3 (Apache License 2.0, deploy/crds). They
# lack the descriptions, and the kinds of Issuer that the chart does not use.
SCHEMAS = json.loads(Path(__file__).with_name("cert_manager_schemas.json").read_text())
CERT_MANAGER = manual.example_values("Renew the certificate")


def closed(schema: Any) -> Any:
    """The apiserver refuses unknown fields, but JSON Schema takes them unless told otherwise."""
    if not isinstance(schema, dict):
        return schema
    inner = {key: closed(value) for key, value in schema.items()}
    return inner | ({"additionalProperties": False} if "properties" in schema else {})


class CertificateTest(unittest.TestCase):
    def faults(self, kind: str, spec: object) -> str:
        """Helm validates `spec` as the values of an empty chart."""
        chart = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (chart / "Chart.yaml").write_text("{apiVersion: v2, name: check, version: 1.0.0}")
        (chart / "values.schema.json").write_text(json.dumps(closed(SCHEMAS[kind])))
        done = subprocess.run(["helm", "template", chart, "--values=-"], input=json.dumps(spec),
                              text=True, capture_output=True, check=False)
        return done.stderr if done.returncode else ""

    def test_the_objects_for_cert_manager_fit_its_schemas(self) -> None:
        objects = [found for found in render(CERT_MANAGER, "--namespace=123").values()
                   if found["apiVersion"] == "cert-manager.io/v1"]
        self.assertEqual(len(objects), 4)
        for found in objects:
            self.assertEqual(self.faults(found["kind"], found["spec"]), "")
        node = render(CERT_MANAGER)["Certificate", "quorum-tls"]["spec"]
        for wrong in ({"usages": ["serverAuth"]}, {"ipAddress": []}, {"privateKey": {"size": "1"}}):
            self.assertIn(*wrong, self.faults("Certificate", node | wrong))

    def test_cert_manager_renews_before_the_nodes_warn_and_clients_keep_their_tokens(self) -> None:
        objects = render(CERT_MANAGER | manual.example_values(manual.CONNECT))
        for name in ("quorum-ca", "quorum-tls"):
            # The default is the last third of the lifetime, and the nodes warn in the last fifth.
            self.assertNotIn("renewBefore", " ".join(objects["Certificate", name]["spec"]))
        for key in (("Deployment", "quorum-ca"), ("NetworkPolicy", "quorum")):
            self.assertIn(key, objects)

    def test_each_certificate_has_all_names_of_the_client_services(self) -> None:
        wanted = {service + suffix for service in ("a-quorum", "a-quorum-any")
                  for suffix in ("", ".ns", ".ns.svc", ".ns.svc.cluster.local")}
        wanted |= {"localhost", "127.0.0.1"}
        spec = render(CERT_MANAGER, "-n", "ns", release="a")["Certificate", "a-quorum-tls"]["spec"]
        self.assertEqual({*spec["dnsNames"], *spec["ipAddresses"]}, wanted | {"quorum"})
        lists = [word.removeprefix("--host=").replace("$(NAMESPACE)", "ns").split(",")
                 for pod in pods(render({}, release="a")).values()
                 for word in pod["spec"]["containers"][0].get("command", [])
                 if word.startswith("--host=")]
        self.assertEqual([set(hosts) for hosts in lists], [wanted, wanted])

    def test_only_a_person_changes_the_generated_ca(self) -> None:
        self.assertIs(render({})["CronJob", "quorum-rotate"]["spec"]["suspend"], True)

    def test_the_values_of_an_older_chart_mean_the_default(self) -> None:
        absent = dict.fromkeys(("clusterDomain", "clientNamespaces", "grants"))
        self.assertEqual(render(absent | {"tls": {"rotationPause": None}}), render({}))
