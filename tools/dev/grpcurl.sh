#!/bin/bash
# ./dev grpcurl ARGUMENTS: runs grpcurl in the caller's folder. The first use installs it. A node
# of ./dev up --secure is called as cn:admin, unless the arguments say how to connect.
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

grpcurl="$(toolchain grpcurl)/bin/grpcurl"
tls=()
if load_cluster && "${secure}" && names_a_node "$@" &&
  [[ ! " $* " =~ \ --?(plaintext|insecure|cacert)[\ =] ]]; then
  tls=(-cacert "${PKI_DIR}/admin/ca.crt")
  [[ " $* " =~ \ --?cert[\ =] ]] ||
    tls+=(-cert "${PKI_DIR}/admin/tls.crt" -key "${PKI_DIR}/admin/tls.key")
fi
cd "${caller}"
exec "${grpcurl}" "${tls[@]}" "$@"
