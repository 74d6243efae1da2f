"""The clusters of the cases `tls` and `prefixes`, with TLS."""

import base64
import json
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from clusters import NODES, Etcd, Place, Programs, Quorum
from processes import Failure

ISSUER = "https://issuer.test"
AUDIENCE = "quorum"


def _run(*command: object, stdin: bytes = b"") -> bytes:
    words = [str(word) for word in command]
    done = subprocess.run(words, input=stdin, capture_output=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(words[:3])} has failed: {done.stderr.decode().strip()}")
    return done.stdout


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class SecureEtcd(Etcd):
    """All connections have TLS. Unlike Quorum, it authenticates no client."""

    scheme = "https"

    def command(self, node: int) -> Sequence[object]:
        return [*super().command(node), "--auto-tls", "--peer-auto-tls"]


class SecureQuorum(Quorum):
    """All connections have TLS. The client is jwt:bench or jwt:tenant, and shows no certificate.
    """

    peer_ports = 20

    def __init__(self, programs: Programs, place: Place, quorumctl: Path) -> None:
        super().__init__(programs, place)
        self.quorumctl = quorumctl

    def _make_tokens(self) -> None:
        """Signs with RS256, as Kubernetes does."""
        key = self.folder / "issuer.key"
        _run("openssl", "genrsa", "-out", key, "2048")
        modulus = _run("openssl", "rsa", "-in", key, "-noout", "-modulus").decode().split("=")[1]
        public = {"kid": "one", "kty": "RSA", "n": _base64url(bytes.fromhex(modulus)), "e": "AQAB"}
        (self.folder / "jwks.json").write_text(json.dumps({"keys": [public]}))
        for subject in ("bench", "tenant"):
            claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": subject,
                      "exp": int(time.time()) + 86400}
            signed = ".".join(_base64url(json.dumps(part).encode())
                              for part in ({"alg": "RS256", "kid": "one"}, claims))
            signature = _run("openssl", "dgst", "-sha256", "-sign", key, stdin=signed.encode())
            (self.folder / f"token-{subject}").write_text(f"{signed}.{_base64url(signature)}\n")

    def grant(self, topic: str, others: Sequence[dict[str, str]]) -> None:
        """Gives the topic to jwt:bench, and adds the other grants."""
        grants = [{"principal": "cn:admin", "role": "admin"},
                  {"principal": "jwt:bench", "role": "observe"},
                  {"principal": "jwt:bench", "role": "manage", "topic": topic}, *others]
        _run(self.quorumctl, "access", "apply", "-", f"--tls-dir={self.folder}/pki/admin",
             f"--bootstrap={self.addresses(self.client_ports)}",
             stdin=json.dumps({"grants": grants}).encode())

    def set_up(self) -> None:
        _run(self.quorumctl, "certs", "init", f"--dir={self.folder}/pki", "--cluster-id=bench",
             *(f"--node={node}=127.0.0.1" for node in NODES))
        self._make_tokens()
        super().set_up()

    def format_flags(self) -> Sequence[str]:
        return ["--admin=cn:admin"]

    def command(self, node: int) -> Sequence[object]:
        return [*super().command(node), f"--tls-dir={self.folder}/pki/node-{node}",
                f"--peer-listen-address={self.address(self.peer_ports + node)}",
                f"--jwt-keys-file={self.folder}/jwks.json", f"--jwt-issuer={ISSUER}",
                f"--jwt-audience={AUDIENCE}"]
