"""Generates Python stubs of our schemas with `protoc` when a test runs, as every user does.

    generated_stubs.make(folder)      # then: from quorum.v1 import log_pb2, log_pb2_grpc
"""

import os
import shutil
import subprocess
import sys

ROOT = os.path.normpath(os.path.join(os.path.abspath(__file__), "../../../.."))
PLUGIN = shutil.which("grpc_python_plugin")
# The standard health schema. It is compiled in its own folder, because a folder `grpc` would hide
# the package of grpcio.
HEALTH = os.path.join(ROOT, "third_party/grpc_proto/grpc/health/v1")


def _protoc(folder, roots, protos):
    command = ["protoc", f"--python_out={folder}", f"--grpc_python_out={folder}"]
    command += [f"--plugin=protoc-gen-grpc_python={PLUGIN}"]
    command += [word for root in roots for word in ("-I", root)]
    subprocess.run(command + protos, check=True)


def make(folder):
    """Generates the stubs in `folder`, and puts it first in the module path."""
    os.makedirs(folder, exist_ok=True)
    schemas = os.path.join(ROOT, "proto")
    protos = [
        os.path.join(place, name)
        for part in ("quorum/v1", "google/rpc")
        for place, _, names in os.walk(os.path.join(schemas, part))
        for name in names
        if name.endswith(".proto")
    ]
    _protoc(folder, [schemas], protos)
    _protoc(folder, [HEALTH], ["health.proto"])
    sys.path.insert(0, folder)
