#!/bin/bash
# ./dev sim [FLAGS]: builds the simulator and runs it with these flags. ./dev sim --help lists them.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use_bazel
bazel build --ui_event_filters=-info //tests/sim:quorum_sim >&2
exec bazel-bin/tests/sim/quorum_sim "$@"
