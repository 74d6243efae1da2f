# The commands of the stages in stages.txt. Source this file after common.bash.
#
# Each stage builds and installs what it needs, because ./dev qualify may resume at any of them.
# shellcheck shell=bash disable=SC2034

# shellcheck source=tools/dev/java.bash
source "${QUORUM_ROOT}/tools/dev/java.bash"

# ./dev polyglot --bin sets the first variable, and ./dev test --fast the second.
BIN="${QUORUM_BIN:-${QUORUM_ROOT}/bazel-bin}"
FAST="${QUORUM_FAST:-0}"
QUORUMD="${BIN}/service/server/quorumd"
QUORUMCTL="${BIN}/client/quorumctl/quorumctl"
RELEASE="${QUORUM_ROOT}/dist/programs"
NEWEST_RELEASE="$(sed -n 's/^NEWEST = "\(.*\)"$/\1/p' tests/releases/defs.bzl)"
# From this seed on, topics grow.
GROWTH_SEEDS=$((10 ** 18 / 2))
# ./dev lint runs the last two.
TESTS=(//tests/... -//tests/tidy/... -//tests/layering/...)
# Unit tests have none of these tags.
UNIT_TAGS=-sim,-integration,-disk,-bench,-lint
passed=0 failed=0

# check NAME COMMAND...: runs a command as one case, and prints its CPU time, without that of Bazel's
# server. If it passes, only the lines of its output that begin with "note:" are shown.
check() {
  local name="$1" output TIMEFORMAT=$'\n%0U+%0S' code=0
  shift
  output="$({ time ("$@"); } 2>&1)" || code=1
  name+=" ($((${output##*$'\n'})) s of CPU)"
  output="${output%$'\n'*}"
  if ((code == 0)); then
    passed=$((passed + 1))
    printf '  ok    %s\n' "${name}"
    sed -n 's/^note: /        /p' <<<"${output}"
  else
    failed=$((failed + 1))
    printf '  FAIL  %s\n%s\n' "${name}" "${output}"
  fi
}

report() {
  echo "${passed} passed, ${failed} failed"
  ((failed == 0))
}

# once COMMAND...: a stage of one case, with all its output. A failure ends the stage's shell.
once() {
  "$@"
  echo "1 passed, 0 failed"
}

# bazel_tests TAGS [FLAG...] -- PATTERN...: runs the tests with these tags. A test that has passed
# runs again only if its inputs have changed, or if the variable CI is set.
bazel_tests() {
  # Many tests wait for much of their time, so more of them run than there are cores.
  local tags="$1" jobs=$(($(nproc) + 2)) started code=0
  local flags=("--jobs=${jobs}" "--local_test_jobs=${jobs}")
  shift
  while [[ "$1" != -- ]]; do flags+=("$1") && shift; done
  [[ -z "${CI:-}" ]] || flags+=(--nocache_test_results)
  started="$(date +%s)"
  bazel test --color=no --curses=no --show_progress --show_progress_rate_limit=1 \
    --keep_going --build_tests_only "${flags[@]}" \
    --test_tag_filters="${tags}" "$@" 2>&1 | show_progress || code="${PIPESTATUS[0]}"
  # With these codes every test was built, so an older report is a cached one.
  ((code != 0 && code != 3)) || started=0
  tools/dev/count_cases.py --since="${started}" --tags="${tags}" "$@" && return "${code}"
}

# Two cores get one node shard by default, which would leave the other threads untested.
integration() {
  needs_namespaces
  bazel_tests integration --config=shards -- "$@"
}

build_default() {
  local labels
  mapfile -t labels < <(tools/dev/count_cases.py --list --tags="${UNIT_TAGS}" -- "${TESTS[@]}"
    ((FAST)) || tools/dev/count_cases.py --list --tags=default -- "${TESTS[@]}")
  once build_with_progress --keep_going -- //tests/sim:quorum_sim "${labels[@]}"
}

build() { bazel build --ui_event_filters=-info "$@"; }

build_programs() {
  [[ -n "${QUORUM_BIN:-}" ]] || build //service/server:quorumd //client/quorumctl "$@"
}

build_release() {
  tools/dev/build.sh --config=release //service/server:quorumd //client/quorumctl
  install -D -t "${RELEASE}" bazel-bin/{service/server/quorumd,client/quorumctl/quorumctl}
}

# Ubuntu 24.04 and plain containers restrict namespaces.
needs_namespaces() {
  local user=()
  ((EUID == 0)) || user=(--user --map-root-user)
  if ! unshare "${user[@]}" --net --mount --pid --fork true 2>/dev/null; then
    echo "this user may not make network, mount and process namespaces"
    exit "${CANNOT_RUN}"
  fi
  install_packages iproute2 jq nftables
}

needs_program() { command -v "$1" >/dev/null || install_packages "$1"; }

# Users build their programs with the compilers of their machine and the libraries of their
# distribution. The build of the server does not see them.
needs_languages() {
  install_packages git haproxy iproute2 jq make pkg-config \
    protobuf-compiler-grpc-java-plugin "${CLIENT_PACKAGES[@]}"
  use_java
  use go python
  # Otherwise Go asks git for the present commit, which fails if the clone belongs to another user.
  export GOFLAGS=-buildvcs=false
  build_programs //tests/faults:driver //tests/faults:planted_driver
}

tool() { echo "$(toolchain "$1")/bin/$1"; }

script() { tests/integration/run.sh "$@"; }

with_programs() {
  build_programs
  script "$1" "${QUORUMD}" "${QUORUMCTL}"
}

# The simulator limits how many seeds may end early, so those are no skipped tests.
simulate() {
  local output code=0 lines=2
  build //tests/sim:quorum_sim
  output="$(bazel-bin/tests/sim/quorum_sim --jobs="$(nproc)" "$@")" || code=$? lines=100
  echo "./dev sim $*"
  tail -n "${lines}" <<<"${output}" | sed 's/ skipped, because they ended early$/ ended early/'
  return "${code}"
}

pinned_seeds() {
  local seed
  build //tests/sim:quorum_sim
  while read -r seed _; do
    [[ ! "${seed}" =~ ^[0-9]+$ ]] ||
      check "./dev sim --from=${seed} --seeds=1" bazel-bin/tests/sim/quorum_sim --from="${seed}" \
        --seeds=1
  done <tests/sim/pinned_seeds.txt
  report
}

go_client() {
  use go
  build_programs
  QUORUMD="${QUORUMD}" GOFLAGS=-buildvcs=false once go test -C client/go -count=1 ./...
}

# The stage examples runs install_test.py.
python_client() {
  local python file
  python="$(tools/install/python_client_tools.sh)"
  build_programs
  export QUORUMD PYTHONPATH="${QUORUM_ROOT}/client/python:${QUORUM_ROOT}/tests/integration/harness"
  for file in "${QUORUM_ROOT}"/client/python/tests/*_test.py; do
    [[ "${file}" == */install_test.py ]] || check "${file##*/}" timeout 900 "${python}" -B "${file}"
  done
  report
}

java_client() {
  build_programs
  QUORUMD="${QUORUMD}" once tools/install/java_client.sh --check
}

# polyglot PATTERN: runs the cases that match this regular expression.
polyglot() {
  local npm
  npm="$(tools/install/npm_tools.sh)"
  QUORUM_TEST_CASES="$1" script clients/polyglot_test.py "${QUORUMD}" "$(tool grpcurl)" \
    "${npm}/node_modules/.bin/buf" "${QUORUMCTL}"
}

check_rust_example() {
  check rustfmt tools/install/rust_jobs.sh fmt --check
  check clippy tools/install/rust_jobs.sh clippy --locked -- --deny=warnings
  report
}

command_line() {
  local counts
  counts="$(mktemp)"
  install_packages iproute2 jq
  tests/integration/manual/command_line_test.sh "$(tool grpcurl)" "${counts}" || true
  read -r passed failed <"${counts}"
  rm "${counts}"
  report
}

upgrade() {
  needs_namespaces
  build_release
  ./dev upgrade-test --new="${RELEASE}" "$@"
}
