"""The subcommands of `quorumctl certs` that the chart's pods run, against a mock apiserver.

usage: certs_secret_test.py QUORUMD QUORUMCTL
"""

import base64
import copy
import json
import re
import tempfile
from pathlib import Path

import case_report
from local_cluster import wait_until
from mock_apiserver import MockApiserver
from quorumctl_case import QuorumctlCase
from secure_cluster import openssl


class SecretCase(QuorumctlCase):
    def setUp(self) -> None:
        self.own = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.api = MockApiserver(f"{self.own}/account")
        self.addCleanup(self.api.close)
        self.line = ("certs secret tls --config-map=ca --cluster-id=shop --host=quorum.shop.svc "
                     + " ".join(self.api.flags()))

    def files(self) -> dict[str, str]:
        return {name: base64.b64decode(value).decode()
                for name, value in self.api.secrets["tls"]["data"].items()}

    def assert_same_ca(self) -> None:
        self.assertEqual(self.api.objects["ca"]["data"], {"ca.crt": self.files()["ca.crt"]})


class SecretTest(SecretCase):
    def test_the_secret_serves_all_nodes_for_ten_years_and_lacks_the_key_of_the_ca(self) -> None:
        self.assertEqual(self.ctl(self.line).stdout, "created secrets/tls\ncreated configmaps/ca\n")
        self.assert_same_ca()
        self.assertCountEqual(self.files(), ["ca.crt", "tls.crt", "tls.key"])
        for name, text in self.files().items():
            (self.own / name).write_text(text)
        self.assertEqual(self.json(f"certs check {self.own} --as=node")["certificate"]["names"],
                         ["urn:quorum:shop:nodes", "quorum", "quorum.shop.svc"])
        openssl("x509", "-in", "tls.crt", "-checkend", str(3649 * 86400), cwd=str(self.own))

    def test_a_second_run_changes_nothing_also_during_a_change_of_the_ca(self) -> None:
        self.ctl(self.line)
        data = self.api.objects["ca"]["data"]
        data["ca.crt"] = (self.own / "account/ca.crt").read_text() + data["ca.crt"]
        before = copy.deepcopy((self.api.secrets, self.api.objects))
        self.assertEqual(self.ctl(self.line).stdout, "kept secrets/tls\nkept configmaps/ca\n")
        self.assertEqual((self.api.secrets, self.api.objects), before)

    def test_a_run_that_loses_the_race_publishes_the_ca_of_the_winner(self) -> None:
        self.ctl(self.line)
        winner = self.api.secrets.pop("tls")
        self.api.objects.clear()
        self.api.before = lambda method: method == "POST" and self.api.secrets.update(tls=winner)
        self.assertEqual(self.ctl(self.line).stdout, "kept secrets/tls\ncreated configmaps/ca\n")
        self.assert_same_ca()

    def test_a_config_map_of_another_ca_is_named_and_kept(self) -> None:
        self.ctl(self.line)
        other = {"data": {"ca.crt": (self.own / "account/ca.crt").read_text()}}
        self.api.objects["ca"] = copy.deepcopy(other)
        self.refuses(self.line, 5, "the ConfigMap ca has no CA of the Secret tls")
        self.assertEqual(self.api.objects, {"ca": other})
        self.api.objects.clear()
        self.ctl(self.line)
        self.assert_same_ca()

    def test_a_deleted_secret_gets_no_second_ca_and_returns_from_the_files_of_a_pod(self) -> None:
        self.ctl(self.line)
        files = self.files()
        for name, text in files.items():
            (self.own / name).write_text(text)
        self.api.secrets.clear()
        self.refuses(self.line, 5, "the Secret tls is missing")
        self.assertEqual(self.api.secrets, {})
        secret = json.loads(self.ctl(f"certs export tls --dir={self.own}").stdout)
        self.assertEqual((secret["kind"], secret["metadata"]), ("Secret", {"name": "tls"}))
        self.api.secrets["tls"] = secret
        self.assertEqual(self.files(), files)
        self.assertEqual(self.ctl(self.line).stdout, "kept secrets/tls\nkept configmaps/ca\n")
        self.refuses(f"certs export tls --dir={self.own}/account", 1, "tls.crt")

    def test_a_kept_certificate_names_the_hosts_that_it_lacks(self) -> None:
        self.assertEqual(self.ctl(self.line).stderr, "")
        self.assertIn("the names localhost;", self.ctl(f"{self.line} --host=localhost").stderr)

    def test_bad_input_creates_nothing(self) -> None:
        self.refuses(self.line.replace(" tls ", " ../tls "), 2, "lower-case")
        self.refuses(f"{self.line} --host=a:1", 2, "--host")
        self.api.forbidden.add("POST")
        self.refuses(self.line, 1, "needs a Role to get and create secrets/tls")
        self.assertEqual(self.api.secrets, {})
        self.api.secrets["tls"] = {"data": {}}
        self.refuses(self.line, 5, "has no ca.crt")
        self.assertEqual(self.api.objects, {})


