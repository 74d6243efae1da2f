# Shows the progress of a build in one line, with the time that is left. common.bash sources this
# file.
#
# Bazel's own count of steps gives no estimate. Most of its steps take no time and come first, and
# it finds the others late. So a first build asks Bazel for the object files that it will compile,
# and counts those that exist.
# shellcheck shell=bash

# build_with_progress FLAG... -- TARGET...: runs `bazel build` in the present folder, shows its
# progress in our form, and passes on all other lines.
build_with_progress() {
  local built objects=() code
  built="bazel-bin/.built-$(cksum <<<"$*" | cut -d' ' -f1)"
  # A later build finds its object files there already, so the question would only cost time. The
  # folder alone does not show that this build has run, because an interrupted build makes it too.
  [[ -e "${built}" ]] || mapfile -t objects < <(missing_objects "$@")
  bazel build --color=no --curses=no --show_progress --show_progress_rate_limit=1 "$@" 2>&1 |
    show_progress "${objects[@]}" >&2
  code="${PIPESTATUS[0]}"
  ((code != 0)) || touch "${built}" 2>/dev/null || true
  return "${code}"
}

# missing_objects FLAG... -- TARGET...: prints the object files of that build that do not exist.
# Prints nothing if Bazel fails, because the build then reports the same error.
missing_objects() {
  local flags=() root object
  while (($# > 0)) && [[ "$1" != -- ]]; do
    flags+=("$1")
    shift
  done
  root="$(bazel info execution_root 2>/dev/null)" || return 0
  bazel aquery "${flags[@]}" --include_commandline=false \
    "mnemonic(CppCompile, deps(set(${*:2})))" 2>/dev/null |
    sed -n 's/^ *Outputs: .*\(bazel-out\/[^], ]*\.o\)[],].*/\1/p' |
    while read -r object; do
      [[ -e "${root}/${object}" ]] || echo "${root}/${object}"
    done
}

# work_of OBJECT...: prints the work of compiling the object files that exist, and of all of them.
# A unit of sources (tools/bazel/units.bzl) takes about four times as long as one source.
work_of() {
  local object weight finished=0 total=0
  for object in "$@"; do
    weight=1
    [[ "${object##*/}" != *_unit_[0-9]* ]] || weight=4
    total=$((total + weight))
    [[ ! -e "${object}" ]] || finished=$((finished + weight))
  done
  echo "${finished} ${total}"
}

# time_left DONE TOTAL SECONDS: prints the time that is left if DONE of TOTAL work has taken
# SECONDS, for example ", about 3 minutes left". Prints nothing in the first minute or below a
# fifth of the work, when an estimate would be wrong.
time_left() {
  local done="$1" total="$2" seconds="$3" minutes
  ((done > 0 && 5 * done >= total && seconds >= 60)) || return 0
  minutes=$(((seconds * (total - done) / done + 59) / 60))
  if ((minutes > 1)); then
    echo ", about ${minutes} minutes left"
  else
    echo ", less than a minute left"
  fi
}

# show_progress [OBJECT...]: reads the output of Bazel. On a terminal, the progress is one line that
# changes. Otherwise there is one line in a minute. Without object files it shows Bazel's steps.
show_progress() {
  local line finished total cached=0 began="" next_line=60 seconds text terminal=false
  [[ ! -t 1 ]] || terminal=true
  while IFS= read -r line; do
    if [[ ! "${line}" =~ ^\[([0-9,]+)\ /\ ([0-9,]+)\]\  ]]; then
      ! "${terminal}" || printf '\r\e[K'
      printf '%s\n' "${line}"
      continue
    fi
    text="dev: ${BASH_REMATCH[1]//,/} of ${BASH_REMATCH[2]//,/} steps"
    began="${began:-${SECONDS}}"
    seconds=$((SECONDS - began))
    if (($# > 0)); then
      read -r finished total < <(work_of "$@")
      # The work of the first seconds comes from the cache, so the estimate leaves it out.
      ((seconds > 3)) || cached="${finished}"
      text="dev: $((100 * finished / total)) % compiled$(
        time_left "$((finished - cached))" "$((total - cached))" "${seconds}"
      )"
    fi
    if "${terminal}"; then
      printf '\r%s\e[K' "${text}"
    elif ((seconds >= next_line)); then
      printf '%s\n' "${text}"
      next_line=$((seconds + 60))
    fi
  done
  ! "${terminal}" || printf '\r\e[K'
}
