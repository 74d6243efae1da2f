#!/bin/bash
# ./dev experiment NAME [FLAGS]: measures simulated clusters. ./dev experiment --help lists them.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use_bazel
bazel build --ui_event_filters=-info //tests/sim/experiments:quorum_experiment >&2
exec bazel-bin/tests/sim/experiments/quorum_experiment "$@"