class PublishTest(SecretCase):
    def setUp(self) -> None:
        super().setUp()
        self.ctl(self.line)
        self.copies = self.api.other_namespaces["app"] = {}
        self.publish = f"certs publish tls --config-map=ca {' '.join(self.api.flags())}"

    def test_only_the_ca_is_copied_and_a_refusing_namespace_costs_no_other_its_copy(self) -> None:
        self.refuses(f"{self.publish} --namespace=closed --namespace=app", 1, "ca in closed")
        self.assertEqual(self.copies["ca"]["data"], {"ca.crt": self.files()["ca.crt"]})
        self.assertEqual(self.ctl(f"{self.publish} --namespace=app").stdout, "")

    def test_the_copy_outlasts_a_missing_secret_and_follows_a_new_one(self) -> None:
        self.ctl(f"{self.publish} --namespace=app")
        before = copy.deepcopy(self.copies)
        self.api.secrets.clear()
        process = self.spawn(f"{self.publish} --namespace=app --every=100ms")
        self.addCleanup(process.kill)
        assert process.stderr
        self.assertIn("publish the CA: failed", process.stderr.readline())
        self.assertEqual(self.copies, before)
        self.api.objects.clear()
        self.ctl(self.line)
        wait_until("the copy has the new CA",
                   lambda: self.copies["ca"]["data"]["ca.crt"] == self.files()["ca.crt"])


def certificates(bundle: str) -> set[str]:
    return set(re.findall(r"(?s)-----BEGIN.*?END CERTIFICATE-----\n", bundle))


class RotateTest(SecretCase):
    def setUp(self) -> None:
        super().setUp()
        self.ctl(self.line)
        self.api.other_namespaces["app"] = {}
        self.rotate = (self.line.replace(" secret ", " rotate ")
                       + " --host=localhost --namespace=app --pause=1ms")
        self.ctl(f"certs publish tls --config-map=ca --namespace=app {' '.join(self.api.flags())}")
        self.first = self.files()
        # After each request: the certificate and the three bundles.
        self.states: list[tuple[str, ...]] = []
        self.api.after = lambda _: self.note_state()

    def note_state(self) -> None:
        maps = self.api.objects, self.api.other_namespaces["app"]
        state = (self.files()["tls.crt"], self.files()["ca.crt"],
                 *(found["ca"]["data"]["ca.crt"] for found in maps))
        if state not in self.states:
            self.states.append(state)

    def assert_replaced(self, kept: str = "") -> None:
        """All bundles must have trusted the certificate of the nodes at all times."""
        for certificate, *bundles in self.states:
            for bundle in set(bundles):
                (self.own / "bundle").write_text(bundle)
                openssl("verify", "-CAfile", f"{self.own}/bundle", stdin=certificate.encode())
        files = self.files()
        self.assertEqual(len({state[0] for state in self.states}), 2)
        self.assertCountEqual(files, self.first)
        self.assertEqual(set(self.states[-1][1:]), {files["ca.crt"]})
        self.assertEqual(certificates(files["ca.crt"]) & certificates(self.first["ca.crt"] + kept),
                         certificates(kept))
        for name, text in files.items():
            (self.own / name).write_text(text)
        self.assertIn("localhost",
                      self.json(f"certs check {self.own} --as=node")["certificate"]["names"])
        openssl("x509", "-in", "tls.crt", "-checkend", str(3649 * 86400), cwd=str(self.own))

    def test_three_steps_replace_the_ca_and_keep_one_for_client_certificates(self) -> None:
        other = (self.own / "account/ca.crt").read_text()
        bundle = base64.b64encode((other + self.first["ca.crt"]).encode()).decode()
        self.api.secrets["tls"]["data"]["ca.crt"] = bundle
        self.assertEqual(re.findall(r"step (\d) of 3", self.ctl(self.rotate).stdout), list("123"))
        self.assert_replaced(kept=other)

    def test_a_failure_at_any_write_is_resumed(self) -> None:
        # Three updates of the Secret, and two of each ConfigMap.
        for failing in range(1, 8):
            def refuse_from_then_on(_: str, failing: int = failing) -> None:
                if self.api.requests.count("PATCH") == failing:
                    self.api.forbidden.add("PATCH")

            self.api.requests.clear()
            self.states.clear()
            self.first = self.files()
            self.api.before = refuse_from_then_on
            self.ctl(self.rotate, 1)
            self.api.before = lambda _: None
            self.api.forbidden.clear()
            self.ctl(self.rotate)
            self.assert_replaced()

    def test_no_step_is_taken_before_its_pause_or_after_another_runs_step(self) -> None:
        process = self.spawn(self.rotate.replace("=1ms", "=3s"))
        assert process.stdout and process.stderr
        self.assertIn("step 1 of 3", process.stdout.readline())
        self.api.secrets["tls"]["metadata"]["resourceVersion"] = "99"
        self.assertIn("has been modified", process.stderr.read())
        self.assertEqual((process.wait(), self.files()["tls.crt"]), (1, self.first["tls.crt"]))

    def test_a_closed_namespace_or_another_cluster_changes_nothing(self) -> None:
        self.refuses(f"{self.rotate} --namespace=closed", 1, "in closed")
        self.refuses(self.rotate.replace("id=shop", "id=other"), 5, "urn:quorum:other:nodes")
        self.assertEqual(self.files(), self.first)


if __name__ == "__main__":
    case_report.main()
