#!/bin/bash
# usage: install.sh PYTHON. Adds the adapter and the stubs of KeyService to the Patroni of that
# Python. Patroni looks for stores only in its folder dcs, so the adapter becomes a new file there.
set -euo pipefail

python="${1:?usage: install.sh PYTHON}"
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
schemas="$(cd "${here}/../../../proto" && pwd)"
patroni="$("${python}" -I -c 'import patroni; print(patroni.__path__[0])')"
"${python}" -I -m grpc_tools.protoc -I "${schemas}" --python_out="${patroni%/*}" \
  --grpc_python_out="${patroni%/*}" "${schemas}/quorum/v1/key.proto"
cp "${here}/adapter.py" "${patroni}/dcs/quorum.py"
