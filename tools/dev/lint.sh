#!/bin/bash
# ./dev lint [--fix]: checks formats, shell scripts, tidy rules, layering and the manual's links.
# New files also get the usual checkers of their language (checkers.bash).
# The compiler's checks of locks and of includes are a part of every build instead.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/checkers.bash
source "${QUORUM_ROOT}/tools/dev/checkers.bash"
# shellcheck source=tools/dev/stages.bash
source "${QUORUM_ROOT}/tools/dev/stages.bash"

fix=false
case "${1:-}" in
  "") ;;
  --fix) fix=true ;;
  # staticcheck analyses all dependencies again, so the gate leaves it to ./dev qualify.
  --without-staticcheck) GO_CHECKERS=(vet) ;;
  --only-staticcheck) GO_CHECKERS=(staticcheck) ;;
  *)
    echo "usage: ./dev lint [--fix | --without-staticcheck | --only-staticcheck]" >&2
    exit 2
    ;;
esac

[[ -e .git ]] || die "lint asks git for the files and their history, so it needs a clone"
use_bazel
use lint python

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

go_format() {
  if "${fix}"; then use go && gofmt -w "$@"; else check_gofmt "$@"; fi
}

buf_lint() {
  "${tools}/node_modules/.bin/buf" lint
}

# Compares the schemas with those of the newest release, by the rules of today's buf.yaml.
buf_breaking() {
  local released status=0
  released="$(mktemp -d)"
  tar -xzf "tests/releases/${NEWEST_RELEASE}/source.tar.gz" -C "${released}" buf.yaml proto &&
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
  check_new ruff check_ruff '\.py$'
  check_new mypy check_mypy '\.py$' '^tests/|_test\.py$|^client/python/'
  check "mypy, the Python client" check_python_client
  check_new gofmt go_format '\.go$' '\.pb\.go$'
  check "go vet, the Go client" check_go_client
  check_new eslint check_eslint '\.[cm]?js$'
  check "tsc, the page of the console" check_typescript client/quorumctl/console
  check "tsc and oxlint, the example in TypeScript" check_node_example
  check_new clang-tidy check_clang_tidy '\.(cc|h)$'
}

check_all_files() {
  tools="$(tools/install/npm_tools.sh)"
  CI=true check "tidy rules, layering" bazel_tests "" -- //tests/tidy/... //tests/layering/...
  CI=true check "the manual's links, a clone on Windows" bazel_tests lint -- //tests/...
  check "compile commands" tools/dev/compile-commands.sh
  check "clang-format" clang_format
  check "buildifier" buildifier
  check "buf format" buf_format
  check "buf lint" buf_lint
  check "buf breaking, against ${NEWEST_RELEASE}" buf_breaking
  check "shellcheck" shell_check
  check "actionlint" actionlint
}

[[ "${1:-}" == --only-staticcheck ]] || check_all_files
if new_files="$(tools/dev/new_files.py "${LAST_UNCHECKED_COMMIT}")"; then
  [[ "${1:-}" == --only-staticcheck ]] || check_new_files
  check_new "Go: ${GO_CHECKERS[*]}" check_go '\.go$' '\.pb\.go$'
elif (($? == 3)); then
  echo "1 skipped, the checkers of new files: without commit ${LAST_UNCHECKED_COMMIT}, git cannot" \
    "tell which files are new; run git fetch --unshallow"
else
  die "git could not list the new files"
fi
printf 'lint: '
report
