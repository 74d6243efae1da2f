#!/bin/bash
# ./dev record-release COMMIT [--programs=DIR]: adds a release to tests/releases, whose README.md
# says what is kept. DIR has quorumd and quorumctl of that commit. Without it they are built.
set -euo pipefail
started_in="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/release.bash
source "${QUORUM_ROOT}/tools/dev/release.bash"

if (($# < 1 || $# > 2)) || [[ "$1" == -* || "${2---programs=.}" != --programs=?* ]]; then
  echo "usage: ./dev record-release COMMIT [--programs=DIR]" >&2
  exit 2
fi

use go python
commit="$(find_commit "$1")"
if (($# == 2)); then
  programs="$(cd "${started_in}" && realpath -m -- "${2#*=}")"
else
  build_commit "${commit}"
  programs="${QUORUM_RELEASES}/${commit}"
fi
require_programs "${programs}"

# The recorder builds a Go example of the commit, in a namespace without a network.
sources="$(mktemp -d)"
trap 'rm -rf "${sources}"' EXIT
git -c safe.directory="*" archive "${commit}" client/go client/examples/go | tar -x -C "${sources}"
go -C "${sources}/client/examples/go" mod download

tests/releases/run.sh record.py "${commit:0:7}" "${programs}/quorumd" "${programs}/quorumctl"
