# Runs the stages of ./dev test, and counts their cases. Source this file after common.bash.
#
# A stage is a command that reports its counts with add_counts. If it fails without a failed case,
# that counts as one. If it exits with CANNOT_RUN, it is skipped, and its last line is the reason.
# shellcheck shell=bash

scratch="$(mktemp -d)"
background=""
trap '[[ -z "${background}" ]] || kill -- "-${background}" 2>/dev/null; rm -rf "${scratch}"' EXIT

# add_counts PASSED FAILED [SKIPPED]
add_counts() {
  echo "$1 $2 ${3:-0}" >>"${stage_folder}/counts"
}

# run_stage NAME COMMAND...: adds the row "SECONDS PASSED FAILED SKIPPED NAME" to the summary.
run_stage() {
  local name="$1" stage_folder started="${SECONDS}" code passed failed skipped
  shift
  stage_folder="$(mktemp -d -p "${scratch}")"
  echo "=== ${name}"
  add_counts 0 0
  "$@" 2>&1 | tee "${stage_folder}/log"
  code="${PIPESTATUS[0]}"
  read -r passed failed skipped < <(awk '{ p += $1; f += $2; s += $3 } END { print p, f, s }' \
    "${stage_folder}/counts")
  ((skipped == 0)) || echo "skipped: ${skipped} in the stage \"${name}\""
  if ((code == CANNOT_RUN && failed == 0)); then
    echo "skipped: the stage \"${name}\": $(tail -n 1 "${stage_folder}/log" | sed 's/^dev: //')"
    skipped=$((skipped + 1))
  elif ((code != 0 && failed == 0)); then
    failed=1
  fi
  echo "$((SECONDS - started)) ${passed} ${failed} ${skipped} ${name}" >>"${scratch}/rows"
  return "${code}"
}

# counted COMMAND...: runs a command whose last line is "N passed, N failed", and adds these counts.
counted() {
  local log="${stage_folder}/command" code failed skipped
  "$@" 2>&1 | tee "${log}"
  code="${PIPESTATUS[0]}"
  ((code != CANNOT_RUN)) || return "${code}"
  skipped="$(sed -n 's/^\([0-9]*\) skipped, .*/\1/p' "${log}" |
    awk '{ n += $1 } END { print n + 0 }')"
  if [[ "$(tail -n 1 "${log}")" =~ ([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
    failed=$((BASH_REMATCH[2] > 0 ? BASH_REMATCH[2] : code != 0))
    add_counts "${BASH_REMATCH[1]}" "${failed}" "${skipped}"
  else
    add_counts 0 1
  fi
}

# bazel_tests TAGS [FLAG...] -- PATTERN...: runs the tests with these tags. A test that has passed
# runs again only if its inputs have changed, or if the variable CI is set.
bazel_tests() {
  local tags="$1" flags=() started code=0 counts
  shift
  while [[ "$1" != -- ]]; do flags+=("$1") && shift; done
  [[ -z "${CI:-}" ]] || flags+=(--nocache_test_results)
  started="$(date +%s)"
  bazel test --color=no --curses=no --show_progress --show_progress_rate_limit=1 \
    --keep_going --build_tests_only "${flags[@]}" \
    --test_tag_filters="${tags}" "$@" 2>&1 | show_progress
  code="${PIPESTATUS[0]}"
  # With these codes every test was built, so an older report is a cached one.
  ((code != 0 && code != 3)) || started=0
  counts="$(tools/dev/count_cases.py --since="${started}" --tags="${tags}" "$@")" || return 1
  # shellcheck disable=SC2086 # Three numbers.
  add_counts ${counts}
  return "${code}"
}

# in_background FUNCTION: runs stages that only compute beside the following ones, which mostly
# wait. They get the lowest priority, because tests with real processes have time-outs.
in_background() {
  # Its own process group lets the trap end all of it.
  set -m
  (
    renice -n 19 -p "${BASHPID}" >/dev/null
    "$1"
    # Each stage has written its own row. Another exit code means that rows are missing.
    exit 0
  ) >"${scratch}/background" 2>&1 </dev/null &
  background=$!
  set +m
}

# Prints the output of the background stages, and a table of all stages. Fails if a case has failed.
summary() {
  if [[ -n "${background}" ]]; then
    echo "=== waiting for the stages in the background"
    wait "${background}" || echo "0 0 1 0 stages in the background" >>"${scratch}/rows"
    background=""
    cat "${scratch}/background"
  fi
  printf '\n%-34s %8s %8s %8s %8s\n' stage seconds passed failed skipped
  awk '
    { name = $0; sub(/^[0-9]+ [0-9]+ [0-9]+ [0-9]+ /, "", name)
      printf "%-34s %8d %8d %8d %8d\n", name, $1, $2, $3, $4; passed += $2; failed += $3 }
    END { printf "\n%d passed, %d failed\n", passed, failed; exit failed > 0 }' "${scratch}/rows"
}
