#!/bin/bash
# ./dev sanitize [asan | tsan]: runs tests under the sanitizers.
set -uo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/stages.bash
source "${QUORUM_ROOT}/tools/dev/stages.bash"

usage() {
  cat <<'TEXT'
usage: ./dev sanitize [asan | tsan]

  asan   the tests of the parsers, the frontend and the transport, under AddressSanitizer and UBSan
  tsan   the tests of the frontend and the transport, under ThreadSanitizer

The default is asan. tsan is only a debugging aid: it reports false races, because the libraries are
not instrumented (CONTRIBUTING.md). Each needs a build of its own.
TEXT
}

case "$*" in
  "" | asan | tsan) ;;
  -h | --help) usage && exit 0 ;;
  *) usage >&2 && exit 2 ;;
esac

# sanitized CONFIG PATTERN...
sanitized() {
  local config="--config=$1"
  QUORUM_TEST_LOGS="$(bazel info "${config}" --ui_event_filters=-info bazel-testlogs)" || return
  export QUORUM_TEST_LOGS
  bazel_tests -integration "${config}" "--test_env=${1^^}_SYMBOLIZER_PATH=${symbolizer}" -- "${@:2}"
}

use_bazel
use python
symbolizer="$(toolchain lint)/bin/llvm-symbolizer" || exit
threaded=(//tests/service/frontend/... //tests/service/transport/...)
[[ "$*" == tsan ]] ||
  run_stage "AddressSanitizer, UBSan" sanitized asan //tests/fuzz/... "${threaded[@]}"
[[ "$*" != tsan ]] || run_stage ThreadSanitizer sanitized tsan "${threaded[@]}"
summary
