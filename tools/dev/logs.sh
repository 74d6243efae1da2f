#!/bin/bash
# ./dev logs N [-f]: prints the log of node N. With -f, also prints new lines as they come.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

if (($# < 1 || $# > 2)) || [[ $# == 2 && "$2" != -f ]]; then
  echo "usage: ./dev logs N [-f]" >&2
  exit 2
fi
require_node "$1"
log="$(node_log "$1")"
[[ -f "${log}" ]] || die "node $1 has logged nothing yet"
if [[ "${2:-}" == -f ]]; then
  exec tail -n 100 -F "${log}"
fi
exec cat "${log}"
