"""Writes the schemas and their type stubs into the package. Needs grpcio-tools.

usage: generate.py [FOLDER]

The usual output of protoc registers `quorum/v1/*.proto` in the default pool of protobuf. A program
with stubs of its own, from another version of the schemas, would then end at its start. So the
package gets the bare descriptors, and loads them into a pool of its own.
"""

import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
PROTO = HERE.parents[1] / "proto"
# The library makes no calls between nodes, and gets the reason of an error as a string.
UNUSED = {"error", "node", "observer", "voter"}
SCHEMAS = sorted({path.stem for path in PROTO.glob("quorum/v1/*.proto")} - UNUSED)
HEADER = "# Written by generate.py. Do not edit.\n"
MODULE = 'from . import load\n\nglobals().update(load("quorum/v1/{}.proto"))\n'


def generate(folder: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as made:
        command = [sys.executable, "-m", "grpc_tools.protoc", f"-I{PROTO}"]
        command += [f"--pyi_out={made}", f"--descriptor_set_out={folder / 'schemas.binpb'}"]
        subprocess.run(command + [f"quorum/v1/{name}.proto" for name in SCHEMAS], check=True)
        for name in SCHEMAS:
            types = pathlib.Path(made, "quorum", "v1", f"{name}_pb2.pyi").read_text()
            types = re.sub(r"(?m)^from quorum\.v1 import ", "from . import ", types)
            # protoc leaves out some types, such as the parameters of generic ones.
            lenient = '# mypy: disable-error-code="type-arg, no-untyped-def"\n'
            (folder / f"{name}_pb2.pyi").write_text(HEADER + lenient + types)
            (folder / f"{name}_pb2.py").write_text(HEADER + MODULE.format(name))


if __name__ == "__main__":
    generate(pathlib.Path(sys.argv[1]) if sys.argv[1:] else HERE / "quorum_client" / "_v1")
