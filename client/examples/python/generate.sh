#!/bin/bash
# usage: generate.sh FOLDER. Writes the Python stubs of the schemas into FOLDER; add FOLDER to
# PYTHONPATH to use them. Needs Debian's packages protobuf-compiler and protobuf-compiler-grpc.
set -euo pipefail

folder="$1"
schemas="$(cd "$(dirname "${BASH_SOURCE[0]}")/../../../proto" && pwd)"
mkdir -p "${folder}"
mapfile -t protos < <(cd "${schemas}" && ls quorum/v1/*.proto google/rpc/*.proto)
cd "${schemas}"
exec protoc -I . --python_out="${folder}" --grpc_python_out="${folder}" \
  --plugin=protoc-gen-grpc_python="$(command -v grpc_python_plugin)" "${protos[@]}"
