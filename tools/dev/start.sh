#!/bin/bash
# ./dev start N: starts node N of the cluster again, with the data that it has.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

if [[ "${1:-}" == -h || "${1:-}" == --help ]]; then
  echo "usage: ./dev start N    starts node N again, with the data that it has"
  exit 0
fi
if (($# != 1)); then
  echo "usage: ./dev start N" >&2
  exit 2
fi
require_node "$1"
! alive "$1" || die "node $1 runs already (pid $(node_pid "$1"))"
require_node_ports "$1"
[[ -x "${QUORUMD}" ]] || build_programs
start_node "$1" || exit 1
await_ready "$1" || exit 1
echo "dev: node $1 serves on $(node_address "$1") (pid $(node_pid "$1"))"
