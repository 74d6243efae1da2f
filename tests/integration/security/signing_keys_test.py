"""The key sets and tokens of real issuers, and the rotation of their keys.

usage: signing_keys_test.py QUORUMD QUORUMCTL
"""

import base64
import json
import subprocess
import time
import uuid
from pathlib import Path

import case_report
from gate_support import Outcome, audit_lines, call, end_of, open_stream
from local_cluster import wait_until
from mock_apiserver import MockApiserver, make_certificate
from secure_cluster import replace_file
from secured_case import SecuredCase
from tls_support import log_of

UNKNOWN_KEY = "unknown_signing_key"


class KeysCase(SecuredCase):
    def caller(self, token: str) -> Outcome:
        with self.cluster.channel(1, token=token) as channel:
            return call(channel, "DescribeCaller")

    def findings(self) -> str:
        """The summaries of doctor's findings about credentials."""
        found = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
        return "\n".join(one["summary"] for one in found if one["check"] == "certificates")

    def open_topic(self) -> None:
        self.cluster.create_topic("t", replicas=1)
        self.ctl("access grant jwt:api manage t")

    def assert_prints(self, process: subprocess.Popen[str], line: str) -> None:
        assert process.stdout and process.stderr
        self.assertEqual(process.stdout.readline() or process.stderr.read(), line + "\n")


class KeyFileTest(KeysCase):
    def test_each_key_of_a_repeated_kid_counts(self) -> None:
        issuer = self.make().issuer
        issuer.add_key("twin", "RS256")
        issuer.keys["twin"]["kid"] = "first"
        issuer.publish("first", "twin", "first")
        self.cluster.start()
        for kid in ("first", "twin"):
            token = issuer.token("api", kid=kid, header={"kid": "first"})
            self.assertEqual(self.caller(token).response.principal, "jwt:api")

    def test_a_key_may_be_in_base64_and_have_null_members(self) -> None:
        issuer = self.make().issuer
        issuer.add_key("rsa", "RS256")
        for key, name in ((issuer.keys["rsa"], "n"), (issuer.keys["first"], "x")):
            number = base64.urlsafe_b64decode(key[name] + "==")
            key.update({name: base64.b64encode(number).decode(), "use": None, "key_ops": None})
        issuer.publish("first", "rsa")
        self.cluster.start()
        for kid in issuer.keys:
            self.assertEqual(self.caller(issuer.token("api", kid=kid)).reason, "OK", kid)

    def test_a_skipped_key_is_named_with_its_reason(self) -> None:
        issuer = self.make().issuer
        issuer.add_key("other")
        issuer.keys["other"]["use"] = "enc"
        issuer.publish("first", "other")
        self.cluster.start()
        skipped = "the key 'other' is skipped, because its `use` does not allow sig"
        self.assertIn(skipped, log_of(self.cluster, 1))
        self.assertIn(skipped, self.caller(issuer.token("api", kid="other")).message)
        self.assertIn(skipped, self.findings())

    def test_issuers_repeat_in_one_place_and_a_later_place_replaces_them(self) -> None:
        issuer = self.make().issuer
        flags = self.folder / "flags"
        flags.write_text("--jwt-issuer=a\n--jwt-issuer=b\n")

        def accepted() -> list[str | None]:
            return [name for name in (issuer.NAME, "a", "b", "c", "a b", "", None)
                    if self.caller(issuer.token("api", iss=name)).reason == "OK"]

        self.cluster.node_flags[1] = ["--jwt-issuer=c"]
        self.cluster.start()
        self.assertEqual(accepted(), [issuer.NAME, "c"])
        self.cluster.restart(1, f"--flagfile={flags}")
        self.cluster.await_ready(1)
        self.assertEqual(accepted(), ["a", "b"])
        self.cluster.restart(1, f"--flagfile={flags}", "--jwt-issuer=c")
        self.cluster.await_ready(1)
        self.assertEqual(accepted(), ["c"])

    def test_only_the_limit_of_the_headers_bounds_a_token(self) -> None:
        self.make().start()
        # Entra ID puts up to 200 groups into a token.
        token = self.cluster.issuer.token("api", groups=[str(uuid.uuid4()) for _ in range(280)])
        self.assertGreater(len(token), 14 << 10)
        self.assertEqual(self.json(f"access whoami {self.bearing(token)}")["principal"], "jwt:api")
        token = self.cluster.issuer.token("api", filler="a" * 12_500)
        self.assertEqual({self.caller(token).code for _ in range(10)}, {"RESOURCE_EXHAUSTED"})

    def test_a_late_key_is_named_and_ends_no_stream(self) -> None:
        issuer = self.make().issuer
        issuer.add_key("next")
        self.cluster.start()
        self.open_topic()
        flag = self.bearing(issuer.token("api"))
        tail = self.spawn(f"tail t:0 --from=earliest -o raw {flag}")
        owner = self.spawn(f"lead t {flag} -- sleep 600")
        self.addCleanup(owner.terminate)
        self.ctl("append t:0 before")
        self.assert_prints(tail, "before")
        wait_until("the member owns the partition", lambda: audit_lines(
            self.cluster, method="quorum.v1.LeadService/Lead", outcome="STARTED"))

        token = issuer.token("api", kid="next")
        self.bearing(token)
        issuer.publish()
        for method in ("LeadService/Lead", "LogService/Tail"):
            # A count above 1 shows that the client has asked again and again.
            wait_until(f"{method} is retried", lambda method=method: any(
                method in line["method"] and "'next'" in line["reason"] and line["count"] > 2
                for line in audit_lines(self.cluster, outcome="UNAUTHENTICATED")), pause=0.2)
        refusal = self.caller(token)
        self.assertEqual((refusal.code, refusal.reason, refusal.metadata["cause"]),
                         ("UNAUTHENTICATED", "UNAUTHENTICATED", UNKNOWN_KEY))
        self.assertIn("`kid` 'next'", self.findings())

        issuer.publish("next")
        self.ctl("append t:0 after")
        self.assert_prints(tail, "after")
        self.assertIsNone(owner.poll())
        self.assertEqual(self.findings(), "")

    def test_other_faults_of_a_token_are_final(self) -> None:
        issuer = self.make().issuer
        issuer.add_key("next")
        self.cluster.start()
        for token in (issuer.token("api", seconds=-5), issuer.token("api", kid="next", iss="x")):
            self.assertNotIn("cause", self.caller(token).metadata)
        self.assertEqual(self.findings(), "")
        for word in ("expired", "`iss`"):
            wait_until(f"an audit line says {word}", lambda word=word: any(
                word in line["reason"] for line in audit_lines(self.cluster, decision="deny")))


