#!/bin/bash
# ./dev down [--wipe]: stops the nodes after they have handed over. --wipe also deletes their data.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

wipe=false
case "${1:-}" in
  "") ;;
  --wipe) wipe=true ;;
  *)
    echo "usage: ./dev down [--wipe]" >&2
    exit 2
    ;;
esac

if ! load_cluster; then
  echo "dev: there is no cluster"
  exit 0
fi
mapfile -t all < <(seq 1 "${nodes}")
stop_nodes "${all[@]}"
if "${wipe}"; then
  # The cluster of another clone may have taken the context over.
  if "${secure}" && [[ "$(context list 2>/dev/null)" == *"${PKI_DIR}/admin"* ]]; then
    context delete "${CONTEXT}" >/dev/null || true
  fi
  rm -rf "${CLUSTER_DIR}"
  echo "dev: stopped, and everything in ${CLUSTER_SHOWN} is deleted"
else
  echo "dev: stopped; the data stay in ${CLUSTER_SHOWN}"
fi
