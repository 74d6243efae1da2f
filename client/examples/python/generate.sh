#!/bin/bash
# usage: generate.sh FOLDER. Writes the Python stubs of the schemas into FOLDER; add FOLDER to
# PYTHONPATH to use them. Needs Debian's packages protobuf-compiler and protobuf-compiler-grpc.
set -euo pipefail

folder="$1"
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
# A copy of this folder has the schemas in `proto`.
schemas="${here}/proto"
[[ -d "${schemas}" ]] || schemas="$(cd "${here}/../../../proto" && pwd)"
mkdir -p "${folder}"
exec protoc -I "${schemas}" --python_out="${folder}" --grpc_python_out="${folder}" \
  --plugin=protoc-gen-grpc_python="$(command -v grpc_python_plugin)" \
  "${schemas}"/quorum/v1/*.proto "${schemas}"/google/rpc/*.proto
