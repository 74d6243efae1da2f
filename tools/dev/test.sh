#!/bin/bash
# ./dev test [--fast | --all]: runs the tests in stages. A stage also runs if an earlier one has
# failed. At the end there is a table of the stages, and the last line is "N passed, N failed".
set -uo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/stages.bash
source "${QUORUM_ROOT}/tools/dev/stages.bash"

usage() {
  cat <<'TEXT'
usage: ./dev test [--fast | --all [--without-default]]

Runs the unit tests, fixed seeds of the simulator, the data of the releases, and a real cluster that
loses its leader. That needs only the toolchain: no root, no namespaces and no browser. A test that
has passed runs again when its inputs change, or with CI=true.

  --fast             only the unit tests and a few seeds
  --all              also lint, more seeds, damaged files, all tests with real processes, the
                     manual's commands, the packages, the clients in five languages, and Kubernetes.
                     These need Debian packages, namespaces or root; a stage that lacks them is
                     skipped, with the reason
  --without-default  with --all: leave out what ./dev test has run
TEXT
}

default=true fast=false rest=false
case "$*" in
  "") ;;
  --fast) fast=true ;;
  --all) rest=true ;;
  "--all --without-default") default=false rest=true ;;
  -h | --help) usage && exit 0 ;;
  *) usage >&2 && exit 2 ;;
esac

