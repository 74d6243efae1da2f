#!/bin/bash
# programs_of.sh COMMIT: prints the folder with quorumd and quorumctl of a commit. If they are
# missing, builds them first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/release.bash
source "${QUORUM_ROOT}/tools/dev/release.bash"

commit="$(find_commit "${1:?usage: programs_of.sh COMMIT}")"
build_commit "${commit}"
echo "${QUORUM_RELEASES}/${commit}"
