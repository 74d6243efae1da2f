"""The verbs of quorumctl for security that need no cluster, and wrong words for the others.

usage: quorumctl_certs_test.py QUORUMD QUORUMCTL
"""

import shutil
import stat
from datetime import UTC, datetime

import case_report
from local_cluster import free_port
from quorumctl_case import QuorumctlCase
from secure_cluster import DAY, Authority, openssl


class CertsTest(QuorumctlCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.ctl("certs init --dir=pki --cluster-id=ü/1 --node=1=Host1,10.0.0.1,[::1]")

    def files(self) -> dict[str, bytes]:
        return {str(path): path.read_bytes() for path in self.folder.glob("pki/*/*")}

    def test_openssl_takes_the_certificates_for_their_purposes_only(self) -> None:
        """Case 2."""
        verify = ("verify", "-x509_strict", "-CAfile", "pki/ca/ca.crt", "-purpose")
        here = str(self.folder)
        openssl(*verify, "sslserver", "-verify_hostname", "quorum", "pki/node-1/tls.crt", cwd=here)
        openssl(*verify, "sslclient", "pki/node-1/tls.crt", "pki/admin/tls.crt", cwd=here)
        with self.assertRaises(AssertionError):
            openssl(*verify, "sslserver", "pki/admin/tls.crt", cwd=here)
        self.assertEqual(self.json("certs check pki/node-1")["certificate"]["names"],
                         ["urn:quorum:%C3%BC%2F1:node:1", "quorum", "host1", "10.0.0.1", "::1"])
        self.assertEqual(self.json("certs check pki/admin")["certificate"]["principal"], "cn:admin")
        for key in ("ca/ca.key", "node-1/tls.key", "admin/tls.key"):
            self.assertEqual(stat.S_IMODE((self.folder / "pki" / key).stat().st_mode), 0o600)

    def test_renewing_keeps_the_ca_and_the_hosts(self) -> None:
        """Case 7."""
        self.ctl("certs node --shared --host=*.a.svc --host=b --dir=pki --days=1")
        before, old = self.files(), self.json("certs check pki/nodes")["certificate"]
        self.ctl("certs node --shared --dir=pki --renew")
        new = self.json("certs check pki/nodes")["certificate"]
        self.assertEqual(new["names"], ["urn:quorum:%C3%BC%2F1:nodes", "quorum", "*.a.svc", "b"])
        self.assertGreater(new["expireTime"], old["expireTime"])
        changed = {path for path, content in self.files().items() if content != before[path]}
        self.assertEqual(changed, {f"{self.folder}/pki/nodes/tls.{end}" for end in ("crt", "key")})

    def test_a_shared_certificate_lasts_as_long_as_that_of_the_chart(self) -> None:
        self.ctl("certs init --dir=long --cluster-id=c")
        for words, folder, days in (("--shared", "nodes", 3650), ("1", "node-1", 365),
                                    ("--shared --renew --days=365", "nodes", 365)):
            self.ctl(f"certs node {words} --host=a --dir=long")
            end = self.json(f"certs check long/{folder}")["certificate"]["expireTime"]
            left = datetime.fromisoformat(end) - datetime.now(UTC)
            self.assertEqual(left.days, days - 1, words)

    def test_bad_input_changes_no_file(self) -> None:
        before = self.files()
        for words, code, reason in [
            ("init --cluster-id=ü/1 --node=2=b", 5, "pki/ca exists"),
            ("init --cluster-id=other --renew", 5, 'the cluster "ü/1"'),
            ("init --cluster-id=a --node=b", 2, "ID=HOST"),
            ("init --cluster-id=a --node=1=b --node=1=c", 2, "twice"),
            ("init --cluster-id=a --node=1=", 2, "host is missing"),
            ("node 1 --host=a", 5, "pki/node-1 exists"),
            ("node 2", 2, "needs --host"),
            ("node 2 --renew", 5, "pass --host"),
            ("node --host=a", 2, "--shared"),
            ("node 2 --host=a:7101", 2, "without a port"),
            ("node 2 --host=10.0.0.256", 2, "IP address"),
            ("node 2 --host=a --days=0", 2, "whole number"),
            ("client admin", 5, "pki/admin exists"),
            ("client ../a", 2, "letters"),
            ("client " + "a" * 65, 2, "1 to 64"),
            ("client ca --renew", 2, "another name"),
            ("client node-1 --renew", 2, "another name"),
        ]:
            self.refuses(f"certs {words} --dir=pki", code, reason)
        self.refuses("certs client a --dir=nowhere", 5, "ca.crt is missing")
        self.assertEqual(self.files(), before)

    def test_check_and_the_connection_name_the_faulty_file(self) -> None:
        """Case 4, as the owner of the certificate sees it."""
        other = Authority(str(self.folder / "other"))
        for name, file, content, fault in [
            ("empty", "tls.key", b"", "tls.key is empty"),
            ("cut", "tls.crt", (self.folder / "pki/admin/tls.crt").read_bytes()[:200], "tls.crt"),
            ("mixed", "tls.key", (self.folder / "pki/ca/ca.key").read_bytes(), "is not the key"),
            ("foreign", "ca.crt", other.root, "fails against ca.crt"),
        ]:
            shutil.copytree(self.folder / "pki/admin", self.folder / name)
            (self.folder / name / file).write_bytes(content)
            self.refuses(f"certs check {name}", 1, fault)
            if name != "foreign":
                self.refuses(f"status --tls-dir={name}", 2, fault)
        self.refuses(f"certs check {other.issue('old', valid=(-2 * DAY, -DAY))}", 1, "has expired")
        self.refuses(f"certs check {other.issue('late', valid=(-8 * DAY, DAY))}", 0, "renew it")
        self.refuses("certs check pki", 1, "ca.crt is missing")
        self.refuses("status --tls-dir=pki", 2, "has none of")

    def test_a_hook_may_run_before_its_certificates_exist(self) -> None:
        self.ctl(f"cluster resize 3 --if-running --tls-dir=no --bootstrap=127.0.0.1:{free_port()}")


class WordsTest(QuorumctlCase):
    def test_each_new_token_is_another_one(self) -> None:
        token = self.ctl("token new", QUORUM_TLS_DIR="missing", QUORUM_CONTEXT="missing").stdout
        self.assertRegex(token, r"\Aqrm_[\w-]{43}\n\Z")
        self.assertNotEqual(self.json("token new")["token"], token.strip())

    def test_wrong_words_send_nothing(self) -> None:
        for line, reason in [
            ("status --token-file=t", "needs --tls"),
            ("status --tls-dir=", "is empty"),
            ("status --tls --token-file=missing", "No such file"),
            ("status --context=missing", "no context"),
            ("access grant cn:a reader t", "not in"),
            ("access grant cn:a read", "topic"),
            ("access grant cn:a admin t", "topic"),
            ("access grant alice read t", "alice"),
            ("access revoke cn:a*b read t", "*"),
            ("token create a --expires=30", "such as 30d"),
            ("quota set cn:a", "--calls-max"),
            ("quota set cn:a --calls-max=0", "whole number"),
            ("quota set cn:a --read-bytes-per-second=1m", "such as 10MiB"),
            ("quota set cn:a --partitions-max=1", "--topic"),
            ("quota set --topic=t", "--partitions-max"),
            ("quota delete", "needs a principal"),
            ("context set a", "needs --bootstrap"),
            ("context set a --bootstrap=127.0.0.1:1 --tls-dir=missing", "missing"),
        ]:
            self.refuses(line, 2, reason)
        self.assertIn("QUORUM_TLS", self.ctl("status", 2, QUORUM_TLS="perhaps").stderr)

    def test_a_wrong_file_of_grants_sends_nothing(self) -> None:
        grant = '{"principal": "cn:a", "role": "read", "topic": "t"}'
        for text, reason in [
            ("", "is empty"),
            ('{"grants": [\n{]}', "line 2"),
            ("[]", "must be an object"),
            ('{"grant": []}', "no such list"),
            ('{"grants": [7]}', "entry 1 of grants"),
            ('{"grants": [{"principal": "cn:a", "rolle": "read"}]}', '"rolle" is not known'),
            ('{"grants": [{"principal": "cn:a", "role": "boss"}]}', "one of read"),
            (f'{{"grants": [{grant}, {grant}]}}', "entry 2 of grants: it repeats"),
            ('{"quotas": [{"principal": "cn:a", "callsMax": 0}]}', "must be 1 to"),
            ('{"topicQuotas": [{"topic": "t", "partitionsMax": 4294967296}]}', "must be 1 to"),
        ]:
            self.refuses("access apply -", 1, reason, text)


class ContextTest(QuorumctlCase):
    def tried(self, words: str = "", **variables: str) -> str:
        """The closed address that a command tries, or the fault of its token file."""
        return self.ctl(f"topic list --timeout=20ms {words}", None, "", **variables).stderr

    def test_a_token_goes_only_to_the_cluster_of_its_context(self) -> None:
        first, second, third = (f"127.0.0.1:{free_port()}" for _ in range(3))
        (self.folder / "token").write_text("secret\n")
        self.ctl(f"context set a --bootstrap={first} --tls --token-file=token")
        self.ctl(f"context set b --bootstrap={second}", QUORUM_TLS="true")
        saved = self.json("context list")
        self.assertEqual(saved["current"], "a")
        self.assertEqual(saved["contexts"]["a"]["tokenFile"], str(self.folder.resolve() / "token"))
        self.assertFalse(saved["contexts"]["b"]["tls"])
        file = self.folder / "config/quorum/contexts.json"
        self.assertNotIn("secret", file.read_text())
        self.assertIn(first, self.tried())

        # From here on, a command that would send the token fails to read it.
        (self.folder / "token").unlink()
        self.assertIn("token file", self.tried())
        self.assertIn("token file", self.tried(f"--context=a --bootstrap={third}"))
        self.assertIn(third, self.tried(f"--bootstrap={third}"))
        self.assertIn(third, self.tried(QUORUM_BOOTSTRAP=third))
        self.assertIn(third, self.tried(f"--bootstrap={third}", QUORUM_CONTEXT="a"))
        self.assertIn(second, self.tried(QUORUM_CONTEXT="b"))
        self.assertIn(second, self.tried("--context=b", QUORUM_BOOTSTRAP=third, QUORUM_TLS="1",
                                         QUORUM_TOKEN_FILE="token"))

        self.ctl("context use b")
        file.write_bytes(b"\xef\xbb\xbf" + file.read_bytes().replace(b"\n", b"\r\n"))
        self.assertIn(second, self.tried())
        self.assertEqual(self.ctl("__complete context use a").stdout, "a\t\n")
        self.refuses("context use c", 3, "there are a, b")
        self.ctl("context delete b")
        self.assertEqual(self.json("context list")["current"], "")

        file.write_text('{"contexts": {')
        self.refuses(f"context set c --bootstrap={third}", 1, str(file))
        self.assertEqual(file.read_text(), '{"contexts": {')
        self.assertIn(str(file), self.tried())
        self.assertIn(third, self.tried(f"--bootstrap={third}"))


if __name__ == "__main__":
    case_report.main()
