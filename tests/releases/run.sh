#!/bin/bash
# run.sh SCRIPT [ARGUMENT...]: runs a Python program of this folder, with the modules of
# tests/integration/harness in its path.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
script="$1"
shift
PYTHONPATH="${here}/../integration/harness" exec python3 -B "${here}/${script}" "$@"
