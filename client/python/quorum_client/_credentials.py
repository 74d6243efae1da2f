"""The certificates and the token of a client. Both may be replaced while the program runs."""

import contextlib
import logging
import os
import pathlib
import re
import ssl
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TypeAlias

import grpc

from ._fork import making_channel
from ._names import Seed
from ._values import check_flag, check_type, naming, to_bytes

_LOG = logging.getLogger("quorum_client")
_TOKEN_SECONDS = 60
# The largest token that fits into the headers of a request.
_TOKEN_BYTES_MAX = 16 << 10
_OWN_FILES = "/dev/fd"
# Every pipe holds this much without a reader.
_PIPE_BYTES = 8 << 10


@dataclass(frozen=True, slots=True)
class Pem:
    """TLS credentials from memory, as the content of `ca.crt`, `tls.crt` and `tls.key`.

    Attributes:
        ca: The CAs that may sign the nodes' certificates. None: those of the system.
        cert, key: The client's certificate and its unencrypted key, for mTLS. Both or none.
    """

    ca: bytes | str | None = None
    cert: bytes | str | None = None
    key: bytes | str | None = field(default=None, repr=False)


Path: TypeAlias = str | os.PathLike[str]
Tls: TypeAlias = bool | Pem | Callable[[], Pem]
Token: TypeAlias = str | Callable[[], str]


class Credentials:
    """Reads all sources at once, and raises if one is wrong. If a later reading fails, for example
    in the middle of a copy, the last good content stays in use."""

    def __init__(
        self,
        tls: Tls,
        tls_dir: Path | None,
        server_name: str | None,
        token_file: Path | None,
        token: Token | None = None,
    ) -> None:
        _check_options(tls, tls_dir, server_name, token_file, token)
        self._tls_source = tls
        self._token_source = token
        # The program may change its directory later.
        self._folder = _absolute("tls_dir", tls_dir)
        self._token_file = _absolute("token_file", token_file)
        self._server_name = server_name
        # The parts that the last good reading had.
        self._parts: set[str] = set()
        with naming("tls" if tls_dir is None else "tls_dir"):
            self._tls = self._load_tls() if tls or tls_dir is not None else None
        with naming("token" if token_file is None else "token_file"):
            self._token = self._load_token()
        self._token_read_at = time.monotonic()

    def dial(
        self, address: str | Seed, options: Sequence[tuple[str, int | str]]
    ) -> grpc.aio.Channel:
        """Makes a channel with the present certificates."""
        server_name = self._server_name
        if isinstance(address, Seed) and server_name is None:
            options = [*options, ("grpc.default_authority", address.name)]
            server_name = address.name.rpartition(":")[0]
        # Without a scheme, gRPC takes a host such as "unix" for one.
        target = f"dns:///{address.target if isinstance(address, Seed) else address}"
        if self._tls is None:
            with making_channel():
                return grpc.aio.insecure_channel(target, options)
        try:
            self._tls = self._load_tls()
        except Exception as error:
            _LOG.warning("reload failed, keeping the previous certificates: %s", error)
        if server_name is not None:
            options = [*options, ("grpc.ssl_target_name_override", server_name)]
        with making_channel():
            return grpc.aio.secure_channel(target, self._tls, options)

    def headers(self) -> tuple[tuple[str, str], ...]:
        if self._token is None:
            return ()
        if time.monotonic() - self._token_read_at >= _TOKEN_SECONDS:
            self.renew_token()
        return (("authorization", f"Bearer {self._token}"),)

    def renew_token(self) -> bool:
        """Reads the token now. Returns False if the client has none that can change."""
        if self._token_file is None and not callable(self._token_source):
            return False
        self._token_read_at = time.monotonic()
        try:
            self._token = self._load_token()
        except Exception as error:
            _LOG.warning("reload failed, keeping the previous token: %s", error)
        return True

    def _load_token(self) -> str | None:
        if self._token_file is not None:
            return _read_token(self._token_file)
        if (source := self._token_source) is None:
            return None
        return _check_token(to_bytes("token", source() if callable(source) else source), "token")

    def _load_tls(self) -> grpc.ChannelCredentials:
        if self._folder is not None:
            where, parts = str(self._folder), _read_folder(self._folder)
        else:
            where, parts = "the Pem", _read_pem(self._tls_source)
        # A missing file must neither make the client anonymous, nor let it trust the system's CAs.
        if missing := self._parts.difference(parts):
            raise ValueError(f"{where} no longer has {' and '.join(sorted(missing))}")
        _check_parts(parts, where, self._folder)
        self._parts = set(parts)
        authorities = parts.get("ca.crt") or _system_authorities()
        return grpc.ssl_channel_credentials(authorities, parts.get("tls.key"), parts.get("tls.crt"))


