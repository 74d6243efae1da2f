#!/bin/bash
# ./dev lint [--fix]: checks formats, shell scripts, tidy rules and layering.
# New files also get the usual checkers of their language (checkers.bash).
# The compiler's checks of locks and of includes are a part of every build instead.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/checkers.bash
source "${QUORUM_ROOT}/tools/dev/checkers.bash"

fix=false
case "${1:-}" in
  "") ;;
  --fix) fix=true ;;
  *)
    echo "usage: ./dev lint [--fix]" >&2
    exit 2
    ;;
esac

use_bazel
# lint has a newer clang-format, which format must hide.
use lint format python
passed=0
failed=0

# Runs one check. Shows its output only if it fails.
check() {
  local name="$1" output
  shift
  if output="$("$@" 2>&1)"; then
    passed=$((passed + 1))
    printf '  ok    %s\n' "${name}"
  else
    failed=$((failed + 1))
    printf '  FAIL  %s\n%s\n' "${name}" "${output}"
  fi
}

# Prints the files that match the patterns, separated by NUL. These are all files that git tracks,
# and new ones that it does not ignore.
files() {
  git -c safe.directory="*" ls-files -z --cached --others --exclude-standard -- "$@" |
    while IFS= read -r -d '' file; do
      # git also lists files that are deleted, but still in its index.
      [[ ! -f "${file}" ]] || printf '%s\0' "${file}"
    done
}

# Runs several clang-formats at the same time. Each prints its output in one piece, so that their
# lines do not mix.
clang_format() {
  local mode=(--dry-run -Werror)
  "${fix}" && mode=(-i)
  # shellcheck disable=SC2016 # The inner shell expands these.
  files '*.h' '*.cc' | xargs -0 -r -P "$(nproc)" -n 20 bash -c '
    output="$(clang-format "$@" 2>&1)" || { printf "%s\n" "${output}"; exit 1; }
  ' clang-format "${mode[@]}" | awk -F: '/error:/ && !seen[$1]++ { print "    " $1 ":" $2 }'
}

buildifier() {
  local mode=(-mode=check -lint=off)
  "${fix}" && mode=(-mode=fix -lint=off)
  files '*.bazel' '*.bzl' '*.BUILD' WORKSPACE '**/WORKSPACE' |
    xargs -0 -r "${tools}/node_modules/.bin/buildifier" "${mode[@]}"
}

buf_format() {
  local mode=(--diff --exit-code)
  "${fix}" && mode=(--write)
  "${tools}/node_modules/.bin/buf" format "${mode[@]}"
}

buf_lint() {
  "${tools}/node_modules/.bin/buf" lint
}

# Compares the schemas with those in a release's source.tar.gz, by the rules of today's buf.yaml.
buf_breaking() {
  local released status=0
  released="$(mktemp -d)"
  tar -xzf "$1" -C "${released}" buf.yaml proto &&
    "${tools}/node_modules/.bin/buf" breaking --against "${released}" || status=$?
  rm -rf "${released}"
  return "${status}"
}

shell_check() {
  files dev .ci/run '*.sh' '*.bash' | xargs -0 -r shellcheck -x
}

# check_new NAME FUNCTION PATTERN [EXCEPT]: runs a checker on the new files whose paths match the
# first regular expression and not the second one.
check_new() {
  local matching
  mapfile -t matching < <(grep -E "$3" <<<"${new_files}" | grep -vE "${4:-^$}")
  if ((${#matching[@]} > 0)); then
    check "$1, ${#matching[@]} new files" "$2" "${matching[@]}"
  else
    echo "  skip  $1: no new file"
  fi
}

check_new_files() {
  local new_files code=0
  new_files="$(tools/dev/new_files.py "${LAST_UNCHECKED_COMMIT}")" || code=$?
  if ((code == 3)); then
    echo "  skip  checkers of new files: without commit ${LAST_UNCHECKED_COMMIT}, git cannot tell" \
      "which files are new; run git fetch --unshallow"
    return
  fi
  ((code == 0)) || die "git could not list the new files"
  check_new ruff check_ruff '\.py$'
  check_new mypy check_mypy '\.py$' '^tests/|_test\.py$|^client/python/'
  check "mypy, the Python client" check_python_client
  check_new "go vet and staticcheck" check_go '\.go$' '\.pb\.go$'
  check_new eslint check_eslint '\.[cm]?js$'
  check "tsc, the page of the console" check_typescript client/quorumctl/console
  check_new clang-tidy check_clang_tidy '\.(cc|h)$'
}

# Runs Bazel tests, and counts each of their cases as a check.
bazel_checks() {
  local log started counts
  log="$(mktemp)"
  started="$(date +%s)"
  if bazel test --nocache_test_results --keep_going --noshow_progress \
    "$@" >"${log}" 2>&1; then
    printf '  ok    %s\n' "$*"
  else
    printf '  FAIL  %s\n' "$*"
    cat "${log}"
  fi
  rm -f "${log}"
  counts="$(tools/dev/count_cases.py --since="${started}" "$@")"
  passed=$((passed + $(cut -d' ' -f1 <<<"${counts}")))
  failed=$((failed + $(cut -d' ' -f2 <<<"${counts}")))
}

tools="$(tools/install/npm_tools.sh)"
# Bazel runs one command at a time. These come first, so that it is free for other stages.
bazel_checks //tests/tidy/... //tests/layering/...
check "compile commands" tools/dev/compile-commands.sh
check "clang-format" clang_format
check "buildifier" buildifier
check "buf format" buf_format
check "buf lint" buf_lint
for sources in tests/releases/*/source.tar.gz; do
  check "buf breaking, against $(basename "${sources%/*}")" buf_breaking "${sources}"
done
check "shellcheck" shell_check
check "actionlint" actionlint
check_new_files

echo "lint: ${passed} passed, ${failed} failed"
((failed == 0))