QUORUMD=bazel-bin/service/server/quorumd
QUORUMCTL=bazel-bin/client/quorumctl/quorumctl
# The seeds from here on have members of Lead.
MEMBER_SEEDS=$((10 ** 18))
# In the upper half of both ranges, topics grow.
GROWTH_SEEDS=$((MEMBER_SEEDS / 2))
# ./dev lint runs the last two.
TESTS=(//tests/... -//tests/tidy/... -//tests/layering/...)
# Unit tests have none of these tags. The tag "default" marks those with real processes that
# ./dev test runs.
UNIT_TAGS=-sim,-integration,-disk,-bench
# Many tests wait for much of their time, so more of them run than there are cores.
MORE_JOBS=("--jobs=$(($(nproc) + 2))" "--local_test_jobs=$(($(nproc) + 2))")

build_default() {
  local labels
  mapfile -t labels < <(tools/dev/count_cases.py --list --tags="${UNIT_TAGS}" -- "${TESTS[@]}"
    "${fast}" || tools/dev/count_cases.py --list --tags=default -- "${TESTS[@]}")
  build_with_progress --keep_going -- //tests/sim:quorum_sim "${labels[@]}"
}

# simulate FIRST COUNT: each seed is a case. A run of many seeds also fails if an event that must
# happen did not happen in any of them.
simulate() {
  local log="${stage_folder}/seeds"
  counted bazel-bin/tests/sim/quorum_sim --from="$1" --seeds="$2" --jobs="$(nproc)" >"${log}"
  if [[ "$(tail -n 1 "${log}")" != *" passed, 0 failed" ]]; then
    echo "--- ./dev sim --from=$1 --seeds=$2 failed:"
    tail -n 100 "${log}"
  elif (($2 > 1)); then
    echo "./dev sim --from=$1 --seeds=$2: $(tail -n 1 "${log}")"
    grep '^[0-9]* skipped, ' "${log}" || true
  fi
}

default_seeds() {
  local seed count=60
  ! "${fast}" || count=20
  while read -r seed _; do
    [[ ! "${seed}" =~ ^[0-9]+$ ]] || simulate "${seed}" 1
  done <tests/sim/pinned_seeds.txt
  simulate 1 "${count}"
  simulate "${MEMBER_SEEDS}" $((count / 3))
}

more_seeds() {
  simulate 1000 500
  simulate $((MEMBER_SEEDS + 1000)) 200
  simulate $((GROWTH_SEEDS + 1)) 50
  simulate $((MEMBER_SEEDS + GROWTH_SEEDS + 1)) 50
}

# Probes once. Ubuntu 24.04 and plain containers restrict namespaces.
needs_namespaces() {
  local user=()
  ((EUID == 0)) || user=(--user --map-root-user)
  if ! unshare "${user[@]}" --net --mount --pid --fork true 2>/dev/null; then
    echo "this user may not make network, mount and process namespaces"
    exit "${CANNOT_RUN}"
  fi
  install_packages iproute2 nftables || exit
}

integration() {
  needs_namespaces
  install_packages jq || return
  bazel_tests integration,-default "${MORE_JOBS[@]}" -- "${TESTS[@]}"
}

# Packs the programs that were built, and installs and runs the files.
artefacts() {
  needs_namespaces
  counted tests/integration/run.sh packaging/packaging_test.py "${QUORUMD}" "${QUORUMCTL}"
  counted tests/integration/run.sh packaging/artefacts_test.py "--quorumd=${QUORUMD}" \
    "--quorumctl=${QUORUMCTL}"
}

# Runs the commands of README.md and of docs/api.md, and the tests of ./dev and of the checkers.
command_line() {
  local grpcurl passed failed
  grpcurl="$(toolchain grpcurl)/bin/grpcurl" || return
  tests/integration/manual/command_line_test.sh "${grpcurl}" "${stage_folder}/command_line"
  read -r passed failed <"${stage_folder}/command_line" || return
  add_counts "${passed}" $((passed > 0 ? failed : 1))
  counted tests/integration/run.sh packaging/dev_up_test.py
  counted tests/integration/run.sh packaging/toolchain_test.py
}

checkers() {
  tools/install/npm_tools.sh >/dev/null || return
  use lint python
  counted tests/integration/run.sh packaging/checkers_test.py
}

# Debian's Bazel must understand our BUILD files. ./dev release --check also compiles the workspace.
user_workspace() {
  install_packages "${WORKSPACE_PACKAGES[@]}" || return
  counted tests/integration/run.sh clients/bazel_workspace_test.py
}

# Builds the C++ examples with idle CPU time. ./dev polyglot then finds them built.
cmake_examples() {
  install_packages cmake g++ pkg-config "${CLIENT_PACKAGES[@]}" || return
  PATH="${QUORUM_SYSTEM_PATH}" nice -n 19 \
    bash -euc "$(grep '^    cmake ' client/examples/README.md)" >/dev/null
}

# Tests the alerts and the dashboard, with promtool and with a real Prometheus.
monitoring() {
  tools/install/prometheus.sh >/dev/null || return
  counted tests/integration/run.sh packaging/alarms_test.py
  counted tests/integration/run.sh packaging/monitoring_test.py "${QUORUMD}"
}

# Drives the page of quorumctl console with headless Chromium.
console() {
  command -v chromium >/dev/null || install_packages chromium || return
  counted tests/integration/run.sh clients/console_test.py "${QUORUMD}" "${QUORUMCTL}"
}

# Its build takes five minutes from an empty cache. A run that exceeds CI's limit reports nothing.
thread_sanitizer() {
  if [[ -n "${QUORUM_CI_DEADLINE:-}" ]] && ((QUORUM_CI_DEADLINE - $(date +%s) < 600)); then
    echo "under ten minutes of CI's limit are left; run ./dev sanitize tsan"
    return "${CANNOT_RUN}"
  fi
  counted tools/dev/sanitize.sh tsan
}

computing_stages() {
  run_stage lint counted tools/dev/lint.sh
  run_stage "800 more seeds" more_seeds
  run_stage checkers checkers
}

# These stages mostly wait, and share no port, so they run side by side. The pipeline passes no
# data. Unlike with &, Ctrl-C reaches all of its parts.
# shellcheck disable=SC2260
waiting_stages() {
  {
    run_stage Kubernetes counted tools/dev/kube.sh --build --quick --dns-cache=30 || true
  } >"${scratch}/kube" 2>&1 </dev/null | {
    run_stage "C++ examples with CMake" cmake_examples || true
  } >"${scratch}/cmake" 2>&1 </dev/null | {
    run_stage "alerts, dashboard" monitoring
    run_stage console console
    run_stage "tarball, image, .deb" artefacts || true
  } || run_stage "stages that were killed" false
  cat "${scratch}/cmake" "${scratch}/kube"
}

use_bazel
use python
if "${default}"; then
  run_stage build build_default
  run_stage "unit, conformance, interaction" bazel_tests "${UNIT_TAGS}" "${MORE_JOBS[@]}" \
    -- "${TESTS[@]}"
  run_stage simulator default_seeds
  "${fast}" ||
    run_stage "old data, real cluster" bazel_tests default "${MORE_JOBS[@]}" -- "${TESTS[@]}"
fi
if "${rest}"; then
  run_stage "build of the rest" build_with_progress --keep_going -- //...
  run_stage "the benchmark's code" bazel_tests bench -- "${TESTS[@]}"
  in_background computing_stages
  # The stages that wait most come first, while the background has work for their idle time.
  waiting_stages
  run_stage "clients in five languages" counted tools/dev/polyglot.sh
  run_stage "README, grpcurl" command_line
  run_stage "Bazel workspace of a user" user_workspace
  run_stage "planted bugs, explorer" bazel_tests sim -- "${TESTS[@]}"
  run_stage "damaged files, power cuts" bazel_tests disk -- "${TESTS[@]}"
  run_stage integration integration
  run_stage ThreadSanitizer thread_sanitizer
fi
summary
