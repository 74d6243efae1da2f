#!/bin/bash
# ./dev ctl ARGUMENTS: runs quorumctl. It uses the cluster of ./dev up, unless a flag or a variable
# names another cluster or a context. A cluster with --secure is called as cn:admin by default.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

[[ -x "${QUORUMCTL}" ]] || build_programs
if [[ -z "${QUORUM_CONTEXT:-}" ]] && load_cluster; then
  QUORUM_BOOTSTRAP="${QUORUM_BOOTSTRAP:-$(bootstrap_list)}"
  export QUORUM_BOOTSTRAP
  target="${QUORUM_BOOTSTRAP}"
  [[ " $*" != *" --bootstrap"* ]] || target="$*"
  if "${secure}" && names_a_node "${target}"; then
    export QUORUM_TLS_DIR="${QUORUM_TLS_DIR:-${PKI_DIR}/admin}"
  fi
fi
exec "${QUORUMCTL}" "$@"
