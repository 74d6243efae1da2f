#!/bin/bash
# ./dev polyglot [--bin=DIR] [--faults [ARGUMENT...]]: tests client programs in five languages with
# a cluster whose leaders are killed. Their libraries come from the package registry of each
# language. Also tests the Java library, grpcurl and `buf curl`, and runs the fault suite of
# tests/faults. The last line is "N passed, N failed".
#
# DIR has programs that are built already, in the folders of bazel-bin. Nothing is built then.
# --faults runs only the fault suite, with the arguments of tests/faults/suite.py.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/java.bash
source tools/dev/java.bash

bin=""
if [[ "${1:-}" == --bin=?* ]]; then
  bin="${1#*=}"
  shift
fi
if [[ $# -gt 0 && "$1" != --faults ]]; then
  echo "usage: ./dev polyglot [--bin=DIR] [--faults [ARGUMENT...]]" >&2
  exit 2
fi

install_packages haproxy iproute2
use_bazel
use go python
if [[ -z "${bin}" ]]; then
  bin="${QUORUM_ROOT}/bazel-bin"
  bazel build --ui_event_filters=-info //service/server:quorumd //client/quorumctl \
    //tests/faults:driver //tests/faults:planted_driver >&2 || die "the build failed (above)"
fi
if [[ $# -gt 0 ]]; then
  exec python3 -B tests/faults/suite.py --bin="${bin}" "${@:2}"
fi

# Users build their programs with the compilers and libraries of their distribution, so these come
# from Debian. The build of the server does not see them.
install_packages cmake g++ git jq pkg-config protobuf-compiler-grpc-java-plugin \
  "${CLIENT_PACKAGES[@]}"
use_java
tools="$(tools/install/npm_tools.sh)"
grpcurl="$(toolchain grpcurl)/bin/grpcurl"
# Otherwise Go asks git for the present commit, which fails if the clone belongs to another user.
export GOFLAGS="-buildvcs=false"
output="$(mktemp)"
trap 'rm -f "${output}"' EXIT
passed=0 failed=0

# Runs a test program, and adds the counts of its last line. Without counts, it is one failure.
count() {
  local code=0 bad=0
  tests/integration/run.sh "$@" | tee "${output}" || code=$?
  if [[ "$(tail -n 1 "${output}")" =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
    passed=$((passed + BASH_REMATCH[1])) bad="${BASH_REMATCH[2]}"
  fi
  failed=$((failed + (code != 0 && bad == 0 ? 1 : bad)))
}

# One after the other, because two runs of Maven must not fill its local repository at once.
count clients/java_client_test.py "${bin}/service/server/quorumd"
count clients/polyglot_test.py "${bin}/service/server/quorumd" "${grpcurl}" \
  "${tools}/node_modules/.bin/buf" "${bin}/client/quorumctl/quorumctl"
count manual/counter_test.py "${bin}/service/server/quorumd" "${grpcurl}"
echo "${passed} passed, ${failed} failed"
((failed == 0))
