#!/bin/bash
# ./dev test [--fast]: runs the tests of CI in stages. A stage also runs if an earlier one has
# failed. At the end there is a table of the stages, and the last line is "N passed, N failed".
# --fast leaves out the stages for lint and integration, most seeds of the simulator, and the tests
# with the tag "disk", which damage real files thousands of times.
set -uo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

fast=false
fresh_seeds=500
member_seeds=200
case "${1:-}" in
  "") ;;
  --fast)
    fast=true
    fresh_seeds=20
    member_seeds=10
    ;;
  *)
    echo "usage: ./dev test [--fast]" >&2
    exit 2
    ;;
esac

scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT
test_jobs=()
stage_names=()
stage_rows=()
all_passed=0
all_failed=0

# Runs a stage. The stage is a function that sets stage_passed, stage_failed and stage_skipped. If
# the function fails without a failed case, that counts as one failed case.
run_stage() {
  local name="$1" started finished code=0
  shift
  echo "=== ${name}"
  stage_passed=0 stage_failed=0 stage_skipped=0
  started="$(date +%s)"
  "$@" || code=$?
  finished="$(date +%s)"
  ((code == 0 || stage_failed > 0)) || stage_failed=1
  all_passed=$((all_passed + stage_passed))
  all_failed=$((all_failed + stage_failed))
  ((stage_skipped == 0)) || echo "skipped: ${stage_skipped} in the stage \"${name}\""
  stage_names+=("${name}")
  stage_rows+=("$((finished - started)) ${stage_passed} ${stage_failed} ${stage_skipped}")
  return "${code}"
}

# Installs the packages for all stages. A user who must install them by hand gets one list with all
# of them.
packages() {
  local wanted=("${BUILD_PACKAGES[@]}" "${LINT_PACKAGES[@]}" "${TEST_PACKAGES[@]}")
  # shellcheck disable=SC2207 # One word a package.
  "${fast}" || wanted+=($(npm_packages) $(grpcurl_packages))
  # shellcheck disable=SC2207 # One word a package.
  "${fast}" || wanted+=($(checker_packages) chromium)
  # Use a subshell, because ensure_packages ends the shell if a package is missing.
  (ensure_packages "${wanted[@]}")
}

lint() {
  local code=0
  QUORUM_LINT_RESULTS="${scratch}/lint" .ci/dev/lint.sh || code=$?
  [[ -f "${scratch}/lint" ]] && read -r stage_passed stage_failed <"${scratch}/lint"
  return "${code}"
}

build() {
  build_with_progress --nocache_test_results --keep_going -- //...
}

# Runs Bazel tests with the given tags. Never takes their results from the cache.
bazel_tests() {
  local tags="$1" started code=0 counts passed failed skipped
  shift
  started="$(date +%s)"
  bazel test --nocache_test_results --keep_going --build_tests_only "${test_jobs[@]}" \
    --test_tag_filters="${tags}" -- "$@" || code=$?
  # Exit code 4 means that no test has these tags. That is an error, because a stage runs only if it
  # has tests.
  counts="$(.ci/dev/count_cases.py --since="${started}" --tags="${tags}" -- "$@")" || return 1
  read -r passed failed skipped <<<"${counts}"
  stage_passed=$((stage_passed + passed))
  stage_failed=$((stage_failed + failed))
  stage_skipped=$((stage_skipped + skipped))
  return "${code}"
}

unit() {
  local tags=-sim,-integration
  ! "${fast}" || tags+=,-disk
  bazel_tests "${tags}" //tests/... -//tests/tidy/... -//tests/layering/...
}

# These tests wait for much of their time, so more of them run than there are cores.
integration() {
  local jobs=$(($(nproc) + 1))
  local test_jobs=("--jobs=${jobs}" "--local_test_jobs=${jobs}")
  bazel_tests integration //tests/...
}

# Runs a Python test, and reads the counts from its last line, "N passed, N failed".
python_test() {
  local counts log="${scratch}/python_test"
  /usr/bin/python3 -B "$@" 2>&1 | tee "${log}"
  counts="$(tail -n 1 "${log}")"
  [[ "${counts}" =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]] || return 1
  stage_passed=$((stage_passed + BASH_REMATCH[1]))
  stage_failed=$((stage_failed + BASH_REMATCH[2]))
  counts="$(sed -n 's/^\([0-9]*\) skipped, .*/\1/p' "${log}")"
  stage_skipped=$((stage_skipped + ${counts:-0}))
}

# Packs the programs that were built, and installs and runs the files.
artefacts() {
  local quorumd=bazel-bin/service/server/quorumd quorumctl=bazel-bin/client/quorumctl/quorumctl
  local code=0
  python_test tests/integration/packaging_test.py "${quorumd}" "${quorumctl}" || code=1
  python_test tests/integration/artefacts_test.py "--quorumd=${quorumd}" \
    "--quorumctl=${quorumctl}" || code=1
  return "${code}"
}

