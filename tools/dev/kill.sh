#!/bin/bash
# ./dev kill N: ends node N with SIGKILL, like a crash. ./dev start N starts it again.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

if [[ "${1:-}" == -h || "${1:-}" == --help ]]; then
  echo "usage: ./dev kill N    ends node N with SIGKILL, like a crash"
  exit 0
fi
if (($# != 1)); then
  echo "usage: ./dev kill N" >&2
  exit 2
fi
require_node "$1"
pid="$(node_pid "$1")" || die "node $1 does not run"
kill -KILL "${pid}"
while alive "$1"; do sleep 0.02; done
rm -f "$(node_dir "$1")/pid"
echo "dev: node $1 is killed; ./dev start $1 brings it back"
