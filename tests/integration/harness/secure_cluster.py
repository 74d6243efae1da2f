"""Certificates, JWTs and a cluster with TLS, for tests in Python. The openssl program makes keys.

    with SecureCluster(quorumd, folder) as cluster:
        cluster.start()
        cluster.create_topic("orders")                    # as cn:admin
        alice = cluster.authority.issue("alice")          # a TLS directory for cn:alice
        cluster.channel(1, alice)
        cluster.channel(1, ANONYMOUS, token=cluster.issuer.token("api"))  # jwt:api
        cluster.peer_channel(1)                           # as a node

`generated_stubs.make` must have run before.
"""

import base64
import json
import os
import shutil
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import grpc
from local_cluster import CLUSTER_ID, LocalCluster, free_port

# In place of a TLS directory: TLS without a certificate of the client.
ANONYMOUS = ""
HOSTS = ("IP:127.0.0.1", "DNS:localhost", "DNS:quorum")
BOTH_USAGES = "serverAuth,clientAuth"
SHARED_NODE_URI = f"urn:quorum:{CLUSTER_ID}:nodes"
DAY = 86400

_P256 = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
_CA_CONFIG = """[ca]
default_ca = own
[own]
database = index.txt
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = names
[names]
commonName = optional
organizationName = optional
"""


def openssl(*words: str, cwd: str | None = None, stdin: bytes = b"") -> bytes:
    done = subprocess.run(["openssl", *words], cwd=cwd, input=stdin, capture_output=True,
                          check=False)
    if done.returncode != 0:
        raise AssertionError(f"openssl {' '.join(words)}: {done.stderr.decode()}")
    return done.stdout


def node_uri(node: int) -> str:
    return f"urn:quorum:{CLUSTER_ID}:node:{node}"


def replace_file(path: str, content: bytes) -> None:
    """Changes the file in one step."""
    Path(path + ".new").write_bytes(content)
    os.chmod(path + ".new", 0o600)
    os.replace(path + ".new", path)


