#!/bin/bash
# ./dev explore [FLAGS]: builds the explorer and runs it. ./dev explore --help lists its flags.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use_bazel
bazel build --ui_event_filters=-info //tests/explorer:quorum_explore >&2
exec bazel-bin/tests/explorer/quorum_explore "$@"
