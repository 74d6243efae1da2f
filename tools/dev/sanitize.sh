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

  asan   the tests of the parsers, storage, shards, frontend, transport and the C++ client, key
         seeds, member seeds, and KeyService and Lead on real nodes, under AddressSanitizer and
         UBSan
  tsan   the tests of the event loops, the shard pool, the log writer, key tables, feeds, expiry
         and stamps, under ThreadSanitizer

The default is asan. Each needs a build of its own. ./dev qualify runs both.
TEXT
}

case "$*" in
  "" | asan | tsan) ;;
  -h | --help) usage && exit 0 ;;
  *) usage >&2 && exit 2 ;;
esac

# sanitized CONFIG FILTER PATTERN...: FILTER chooses among the cases, as in GoogleTest.
sanitized() {
  local config="--config=$1"
  QUORUM_TEST_LOGS="$(bazel info "${config}" --ui_event_filters=-info bazel-testlogs)" || return
  export QUORUM_TEST_LOGS
  bazel_tests "" "${config}" --{jobs,local_test_jobs}=auto "--test_filter=$2" \
    "--test_env=${1^^}_SYMBOLIZER_PATH=${symbolizer}" -- "${@:3}"
}

use_bazel
use python
symbolizer="$(toolchain lint)/bin/llvm-symbolizer" || exit
if [[ "$*" == tsan ]]; then
  # The suites that have threads but open no channel, because gRPC is not instrumented.
  suites='ShardPool*:LoopThread*:InlineRound*:Waker*:StopGuardTest.*:LogOutputTest.*'
  suites+=':RocksStoreTest.*:HangingDisk.*:BackgroundPaceTest.*:PreparedWalTest.*'
  suites+=':GarbageCollectorTest.*:KeyThreadsTest.*'
  sanitized tsan "${suites}-*DeathTest*" \
    //tests/service/server/threads:threads_test //tests/storage/rocksdb:rocksdb_test \
    //tests/service/frontend/keys:threads_test
else
  needs_namespaces
  sanitized asan '*' //tests/{client,fuzz,storage}/... \
    //tests/service/{frontend,rpc,shard,transport}/... //tests/sim:{key,member}_seeds_test \
    //tests/integration/{keys:key_{commit,leases,service,tables},lead:lead_service}_test
fi