class Authority:
    """A CA in a folder of its own. With `parent`, it is an intermediate one."""

    def __init__(self, folder: str, parent: Authority | None = None) -> None:
        self.folder = os.path.abspath(folder)
        os.makedirs(self.folder)
        Path(self.folder, "ca.cnf").write_text(_CA_CONFIG)
        Path(self.folder, "index.txt").touch()
        request = openssl("req", "-new", *_P256, "-keyout", "ca.key", "-subj",
                          f"/CN={os.path.basename(self.folder)}", cwd=self.folder)
        extensions = "basicConstraints=critical,CA:true\nkeyUsage=keyCertSign\n"
        own = (parent or self).sign(request, extensions, (-9 * DAY, 90 * DAY), parent is None)
        Path(self.folder, "own.crt").write_bytes(own)
        # The root's certificate, and the certificates between it and a leaf.
        self.root: bytes = parent.root if parent else own
        self.intermediates: bytes = own + parent.intermediates if parent else b""
        Path(self.folder, "ca.crt").write_bytes(self.root)

    def sign(self, request: bytes, extensions: str, valid: tuple[float, float],
             by_itself: bool = False) -> bytes:
        Path(self.folder, "request.pem").write_bytes(request)
        Path(self.folder, "extensions.cnf").write_text(extensions)
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + s)) for s in valid)
        signer = ["-selfsign"] if by_itself else ["-cert", "own.crt"]
        return openssl("ca", "-config", "ca.cnf", "-batch", "-notext", "-keyfile", "ca.key",
                       *signer, "-in", "request.pem", "-extfile", "extensions.cnf",
                       "-startdate", start, "-enddate", end, cwd=self.folder)

    def issue(self, name: str, names: Sequence[str] = (), usages: str = "clientAuth",
              valid: tuple[float, float] = (-DAY, 30 * DAY),
              common_name: str | None = None) -> str:
        """Makes or replaces the TLS directory `name` in the CA's folder, and returns its path.

        `names` are such as "URI:spiffe://a/b" or "DNS:a". `valid` is in seconds from now. The
        common name is `name` by default, and "" leaves it out.
        """
        directory = os.path.join(self.folder, name)
        os.makedirs(directory, exist_ok=True)
        common_name = name if common_name is None else common_name
        subject = "/CN=" + common_name.replace("/", "\\/") if common_name else "/O=test"
        request = openssl("req", "-new", *_P256, "-keyout", "tls.key", "-subj", subject,
                          cwd=directory)
        extensions = f"extendedKeyUsage={usages}\n"
        if names:
            extensions += f"subjectAltName={','.join(names)}\n"
        certificate = self.sign(request, extensions, valid) + self.intermediates
        Path(directory, "tls.crt").write_bytes(certificate)
        Path(directory, "ca.crt").write_bytes(self.root)
        return directory

    def issue_node(self, node: int | None, valid: tuple[float, float] = (-DAY, 30 * DAY)) -> str:
        """The same for a node. None gives the certificate that all nodes may share."""
        uri = SHARED_NODE_URI if node is None else node_uri(node)
        return self.issue(f"node-{node or 'shared'}", [f"URI:{uri}", *HOSTS], BOTH_USAGES, valid)


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Signs JWTs, and keeps the JWKS file `keys_file`. It begins with the ES256 key "first"."""

    NAME = "https://issuer.test"
    AUDIENCE = "quorum"

    def __init__(self, folder: str) -> None:
        self.folder = os.path.abspath(folder)
        os.makedirs(self.folder)
        self.keys_file = os.path.join(self.folder, "jwks.json")
        self.keys: dict[str, dict[str, str]] = {}
        self.add_key("first")
        self.publish("first")

    def flags(self) -> list[str]:
        return [f"--jwt-keys-file={self.keys_file}", f"--jwt-issuer={self.NAME}",
                f"--jwt-audience={self.AUDIENCE}"]

    def add_key(self, kid: str, algorithm: str = "ES256") -> None:
        """Makes a key for ES256 or RS256. The JWKS file does not change."""
        path = os.path.join(self.folder, kid)
        key = {"kid": kid, "alg": algorithm, "use": "sig"}
        if algorithm == "RS256":
            openssl("genrsa", "-out", path, "2048")
            modulus = openssl("rsa", "-in", path, "-noout", "-modulus").decode().split("=")[1]
            key.update(kty="RSA", n=base64url(bytes.fromhex(modulus)), e="AQAB")
        else:
            openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", path)
            point = openssl("pkey", "-in", path, "-pubout", "-outform", "DER")[-64:]
            key.update(kty="EC", crv="P-256", x=base64url(point[:32]), y=base64url(point[32:]))
        self.keys[kid] = key

    def publish(self, *kids: str) -> None:
        """Writes the JWKS file with exactly these keys."""
        keys = [self.keys[kid] for kid in kids]
        replace_file(self.keys_file, json.dumps({"keys": keys}).encode())

    def token(self, subject: str, seconds: float = 3600, kid: str = "first",
              header: dict[str, Any] | None = None, **claims: Any) -> str:
        """Returns a JWT. `header` and `claims` replace fields, and None removes one."""
        algorithm = self.keys[kid]["alg"]
        head = {"alg": algorithm, "kid": kid, **(header or {})}
        body = {"iss": self.NAME, "aud": [self.AUDIENCE], "sub": subject,
                "exp": int(time.time() + seconds), **claims}
        signed = ".".join(
            base64url(json.dumps({k: v for k, v in part.items() if v is not None}).encode())
            for part in (head, body))
        signature = openssl("dgst", "-sha256", "-sign", os.path.join(self.folder, kid),
                            stdin=signed.encode())
        if algorithm == "ES256":
            # DER has two integers with their lengths; a JWT has 32 bytes of each.
            split = 4 + signature[3]
            signature = b"".join(number[-32:].rjust(32, b"\0")
                                 for number in (signature[4:split], signature[split + 2:]))
        return f"{signed}.{base64url(signature)}"


def tls_channel(address: str, authorities: bytes, tls_dir: str = ANONYMOUS,
                token: str | None = None, options: Sequence[tuple[str, Any]] = ()) -> grpc.Channel:
    """A channel with a connection of its own."""
    pair = [Path(tls_dir, name).read_bytes() for name in ("tls.key", "tls.crt")] if tls_dir else []
    credentials = grpc.ssl_channel_credentials(authorities, *pair)
    if token is not None:
        credentials = grpc.composite_channel_credentials(
            credentials, grpc.access_token_call_credentials(token))
    return grpc.secure_channel(address, credentials,
                               [("grpc.use_local_subchannel_pool", 1), *options])


class SecureCluster(LocalCluster):
    """`addresses` are the client ports. The helpers of LocalCluster call as cn:admin.

    Each node reads its own copy of its certificate, `tls_dirs[node]`. Without `admins`, the helpers
    call the peer port.
    """

    def __init__(self, quorumd: str, folder: str, nodes: int = 3, flags: Sequence[str] = (),
                 admins: Sequence[str] = ("cn:admin",), format_flags: Sequence[str] = ()) -> None:
        self.authority = Authority(os.path.join(folder, "pki"))
        self.issuer = Issuer(os.path.join(folder, "issuer"))
        # The CAs that the channels of the test trust.
        self.trusted = self.authority.root
        self.admin_dir = self.authority.issue("admin")
        self.admins = list(admins)
        self.peer_addresses: dict[int, str] = {}
        self.tls_dirs: dict[int, str] = {}
        for node in range(1, nodes + 1):
            self.peer_addresses[node] = f"127.0.0.1:{free_port()}"
            self.tls_dirs[node] = os.path.abspath(os.path.join(folder, f"tls{node}"))
            shutil.copytree(self.authority.issue_node(node), self.tls_dirs[node])
        named = ["--admin=" + ",".join(admins)] if admins else []
        super().__init__(quorumd, folder, nodes, flags, format_flags=[*named, *format_flags])

    def peer_address(self, node: int) -> str:
        return self.peer_addresses[node]

    def serve_flags(self, node: int) -> list[str]:
        return [*super().serve_flags(node), f"--tls-dir={self.tls_dirs[node]}",
                f"--peer-listen-address={self.peer_addresses[node]}", *self.issuer.flags()]

    def channel(self, node: int, tls_dir: str | None = None,
                token: str | None = None) -> grpc.Channel:
        """To the client port: with this certificate, or as cn:admin if there is no token either."""
        if tls_dir is None and token is None:
            if not self.admins:
                return self.peer_channel(node)
            tls_dir = self.admin_dir
        return tls_channel(self.addresses[node], self.trusted, tls_dir or ANONYMOUS, token)

    def peer_channel(self, node: int, tls_dir: str | None = None) -> grpc.Channel:
        """To the peer port, by default with the node's own certificate."""
        return tls_channel(self.peer_addresses[node], self.trusted,
                           self.tls_dirs[node] if tls_dir is None else tls_dir)
