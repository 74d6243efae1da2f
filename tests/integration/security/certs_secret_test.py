"""`quorumctl certs secret`, which the chart's Job runs, against a mock apiserver.

usage: certs_secret_test.py QUORUMD QUORUMCTL
"""

import base64
import copy
import tempfile
from pathlib import Path

import case_report
from mock_apiserver import MockApiserver
from quorumctl_case import QuorumctlCase
from secure_cluster import openssl


class SecretTest(QuorumctlCase):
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
        self.api.secrets.clear()
        before = copy.deepcopy(self.api.objects)
        self.refuses(self.line, 5, "the ConfigMap ca has no CA of the Secret tls")
        self.assertEqual(self.api.objects, before)
        self.api.objects.clear()
        self.ctl(self.line)
        self.assert_same_ca()

    def test_bad_input_creates_nothing(self) -> None:
        self.refuses(self.line.replace(" tls ", " ../tls "), 2, "lower-case")
        self.refuses(f"{self.line} --host=a:1", 2, "--host")
        self.api.forbidden.add("POST")
        self.refuses(self.line, 1, "needs a Role to get and create secrets/tls")
        self.assertEqual(self.api.secrets, {})
        self.api.secrets["tls"] = {"data": {}}
        self.refuses(self.line, 5, "has no ca.crt")
        self.assertEqual(self.api.objects, {})


if __name__ == "__main__":
    case_report.main()
