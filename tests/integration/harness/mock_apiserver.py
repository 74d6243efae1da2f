"""The part of a Kubernetes apiserver that has ConfigMaps, Secrets and a key set, over TLS."""

import http.server
import json
import os
import socket
import ssl
import subprocess
import threading
import urllib.parse
from collections.abc import Callable
from typing import Any

_NAMESPACES = "/api/v1/namespaces/"
_JOBS = "/apis/batch/v1/namespaces/shop/jobs"


def make_certificate(stem: str, address: str) -> None:
    """Writes STEM.crt, which is signed by itself, and STEM.key."""
    words = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2".split()
    words += ["-subj", "/CN=apiserver", "-addext", f"subjectAltName=IP:{address}"]
    words += ["-keyout", f"{stem}.key", "-out", f"{stem}.crt"]
    subprocess.run(words, check=True, capture_output=True)


class _Handler(http.server.BaseHTTPRequestHandler):
    server: MockApiserver
    # A client waits for "100 Continue" before it sends a large body.
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        self._serve(None)

    def do_POST(self) -> None:
        self._serve(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def do_PATCH(self) -> None:
        self.do_POST()

    def do_DELETE(self) -> None:
        self._serve(None)

    def _serve(self, posted: Any) -> None:
        api = self.server
        api.requests.append(self.command)
        api.before(self.command)
        status, body = self._decide(posted)
        api.after(self.command)
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def _decide(self, posted: Any) -> tuple[int, Any]:
        api = self.server
        if self.headers["Host"] != api.authority:
            return 400, {"message": "malformed Host header"}
        if self.headers["Authorization"] != f"Bearer {api.token}":
            return 401, {"message": "Unauthorized"}
        if self.command in api.forbidden:
            return 403, {"message": "configmaps is forbidden"}
        if self.path == "/openid/v1/jwks":
            return 200, api.key_set
        if self.path == "/.well-known/openid-configuration":
            return (200, {"issuer": api.issuer}) if api.issuer else (404, {"message": "not found"})
        url = urllib.parse.urlsplit(self.path)
        if (self.command, url.path) == ("DELETE", _JOBS):
            api.job_selectors += urllib.parse.parse_qs(url.query)["labelSelector"]
            return 200, {}
        space, _, rest = url.path.removeprefix(_NAMESPACES).partition("/")
        resource, _, name = rest.partition("/")
        objects = {"configmaps": api.objects, "secrets": api.secrets}.get(resource)
        if space != "shop" and resource == "configmaps":
            if space not in api.other_namespaces:
                return 403, {"message": "configmaps is forbidden"}
            objects = api.other_namespaces[space]
        if objects is None:
            return 400, {"message": "bad request"}
        if posted is None:
            found = objects.get(name)
            return (404, {"message": "not found"}) if found is None else (200, found)
        if self.command == "PATCH":
            return self._apply(objects, name, posted)
        if name or self.headers["Content-Type"] != "application/json":
            return 400, {"message": "bad request"}
        if objects.setdefault(posted["metadata"]["name"], posted) is not posted:
            return 409, {"message": "already exists"}
        posted["metadata"]["resourceVersion"] = "1"
        return 201, posted

    def _apply(self, objects: dict[str, Any], name: str, posted: Any) -> tuple[int, Any]:
        """A server-side apply by the only manager of the object."""
        if self.headers["Content-Type"] != "application/apply-patch+yaml":
            return 415, {"message": "unsupported media type"}
        version = objects.get(name, {}).get("metadata", {}).get("resourceVersion", "0")
        if posted["metadata"].get("resourceVersion", version) != version:
            return 409, {"message": "the object has been modified"}
        posted["metadata"]["resourceVersion"] = str(int(version) + 1)
        objects[name] = posted
        return 200, posted

    def log_message(self, *_: Any) -> None:
        pass


class MockApiserver(http.server.ThreadingHTTPServer):
    """Fills `account` with the files of a service account."""

    def __init__(self, account: str, certified_address: str = "127.0.0.1",
                 host: str = "127.0.0.1") -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, 0), _Handler)
        self.authority = (f"[{host}]" if ":" in host else host) + f":{self.server_port}"
        self.account = account
        self.objects: dict[str, Any] = {}
        self.secrets: dict[str, Any] = {}
        # The ConfigMaps of the further namespaces in which the account has rights.
        self.other_namespaces: dict[str, dict[str, Any]] = {}
        # The label selectors of the requests to delete Jobs.
        self.job_selectors: list[str] = []
        self.key_set: Any = {"keys": []}
        # Empty for an apiserver without a discovery document.
        self.issuer = ""
        # The methods of all requests, and the methods that get 403.
        self.requests: list[str] = []
        self.forbidden: set[str] = set()
        # Called with the method, before a request takes effect and before it is answered.
        self.before: Callable[[str], object] = lambda _: None
        self.after: Callable[[str], object] = lambda _: None
        self.token = "first"
        os.makedirs(account)
        self.write("token", self.token)
        self.write("namespace", "shop")
        make_certificate(f"{account}/ca", certified_address)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{account}/ca.crt", f"{account}/ca.key")
        self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def write(self, name: str, text: str) -> None:
        with open(f"{self.account}/{name}", "w", encoding="utf-8") as stream:
            stream.write(text)

    def flags(self) -> list[str]:
        return [f"--kube-api=https://{self.authority}", f"--kube-account-dir={self.account}"]

    def close(self) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: Any) -> None:
        """The tests kill their clients."""
