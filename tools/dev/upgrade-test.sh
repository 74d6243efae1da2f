#!/bin/bash
# ./dev upgrade-test COMMIT: upgrades a loaded cluster from that commit to this tree.
set -euo pipefail
started_in="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/release.bash
source "${QUORUM_ROOT}/tools/dev/release.bash"

usage() {
  cat <<'TEXT'
usage: ./dev upgrade-test (COMMIT | --old=DIR) [--new=DIR] [--rtt-ms=MS] [--new-flag=FLAG...]
       ./dev upgrade-test (COMMIT | --old=DIR) [--new=DIR] --secure

Rolls a loaded cluster from the programs of COMMIT to those of this tree, back, forward again, and
through quorumctl cluster upgrade. Then checks every acknowledged record on every node. A second
cluster takes the same way with mTLS and ACLs, and a third begins with data of format level 7.

COMMIT is the newest release, or a later commit. Its own ./dev release builds it once, into
~/.cache/quorum-programs.

  --old=DIR    take quorumd and quorumctl from DIR instead of building COMMIT
  --new=DIR    take them from DIR instead of building this tree
  --rtt-ms=MS  put this round-trip time between the nodes, and between clients and nodes: 1 to 199
  --secure     move the cluster to mTLS and ACLs instead: three steps, back, and all four
  --new-flag=FLAG
               start only the nodes of the new programs with this flag of quorumd; may be repeated
TEXT
}

refuse() {
  usage >&2
  exit 2
}

commit="" old="" new="" round_trip=() script=upgrade_test.py new_flags=()
for argument in "$@"; do
  case "${argument}" in
    --old=?*) old="$(cd "${started_in}" && realpath -m -- "${argument#*=}")" ;;
    --new=?*) new="$(cd "${started_in}" && realpath -m -- "${argument#*=}")" ;;
    --rtt-ms=[1-9] | --rtt-ms=[1-9][0-9] | --rtt-ms=1[0-9][0-9]) round_trip=("${argument#*=}") ;;
    --new-flag=--?*) new_flags+=("${argument#*=}") ;;
    --secure) script=securing_test.py ;;
    -h | --help)
      usage
      exit 0
      ;;
    -*) refuse ;;
    *)
      [[ -z "${commit}" ]] || refuse
      commit="${argument}"
      ;;
  esac
done
[[ -n "${commit}${old}" ]] || refuse
[[ -z "${round_trip[*]}${new_flags[*]}" || "${script}" == upgrade_test.py ]] || refuse

use python
((${#round_trip[@]} == 0)) || use go
if [[ -z "${old}" ]]; then
  commit="$(find_commit "${commit}")"
  build_commit "${commit}"
  old="${QUORUM_RELEASES}/${commit}"
fi
require_programs "${old}"
if [[ -n "${new}" ]]; then
  require_programs "${new}"
  programs=("${new}/quorumd" "${new}/quorumctl")
else
  use_bazel
  build_with_progress --ui_event_filters=-info -- //service/server:quorumd //client/quorumctl ||
    die "the build failed (above)"
  programs=(bazel-bin/service/server/quorumd bazel-bin/client/quorumctl/quorumctl)
fi
exec tests/releases/run.sh "${script}" "${old}/quorumd" "${old}/quorumctl" "${programs[@]}" \
  "${round_trip[@]}" "${new_flags[@]}"
