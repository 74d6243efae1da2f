#!/bin/bash
# ./dev polyglot [--bin=DIR] [--faults [ARGUMENT...]]: tests client programs in each language with
# a cluster whose leaders are killed. Their libraries come from the package registry of each
# language. Also tests the Java library, grpcurl and `buf curl`, and runs the fault suite of
# tests/faults. The last line is "N passed, N failed".
#
# DIR has programs that are built already, in the folders of bazel-bin. Nothing is built then.
# --faults runs only the fault suite, with the arguments of tests/faults/suite.py.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/stages.bash
source tools/dev/stages.bash

if [[ "${1:-}" == --bin=?* ]]; then
  BIN="$(realpath -m -- "${1#*=}")"
  export QUORUM_BIN="${BIN}"
  shift
fi
if [[ $# -gt 0 && "$1" != --faults ]]; then
  echo "usage: ./dev polyglot [--bin=DIR] [--faults [ARGUMENT...]]" >&2
  exit 2
fi

use python
(($# > 0)) ||
  exec python3 -B tools/dev/stages.py python-client java-client java-package polyglot
install_packages haproxy iproute2 jq
use_bazel
use go python
build_programs //tests/faults:driver //tests/faults:planted_driver
exec python3 -B tests/faults/suite.py --bin="${BIN}" "${@:2}"
