#!/bin/bash
# ./dev qualify [--status] [STAGE...]: runs the stages that a release needs beyond .ci/run.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use python
exec python3 -B tools/dev/qualify.py "$@"