class KubernetesCase(KeysCase):
    NODES = 1

    def setUp(self) -> None:
        cluster = self.make(self.NODES)
        self.issuer = cluster.issuer
        self.issuer.add_key("next")
        self.api = MockApiserver(f"{cluster.folder}/account")
        self.addCleanup(self.api.close)
        self.publish("first")
        cluster.flags = ["--jwt-keys-file=", f"--kube-account-dir={self.api.account}",
                         f"--jwt-kube-api=https://127.0.0.1:{self.api.server_port}"]

    def publish(self, *kids: str) -> None:
        self.api.key_set = {"keys": [self.issuer.keys[kid] for kid in kids]}

    def verdict(self, token: str) -> Outcome:
        """The first answer that a client would not retry."""
        def final() -> Outcome | None:
            outcome = self.caller(token)
            return None if outcome.code == "UNAVAILABLE" else outcome

        return wait_until("the node has a verdict", final, pause=0.1)

    def renew_own_token(self, issuer: str) -> None:
        self.api.token = self.issuer.token("node", iss=issuer)
        self.api.write("token", self.api.token)

    def accepted(self, *issuers: str | None) -> list[str | None]:
        return [name for name in issuers
                if self.verdict(self.issuer.token("api", iss=name)).reason == "OK"]

    def restart_without_apiserver(self) -> None:
        self.cluster.kill(1)
        self.api.forbidden.add("GET")
        self.cluster.start_node(1)


