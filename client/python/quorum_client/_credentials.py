"""The TLS files and the token of a client. Both may be replaced while the program runs."""

import logging
import os
import pathlib
import re
import ssl
import time
from collections.abc import Sequence
from typing import TypeAlias

import grpc

Path: TypeAlias = str | os.PathLike[str]

_LOG = logging.getLogger("quorum_client")
_TOKEN_SECONDS = 60
_TOKEN_BYTES_MAX = 8192


class Credentials:
    """Reads all files at once, and raises if one is wrong. If a later reading fails, for example
    in the middle of a copy, the last good content stays in use."""

    def __init__(
        self, tls: bool, tls_dir: Path | None, server_name: str | None, token_file: Path | None
    ) -> None:
        if tls_dir == "":
            raise ValueError("tls_dir is empty; name a folder, or pass None")
        uses_tls = tls or tls_dir is not None
        if not uses_tls and (token_file is not None or server_name is not None):
            option = "tls_server_name" if token_file is None else "token_file"
            raise ValueError(f"{option} needs TLS; add tls_dir, or tls=True for the system's CAs")
        if server_name is not None and not re.fullmatch(r"[\w.-]+", server_name, re.ASCII):
            raise ValueError(
                f"tls_server_name {server_name!r} is no DNS name; gRPC for Python cannot check a "
                "URI, so name a DNS name of the nodes' certificates"
            )
        # The program may change its directory later.
        self._folder = None if tls_dir is None else pathlib.Path(tls_dir).absolute()
        self._token_file = None if token_file is None else pathlib.Path(token_file).absolute()
        self._server_name = server_name
        self._tls = _read_tls(self._folder) if uses_tls else None
        self._token = None if self._token_file is None else _read_token(self._token_file)
        self._token_read_at = time.monotonic()

    def dial(self, address: str, options: Sequence[tuple[str, int | str]]) -> grpc.aio.Channel:
        """Makes a channel with the present TLS files."""
        # Without a scheme, gRPC takes a host such as "unix" for one.
        target = f"dns:///{address}"
        if self._tls is None:
            return grpc.aio.insecure_channel(target, options)
        try:
            self._tls = _read_tls(self._folder)
        except (OSError, ValueError) as error:
            _LOG.warning("the last good TLS files stay in use: %s", error)
        if self._server_name is not None:
            options = [*options, ("grpc.ssl_target_name_override", self._server_name)]
        return grpc.aio.secure_channel(target, self._tls, options)

    def headers(self) -> tuple[tuple[str, str], ...]:
        if self._token is None:
            return ()
        if time.monotonic() - self._token_read_at >= _TOKEN_SECONDS:
            self.renew_token()
        return (("authorization", f"Bearer {self._token}"),)

    def renew_token(self) -> bool:
        """Reads the token file now. Returns False if the client has none."""
        if self._token_file is None:
            return False
        self._token_read_at = time.monotonic()
        try:
            self._token = _read_token(self._token_file)
        except (OSError, ValueError) as error:
            _LOG.warning("the last good token stays in use: %s", error)
        return True


def _read_token(path: pathlib.Path) -> str:
    with path.open("rb") as file:
        token = file.read(2 * _TOKEN_BYTES_MAX).strip()
    if len(token) > _TOKEN_BYTES_MAX or not re.fullmatch(rb"[!-~]+", token):
        raise ValueError(f"{path} must hold a token of at most 8 KiB in its only line")
    return token.decode()


def _read_tls(folder: pathlib.Path | None) -> grpc.ChannelCredentials:
    if folder is None:
        return grpc.ssl_channel_credentials(_system_authorities())
    names = {"ca.crt", "tls.crt", "tls.key"}.intersection(os.listdir(folder))
    if not names or len(names - {"ca.crt"}) == 1:
        raise ValueError(f"{folder} must hold ca.crt, or tls.crt and tls.key, or all three")
    files = {name: (folder / name).read_bytes() for name in names}
    # gRPC reports a wrong file only in its log, and then fails each call without the cause.
    check = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if "ca.crt" in files:
            check.load_verify_locations(cadata=files["ca.crt"].decode("ascii", "ignore"))
    except (ssl.SSLError, ValueError):
        raise ValueError(f"{folder / 'ca.crt'} holds no certificate in PEM") from None
    try:
        if "tls.crt" in files:
            check.load_cert_chain(folder / "tls.crt", folder / "tls.key", password="")
    except ssl.SSLError:
        raise ValueError(
            f"tls.crt and tls.key in {folder} must be a certificate and its unencrypted key, in PEM"
        ) from None
    authorities = files.get("ca.crt") or _system_authorities()
    return grpc.ssl_channel_credentials(authorities, files.get("tls.key"), files.get("tls.crt"))


def _system_authorities() -> bytes | None:
    """None stands for the list inside grpcio, which lacks the CAs that an operator has added."""
    path = ssl.get_default_verify_paths().cafile
    return pathlib.Path(path).read_bytes() if path else None
