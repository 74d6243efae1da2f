#!/bin/bash
# run.sh SCRIPT [ARGUMENT...]: runs a Python test of this folder, such as keys/get_test.py, with
# the modules of harness/ in its path.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
PYTHONPATH="${here}/harness" exec python3 -B "${here}/$1" "${@:2}"
