#!/usr/bin/env -S python3 -B
"""Makes the image of Quorum from programs that are built already, without a container engine.

The image has the two programs, the libraries that they load, and no shell.
`docker load` and `ctr images import` read the archive.
"""

import argparse
import hashlib
import json
import re
import sys
import time
from pathlib import Path
from typing import Any

from archive import Entry, Tree, below, compress, folder, tar, text, timestamp
from programs import PLATFORM, SUMMARY, Programs, Refusal, inspect, notices

USER = 65532
MEDIA = "application/vnd.oci.image"
PART = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
REFERENCE = re.compile(rf"(?:[A-Za-z0-9.-]+(?::\d+)?/)?{PART}(?:/{PART})*:\w[\w.-]{{0,127}}", re.A)


def system_layer(programs: Programs) -> Tree:
    """What changes only with the toolchain, so that releases can share the layer."""
    libraries = {name: Entry(data) for name, data in programs.libraries.items()}
    # Scanners for vulnerabilities read conda's records.
    records = {f"{package.name}-{package.version}-{package.build}.json": Entry(encode(
        {"name": package.name, "version": package.version, "build": package.build,
         "license": package.license})) for package in programs.packages}
    return below("usr/lib64", libraries) | below("usr/conda-meta", records) | {
        PLATFORM["loader"].lstrip("/"): Entry(programs.loader, 0o755),
        "etc/passwd": text("root:x:0:0::/:/sbin/nologin\n"
                           f"quorum:x:{USER}:{USER}::/var/lib/quorum:/sbin/nologin\n"),
        "etc/group": text(f"root:x:0:\nquorum:x:{USER}:\n"),
        "etc/nsswitch.conf": text("passwd: files\ngroup: files\nhosts: files dns\n"),
        "tmp": folder(0o1777),
        "var/lib/quorum": folder(0o700, USER),
    }


def program_layer(programs: Programs) -> Tree:
    files = {name: Entry(data, 0o755) for name, data in programs.files.items()}
    return below("usr/local/bin", files) | below("usr/share/doc/quorum", notices(programs))


def configuration(programs: Programs, layers: list[bytes]) -> dict[str, Any]:
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(timestamp()))
    labels = {"title": "quorum", "description": f"A node of Quorum: {SUMMARY}",
              "version": programs.version, "revision": programs.commit, "created": created,
              "licenses": "Apache-2.0"}
    return {
        "architecture": PLATFORM["architecture"],
        "os": "linux",
        "created": created,
        "config": {
            # A number, because Kubernetes can check only a number for not being root.
            "User": f"{USER}:{USER}",
            "Env": ["PATH=/usr/local/bin"],
            "Entrypoint": ["/usr/local/bin/quorumd"],
            "Cmd": ["dev", "--data-dir=/var/lib/quorum/data", "--listen-address=0.0.0.0:7101"],
            "WorkingDir": "/",
            "ExposedPorts": {"7101/tcp": {}, "7201/tcp": {}},
            "StopSignal": "SIGTERM",
            "Labels": {f"org.opencontainers.image.{key}": value for key, value in labels.items()},
        },
        "rootfs": {"type": "layers", "diff_ids": [digest(layer) for layer in layers]},
        "history": [{"created": created, "created_by": "tools/release/image.py"} for _ in layers],
    }


def digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def blob_path(descriptor: dict[str, Any]) -> str:
    return f"blobs/{descriptor['digest'].replace(':', '/')}"


def encode(value: object) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def full_name(tag: str) -> str:
    """The name under which a kubelet asks containerd for `tag`."""
    if not REFERENCE.fullmatch(tag):
        raise Refusal(f"--tag={tag} is not NAME:TAG with a name in lower case, such as quorum:1")
    host, slash, _ = tag.partition("/")
    if not slash:
        return f"docker.io/library/{tag}"
    return tag if host == "localhost" or "." in host or ":" in host else f"docker.io/{tag}"


def image(programs: Programs, tag: str | None = None) -> bytes:
    tag = tag or f"quorum:{programs.version}"
    names = {"io.containerd.image.name": full_name(tag),
             "org.opencontainers.image.ref.name": tag.rpartition(":")[2]}
    tree: Tree = {}

    def store(kind: str, data: bytes) -> dict[str, Any]:
        descriptor = {"mediaType": f"{MEDIA}.{kind}", "digest": digest(data), "size": len(data)}
        tree[blob_path(descriptor)] = Entry(data)
        return descriptor

    plain = [tar(system_layer(programs)), tar(program_layer(programs))]
    layers = [store("layer.v1.tar+gzip", compress(layer)) for layer in plain]
    config = store("config.v1+json", encode(configuration(programs, plain)))
    manifest = store("manifest.v1+json", encode({
        "schemaVersion": 2, "mediaType": f"{MEDIA}.manifest.v1+json",
        "config": config, "layers": layers}))
    manifest |= {"annotations": names,
                 "platform": {"architecture": PLATFORM["architecture"], "os": "linux"}}
    tree["oci-layout"] = Entry(encode({"imageLayoutVersion": "1.0.0"}))
    tree["index.json"] = Entry(encode({
        "schemaVersion": 2, "mediaType": f"{MEDIA}.index.v1+json", "manifests": [manifest]}))
    # Docker without containerd's image store reads only this file.
    tree["manifest.json"] = Entry(encode([{
        "Config": blob_path(config), "RepoTags": [tag], "Layers": list(map(blob_path, layers))}]))
    return tar(tree)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quorumd", type=Path, required=True, metavar="FILE")
    parser.add_argument("--quorumctl", type=Path, required=True, metavar="FILE")
    parser.add_argument("--out", type=Path, required=True, metavar="FILE")
    parser.add_argument("--tag", metavar="NAME:TAG", help="the default is quorum:VERSION")
    flags = parser.parse_args()
    try:
        flags.out.write_bytes(image(inspect(flags.quorumd, flags.quorumctl), flags.tag))
    except (Refusal, OSError) as error:
        sys.exit(f"image.py: {error}")


if __name__ == "__main__":
    main()