class IssuerTest(KubernetesCase):
    def setUp(self) -> None:
        super().setUp()
        self.renew_own_token("old")
        self.cluster.flags.append("--jwt-issuer=")

    def test_a_token_of_a_new_issuer_and_key_is_never_refused(self) -> None:
        self.api.issuer = "old"
        self.cluster.start()
        self.open_topic()
        self.api.issuer = "new"
        self.publish("first", "next")
        self.ctl(f"append t:0 x {self.bearing(self.issuer.token('api', kid='next', iss='new'))}")
        self.assertEqual(audit_lines(self.cluster, outcome="UNAUTHENTICATED"), [])
        self.assertEqual(self.accepted("old", "new", "other", "", None), ["old", "new"])

    def test_the_own_token_names_a_new_issuer_and_the_old_one_outlasts_restarts(self) -> None:
        self.cluster.start()
        self.assertEqual(self.accepted("old", "other"), ["old"])
        self.renew_own_token("new")
        self.assertEqual(self.accepted("new", "old", "other"), ["new", "old"])
        self.cluster.restart(1)
        self.cluster.await_ready(1)
        self.assertEqual(self.accepted("new", "old", "other"), ["new", "old"])
        self.restart_without_apiserver()
        self.cluster.await_ready(1)
        self.assertEqual(self.accepted("new", "old"), ["new", "old"])

    def test_the_flag_excludes_all_other_issuers(self) -> None:
        self.api.issuer = "new"
        self.cluster.start()
        self.cluster.restart(1, "--jwt-issuer=chosen")
        self.cluster.await_ready(1)
        self.assertEqual(self.accepted("chosen", "old", "new"), ["chosen"])


class SavedKeysTest(KubernetesCase):
    def assert_keyless(self) -> None:
        self.cluster.await_page(1, "readyz", 503, "issuer-discovery")
        self.assertEqual(self.caller(self.issuer.token("api")).code, "UNAVAILABLE")

    def test_a_restart_without_the_apiserver_has_the_last_keys(self) -> None:
        self.cluster.start()
        self.publish("next")
        token = self.issuer.token("api", kid="next")
        self.assertEqual(self.verdict(token).reason, "OK")
        self.cluster.terminate(1)
        self.api.forbidden.add("GET")
        self.cluster.start()
        self.assertEqual(self.caller(token).reason, "OK")
        self.assertNotEqual(self.caller(self.issuer.token("api")).reason, "OK")
        self.assertIn("issuer-discovery", self.findings())

    def test_a_key_that_was_retired_during_a_stop_is_never_accepted(self) -> None:
        self.cluster.start()
        self.cluster.kill(1)
        self.publish("next")
        self.api.before = lambda _: time.sleep(1)
        token = self.issuer.token("api")
        self.cluster.start_node(1)
        self.assertEqual(self.verdict(token).reason, "UNAUTHENTICATED")

    def test_a_corrupt_file_gives_no_keys(self) -> None:
        self.cluster.start()
        saved = Path(self.cluster.folder, "data1", "kube_keys")
        saved.write_text(saved.read_text().replace('"sig"', '"sig" '))
        self.restart_without_apiserver()
        self.assert_keyless()

    def test_the_keys_are_saved_again_when_the_ca_bundle_grows(self) -> None:
        self.cluster.start()
        saved = Path(self.cluster.folder, "data1", "kube_keys")
        before = saved.read_text()
        bundle = Path(self.api.account, "ca.crt")
        replace_file(str(bundle), bundle.read_bytes() + self.cluster.authority.root)
        wait_until("the file changes", lambda: saved.read_text() != before)
        self.restart_without_apiserver()
        self.cluster.await_ready(1)
        self.assertEqual(self.caller(self.issuer.token("api")).reason, "OK")

    def test_a_failed_save_leaves_no_retired_key_and_is_repeated(self) -> None:
        self.cluster.start()
        saved = Path(self.cluster.folder, "data1", "kube_keys")
        obstacle = saved.with_suffix(".new")
        obstacle.mkdir()
        self.publish("next")
        token = self.issuer.token("api", kid="next")
        self.assertEqual(self.verdict(token).reason, "OK")
        wait_until("the file with the retired key is gone", lambda: not saved.exists())
        obstacle.rmdir()
        wait_until("the keys are saved", saved.exists)
        self.restart_without_apiserver()
        self.cluster.await_ready(1)
        self.assertEqual(self.caller(token).reason, "OK")

    def test_the_keys_of_another_cluster_are_not_used(self) -> None:
        self.cluster.start()
        self.cluster.kill(1)
        make_certificate(f"{self.api.account}/ca", "127.0.0.1")
        self.cluster.start_node(1)
        self.cluster.await_page(1, "readyz", 503, "cannot be fetched")
        self.assertEqual(self.caller(self.issuer.token("api")).code, "UNAVAILABLE")


