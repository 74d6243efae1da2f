#!/bin/bash
# ./dev soak [FLAGS]: ages a cluster for an hour and checks that dead data gives way, or measures a
# large store. --help lists the flags.
set -euo pipefail
started_in="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use go python
build=true
for argument in "$@"; do
  case "${argument}" in --programs | --programs=* | -h | --help) build=false ;; esac
done
if "${build}"; then
  use_bazel
  build_with_progress --ui_event_filters=-info -- //service/server:quorumd //client/quorumctl ||
    die "the build failed (above)"
  programs="$(mktemp -d)"
  trap 'rm -rf "${programs}"' EXIT
  ln -s "${PWD}"/bazel-bin/{service/server/quorumd,client/quorumctl/quorumctl} "${programs}"
  set -- --programs="${programs}" "$@"
fi
cd "${started_in}"
export PYTHONPATH="${QUORUM_ROOT}/tests/integration/harness"
python3 -B -u "${QUORUM_ROOT}/tests/soak/main.py" "$@"