def _absolute(option: str, path: Path | None) -> pathlib.Path | None:
    with naming(option):
        return None if path is None else pathlib.Path(path).absolute()


def _check_options(
    tls: Tls,
    tls_dir: Path | None,
    server_name: str | None,
    token_file: Path | None,
    token: Token | None,
) -> None:
    if not isinstance(tls, Pem) and not callable(tls):
        check_flag("tls", tls)
    if server_name is not None:
        check_type("tls_server_name", server_name, str)
    if tls_dir == "":
        raise ValueError("tls_dir is empty; pass a directory or None")
    if tls_dir is not None and (isinstance(tls, Pem) or callable(tls)):
        raise ValueError("tls and tls_dir are mutually exclusive; pass only one")
    if token_file is not None and token is not None:
        raise ValueError("token and token_file are mutually exclusive; pass only one")
    for option, value in {"token_file": token_file, "token": token,
                          "tls_server_name": server_name}.items():
        if value is not None and not tls and tls_dir is None:
            raise ValueError(f"{option} needs TLS; add tls_dir, or tls=True for the system's CAs")
    if server_name is not None and not re.fullmatch(r"[\w.-]+", server_name, re.ASCII):
        raise ValueError(
            f"tls_server_name {server_name!r} is not a DNS name; gRPC for Python cannot check a "
            "URI, so pass a DNS name from the nodes' certificates"
        )


def _read_token(path: pathlib.Path) -> str:
    with path.open("rb") as file:
        return _check_token(file.read(2 * _TOKEN_BYTES_MAX), str(path))


def _check_token(text: bytes, where: str) -> str:
    token = text.strip()
    if len(token) > _TOKEN_BYTES_MAX or not re.fullmatch(rb"[!-~]+", token):
        limit = _TOKEN_BYTES_MAX >> 10
        raise ValueError(f"{where} must hold a token of at most {limit} KiB in its only line")
    return token.decode()


def _read_folder(folder: pathlib.Path) -> dict[str, bytes]:
    names = {"ca.crt", "tls.crt", "tls.key"}.intersection(os.listdir(folder))
    if not names or len(names - {"ca.crt"}) == 1:
        raise ValueError(f"{folder} must hold ca.crt, or tls.crt and tls.key, or all three")
    return {name: (folder / name).read_bytes() for name in names}


def _read_pem(source: Tls) -> dict[str, bytes]:
    if not isinstance(source, Pem) and not callable(source):
        return {}
    if not isinstance(pem := source() if callable(source) else source, Pem):
        raise TypeError(f"the tls callable must return a Pem, not {type(pem).__name__}")
    if (pem.cert is None) != (pem.key is None):
        raise ValueError("a Pem must have both cert and key, or neither")
    parts = {"ca.crt": pem.ca, "tls.crt": pem.cert, "tls.key": pem.key}
    return {name: to_bytes(name, text) for name, text in parts.items() if text is not None}


def _check_parts(parts: dict[str, bytes], where: str, folder: pathlib.Path | None) -> None:
    """gRPC reports a wrong part only in its log, and then fails each call without the cause."""
    check = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if "ca.crt" in parts:
            check.load_verify_locations(cadata=parts["ca.crt"].decode("ascii", "ignore"))
    except (ssl.SSLError, ValueError):
        raise ValueError(f"ca.crt in {where} has no PEM certificate") from None
    try:
        if "tls.crt" in parts and folder is not None:
            check.load_cert_chain(folder / "tls.crt", folder / "tls.key", password="")
        elif "tls.crt" in parts and _fit_into_pipes(parts["tls.crt"], parts["tls.key"]):
            with _piped(parts["tls.crt"]) as cert, _piped(parts["tls.key"]) as key:
                check.load_cert_chain(cert, key, password="")
    except ssl.SSLError:
        raise ValueError(
            f"tls.crt and tls.key in {where} must be a certificate and its unencrypted key, in PEM"
        ) from None


def _fit_into_pipes(*contents: bytes) -> bool:
    return os.path.isdir(_OWN_FILES) and max(map(len, contents)) <= _PIPE_BYTES


@contextlib.contextmanager
def _piped(content: bytes) -> Iterator[str]:
    """The module `ssl` reads keys only from a path, and a key must not get onto a disk."""
    reader, writer = os.pipe()
    with open(reader, "rb"):
        with open(writer, "wb") as pipe:
            pipe.write(content)
        yield f"{_OWN_FILES}/{reader}"


def _system_authorities() -> bytes | None:
    """None stands for the list inside grpcio, which lacks the CAs that an operator has added."""
    path = ssl.get_default_verify_paths().cafile
    return pathlib.Path(path).read_bytes() if path else None