class KeylessClusterTest(KubernetesCase):
    NODES = 3

    def test_nodes_without_keys_replicate_but_are_not_ready(self) -> None:
        self.api.forbidden.add("GET")
        for node in self.cluster.addresses:
            self.cluster.start_node(node)
        for node in self.cluster.addresses:
            wait_until(f"node {node} lacks only keys", lambda node=node: len(
                self.cluster.await_page(node, "readyz", 503, "no signing key").splitlines()) == 1)
        self.cluster.create_topic("t")
        self.ctl("append t:0 x")
        self.api.forbidden.clear()
        self.cluster.start()


class KubernetesTest(KubernetesCase):
    def test_a_token_of_a_new_key_is_never_refused(self) -> None:
        self.cluster.start()
        self.open_topic()
        self.assertEqual(self.verdict(self.issuer.token("api")).reason, "OK")
        # The kubelet has renewed the node's own token too.
        self.api.write("token", "second")
        self.api.token = "second"
        self.publish("first", "next")
        token = self.issuer.token("api", kid="next")
        self.ctl(f"append t:0 x {self.bearing(token)}")
        self.assertEqual(audit_lines(self.cluster, outcome="UNAUTHENTICATED"), [])
        self.assertEqual(self.findings(), "")

    def test_the_issuer_is_that_of_the_nodes_own_token(self) -> None:
        self.renew_own_token("https://own.test")
        self.cluster.flags.append("--jwt-issuer=")
        self.cluster.start()
        self.open_topic()
        own = self.issuer.token("api", iss="https://own.test")
        self.assertEqual(self.verdict(own).reason, "OK")
        self.assertIn("`iss`", self.verdict(self.issuer.token("api")).message)

    def test_a_retired_key_ends_its_streams_without_a_new_call(self) -> None:
        self.cluster.start()
        self.open_topic()
        token = self.issuer.token("api")
        self.assertEqual(self.verdict(token).reason, "OK")
        channel = self.enterContext(self.cluster.channel(1, token=token))
        tail = open_stream(channel, "Tail", [{"topic": "t", "partition": 0, "earliest": True}])
        next(tail)
        self.publish("next")
        self.assertIn("'first'", end_of(tail).message)
        self.assertEqual(self.verdict(token).metadata["cause"], UNKNOWN_KEY)

    def test_strangers_cause_at_most_one_fetch_a_second(self) -> None:
        self.cluster.start()
        tokens = [self.issuer.token("api", header={"kid": f"forged-{n}"}) for n in range(30)]
        began, before = time.monotonic(), len(self.api.requests)
        for token in tokens:
            self.assertNotEqual(self.caller(token).reason, "OK")
        self.assertEqual(self.verdict(tokens[0]).reason, "UNAUTHENTICATED")
        self.assertLessEqual(len(self.api.requests) - before, time.monotonic() - began + 2)

    def test_a_failing_apiserver_is_named_and_costs_no_key(self) -> None:
        self.api.forbidden.add("GET")
        self.cluster.start_node(1)
        known, unknown = self.issuer.token("api"), self.issuer.token("api", kid="next")
        wait_until("doctor names the role", lambda: "issuer-discovery" in self.findings())
        self.assertEqual(self.caller(known).code, "UNAVAILABLE")
        self.api.forbidden.clear()
        self.assertEqual(self.verdict(known).reason, "OK")

        self.api.key_set = {"kind": "Status"}
        wait_until("doctor names the answer", lambda: (
            self.caller(unknown).code == "UNAVAILABLE" and "no JWKS" in self.findings()))
        self.assertEqual(self.cluster.metrics(1)["quorum_credentials_stale"], 1)
        self.assertEqual(self.caller(known).reason, "OK")
        self.publish("first", "next")
        self.assertEqual(self.verdict(unknown).reason, "OK")
        wait_until("doctor finds nothing", lambda: not self.findings())


if __name__ == "__main__":
    case_report.main()
