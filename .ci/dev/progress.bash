# Shows the progress of a build in one line, with the time that is left. Bazel's own display shows
# only the files that it compiles. common.bash sources this file.
# shellcheck shell=bash

# build_with_progress STEPS FLAG... TARGET...: runs `bazel build`, shows its progress in our form,
# and passes on all other lines. STEPS is roughly the number of steps of a complete build. Bazel
# finds most steps late, so without this number a first build would always seem to be almost done.
build_with_progress() {
  local expected="$1" built="${QUORUM_ROOT}/bazel-bin/.built-$1" code
  shift
  # Later builds count only the steps that they repeat. The folder alone does not show that this
  # build has run before, because a smaller or an interrupted build makes it too.
  [[ ! -e "${built}" ]] || expected=0
  bazel build --color=no --curses=no --show_progress --show_progress_rate_limit=1 "$@" 2>&1 |
    show_progress "${expected}" >&2
  code="${PIPESTATUS[0]}"
  ((code != 0)) || touch "${built}" 2>/dev/null || true
  return "${code}"
}

# time_left DONE TOTAL SECONDS: prints the time that is left if DONE of TOTAL steps have taken
# SECONDS, for example ", about 3 minutes left". Prints nothing in the first 20 seconds, when an
# estimate would be wrong.
time_left() {
  local done="$1" total="$2" seconds="$3" minutes
  ((done > 0 && seconds >= 20)) || return 0
  minutes=$(((seconds * (total - done) / done + 59) / 60))
  if ((minutes > 1)); then
    echo ", about ${minutes} minutes left"
  else
    echo ", less than a minute left"
  fi
}

# show_progress [STEPS]: reads the output of Bazel. On a terminal, the progress is one line that
# changes. Otherwise there is one line in a minute.
show_progress() {
  local expected="${1:-0}" line finished total first="" began="${SECONDS}" next_line=60 text
  local terminal=false
  [[ ! -t 1 ]] || terminal=true
  while IFS= read -r line; do
    if [[ ! "${line}" =~ ^\[([0-9,]+)\ /\ ([0-9,]+)\]\  ]]; then
      ! "${terminal}" || printf '\r\e[K'
      printf '%s\n' "${line}"
      continue
    fi
    finished="${BASH_REMATCH[1]//,/}" total="${BASH_REMATCH[2]//,/}"
    ((total >= expected)) || total="${expected}"
    # The first steps come from the cache and take no time. The estimate leaves them out, because it
    # would be too short otherwise.
    first="${first:-${finished}}"
    text="dev: ${finished} of ${total} steps$(
      time_left "$((finished - first))" "$((total - first))" "$((SECONDS - began))"
    )"
    if "${terminal}"; then
      printf '\r%s\e[K' "${text}"
    elif ((SECONDS - began >= next_line)); then
      printf '%s\n' "${text}"
      next_line=$((SECONDS - began + 60))
    fi
  done
  ! "${terminal}" || printf '\r\e[K'
}