# Runs the commands of README.md and of docs/api.md, the tests of ./dev up and of the checkers,
# and a program in another Bazel workspace.
command_line() {
  local grpcurl code=0
  grpcurl="$(.ci/dev/install_grpcurl.sh)" || return 1
  tests/integration/command_line_test.sh "${grpcurl}" "${scratch}/command_line" || true
  read -r stage_passed stage_failed <"${scratch}/command_line" || return 1
  python_test tests/integration/dev_up_test.py || code=1
  python_test tests/integration/checkers_test.py || code=1
  python_test tests/integration/bazel_workspace_test.py bazel-bin/service/server/quorumd || code=1
  ((code == 0 && stage_failed == 0 && stage_passed > 0))
}

# Tests the alarms and the dashboard, with promtool and with a real Prometheus.
monitoring() {
  local code=0
  python_test tests/integration/alarms_test.py || code=1
  python_test tests/integration/monitoring_test.py bazel-bin/service/server/quorumd || code=1
  return "${code}"
}

# Drives the page of quorumctl console with headless Chromium.
console() {
  python_test tests/integration/console_test.py bazel-bin/service/server/quorumd \
    bazel-bin/client/quorumctl/quorumctl
}

has_tests_tagged() {
  grep -rqs --include=BUILD.bazel "\"$1\"" tests
}

# simulate FIRST COUNT JOBS: runs COUNT seeds of the simulator, beginning with FIRST, in JOBS
# processes. Each seed is a case. A run of many seeds also fails if an event that must happen did
# not happen in any of them.
simulate() {
  local first="$1" count="$2" jobs="$3" log="${scratch}/sim.$1" code=0
  bazel-bin/tests/sim/quorum_sim --from="${first}" --seeds="${count}" --jobs="${jobs}" \
    >"${log}" 2>&1 || code=$?
  local passed=0 failed=0 skipped
  skipped="$(sed -n 's/^\([0-9]*\) skipped, .*/\1/p' "${log}")"
  if [[ "$(tail -n 1 "${log}")" =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
    passed="${BASH_REMATCH[1]}" failed="${BASH_REMATCH[2]}"
  fi
  # If the simulator prints no counts, or exits with an error without a failed seed, count that as
  # one failed case.
  ((failed > 0 || (code == 0 && passed + ${skipped:-0} > 0))) || failed=1
  stage_passed=$((stage_passed + passed))
  stage_failed=$((stage_failed + failed))
  stage_skipped=$((stage_skipped + ${skipped:-0}))
  [[ -z "${skipped}" ]] || grep '^[0-9]* skipped, ' "${log}" | sed "s/^/  seeds from ${first}: /"
  ((failed > 0)) || return 0
  { echo "--- seeds ${first} .. +${count} failed:"; tail -n 100 "${log}"; } >&2
}

sim() {
  bazel build --nocache_test_results --ui_event_filters=-info //tests/sim:quorum_sim || return 1
  local seed pinned=tests/sim/pinned_seeds.txt
  if [[ -f "${pinned}" ]]; then
    while read -r seed _; do
      [[ "${seed}" =~ ^[0-9]+$ ]] && simulate "${seed}" 1 1
    done <"${pinned}"
  fi
  local base
  base="$(od -An -N6 -tu8 /dev/urandom | tr -d ' ')"
  echo "fresh seeds: ./dev sim --from=${base} --seeds=${fresh_seeds} --jobs=$(nproc)"
  simulate "${base}" "${fresh_seeds}" "$(nproc)"
  sed -n '/^seen in /,$p' "${scratch}/sim.${base}"
  # The seeds from 10^18 on have members of Lead.
  base=$((base + 10 ** 18))
  echo "with members: ./dev sim --from=${base} --seeds=${member_seeds} --jobs=$(nproc)"
  simulate "${base}" "${member_seeds}" "$(nproc)"
  if ! "${fast}" && has_tests_tagged sim; then
    bazel_tests sim //tests/... || return 1
  fi
  ((stage_failed == 0))
}

summary() {
  local index seconds passed failed skipped
  printf '\n%-34s %8s %8s %8s %8s\n' stage seconds passed failed skipped
  for index in "${!stage_names[@]}"; do
    read -r seconds passed failed skipped <<<"${stage_rows[index]}"
    printf '%-34s %8d %8d %8d %8d\n' "${stage_names[index]}" \
      "${seconds}" "${passed}" "${failed}" "${skipped}"
  done
  printf '\n%d passed, %d failed\n' "${all_passed}" "${all_failed}"
  ((all_failed == 0))
}

packages_code=0
run_stage packages packages || packages_code=$?
if ((packages_code == 0)); then
  "${fast}" || run_stage lint lint
  run_stage build build
  run_stage "unit, conformance, interaction" unit
  ! has_target tests/sim quorum_sim || run_stage sim sim
  "${fast}" || ! has_tests_tagged integration || run_stage integration integration
  "${fast}" || run_stage "README, grpcurl" command_line
  "${fast}" || run_stage "alarms, dashboard" monitoring
  "${fast}" || run_stage console console
  "${fast}" || run_stage "tarball, image, .deb" artefacts
fi
summary || exit $((packages_code == 2 ? 2 : 1))
