"""Certificates in the shapes that company CAs issue. It makes them in memory, without a process."""

import datetime
import ipaddress
from collections.abc import Sequence
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID
from secure_cluster import DAY, node_uri
from tls_support import Files

SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
NODE_NAMES = (node_uri(1), "quorum", "127.0.0.1")
EXPIRED = (-2 * DAY, -DAY)


def alternative_name(text: str) -> x509.GeneralName:
    if text[0].isdigit():
        return x509.IPAddress(ipaddress.ip_address(text))
    return x509.UniformResourceIdentifier(text) if ":" in text else x509.DNSName(text)


class Certificate:
    """`subject` is such as "DC=corp/CN=api". Without an `issuer`, it is a root CA.

    `valid` is in seconds from now, and the default `key` is a new one of P-256.
    """

    def __init__(self, subject: str, issuer: Certificate | None = None, *,
                 names: Sequence[str] = (), usages: Sequence[Any] = (SERVER, CLIENT),
                 is_ca: bool = False, key: Any = None,
                 valid: tuple[float, float] = (-DAY, 90 * DAY)) -> None:
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.subject = x509.Name.from_rfc4514_string(",".join(reversed(subject.split("/"))))
        signer, now = issuer or self, datetime.datetime.now(datetime.UTC)
        start, end = (now + datetime.timedelta(seconds=seconds) for seconds in valid)
        draft = x509.CertificateBuilder(signer.subject, self.subject, self.key.public_key(),
                                        x509.random_serial_number())
        draft = draft.not_valid_before(start).not_valid_after(end)
        draft = draft.add_extension(x509.BasicConstraints(is_ca or not issuer, None), True)
        draft = draft.add_extension(x509.ExtendedKeyUsage(usages), False)
        if names:
            draft = draft.add_extension(
                x509.SubjectAlternativeName(map(alternative_name, names)), False)
        self.pem = draft.sign(signer.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        # The certificate with its intermediates, and the root.
        self.chain: bytes = self.pem + issuer.chain if issuer else b""
        self.root: bytes = issuer.root if issuer else self.pem

    def files(self, authorities: bytes | None = None, appended: bytes = b"") -> Files:
        """A TLS folder, by default with the root as ca.crt. `appended` follows in tls.crt."""
        key = self.key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                     serialization.NoEncryption())
        return {"ca.crt": authorities or self.root, "tls.key": key,
                "tls.crt": self.chain + appended}


def node_certificate(issuer: Certificate, names: Sequence[str] = NODE_NAMES,
                     subject: str = "CN=node", **more: Any) -> Certificate:
    return Certificate(subject, issuer, names=names, **more)
