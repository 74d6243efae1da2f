# The usual checkers of each language. lint.sh sources this file after common.bash, and gives each
# function the new files of its language. A function prints its findings, and fails if it has any.
# shellcheck shell=bash

# The checkers came after this commit, so they leave its files alone.
# shellcheck disable=SC2034
LAST_UNCHECKED_COMMIT=13b958d
GO_CHECKERS=(vet staticcheck)
# clang-tidy pays for each run, and hardly for each file. With more, a run needs over 2 GiB.
SUBJECTS_PER_RUN_MAX=70

check_ruff() {
  local tools
  tools="$(tools/install/python_tools.sh)" || return 1
  "${tools}/bin/ruff" check --no-cache --config=ruff.toml --output-format=concise -- "$@"
}

# Checks each file alone, because scripts in different folders may have the same name. Old modules
# and generated stubs have no types, so new code may use them without.
check_mypy() {
  local tools file code=0
  tools="$(tools/install/python_tools.sh)" || return 1
  for file in "$@"; do
    PYTHONPATH="${tools}" python3 -B -m mypy --cache-dir="${tools}/cache" --strict \
      --allow-untyped-calls --follow-imports=silent --ignore-missing-imports "${file}" || code=1
  done
  return "${code}"
}

# The package is checked as a whole, with the types of its libraries.
check_python_client() {
  local tools python
  tools="$(tools/install/python_tools.sh)" || return 1
  python="$(tools/install/python_client_tools.sh)" || return 1
  PYTHONPATH="${tools}" python3 -B -m mypy --cache-dir="${tools}/cache-client" \
    --config-file=client/python/pyproject.toml --python-executable="${python}" \
    client/python/quorum_client client/python/generate.py
}

check_eslint() {
  local modules
  modules="$(tools/install/npm_tools.sh)/node_modules" || return 1
  NODE_PATH="${modules}" "${modules}/.bin/eslint" --config=tools/dev/eslint.config.cjs \
    --max-warnings=0 -- "$@"
}

# check_typescript FOLDER: checks the types of the files in its tsconfig.json.
check_typescript() {
  local modules
  modules="$(tools/install/npm_tools.sh)/node_modules" || return 1
  "${modules}/.bin/tsc" --project "$@"
}

# ESLint's parser for TypeScript does not support the compiler's version, so oxlint has its place.
check_node_example() {
  local modules folder
  modules="$(tools/install/npm_tools.sh)/node_modules" || return 1
  folder="$(tools/install/node_jobs.sh)" || return 1
  check_typescript "${folder}" &&
    "${modules}/.bin/oxlint" --deny-warnings --deny=suspicious client/examples/node/jobs.ts
}

# go_findings FOLDER TARGET NAMES COMMAND...: runs a checker in a folder, and keeps the findings
# about the files with these names, which have | between them.
go_findings() {
  local folder="$1" target="$2" names="$3" output
  shift 3
  output="$(cd "${folder}" && GOFLAGS=-buildvcs=false "$@" "${target}" 2>&1)" && return 0
  # If the checker could not read the package, it has checked nothing.
  if ! grep -q '\.go:[0-9]' <<<"${output}" || grep -q '^vet: \|(compile)$' <<<"${output}"; then
    echo "${output}"
    return 1
  fi
  ! grep -E "(^|/)(${names}):[0-9]" <<<"${output}"
}

# Checks each package once. A file outside of a module is a program of its own, which uses client/go.
check_go() {
  local checker command file folder subject place code=0
  local -A names=()
  # The checkers also analyse all dependencies. A larger heap needs fewer garbage collections.
  local -x GOGC=400 GOMEMLIMIT=2GiB
  use go
  for file in "$@"; do
    folder="$(dirname "${file}")"
    subject="${folder}"
    [[ "$(cd "${folder}" && go env GOMOD)" != /dev/null ]] || subject="${file}"
    names["${subject}"]+="|${file##*/}"
  done
  for checker in "${GO_CHECKERS[@]}"; do
    command=(go vet)
    [[ "${checker}" == vet ]] || command=("$(tools/install/staticcheck.sh)") || return 1
    for subject in "${!names[@]}"; do
      place=("${subject}" .)
      [[ -d "${subject}" ]] || place=(client/go "${QUORUM_ROOT}/${subject}")
      go_findings "${place[@]}" "${names[${subject}]#|}" "${command[@]}" || code=1
    done
  done
  return "${code}"
}

check_gofmt() {
  local changes
  use go
  changes="$(gofmt -d "$@")" && [[ -z "${changes}" ]] && return 0
  echo "${changes}"
  return 1
}

# The library's old files get no exception.
check_go_client() {
  use go
  GOFLAGS=-buildvcs=false go vet -C client/go ./...
}

# A subject of clang-tidy is a source, a header, or both with a comma between them. Prints the file
# that tells that this text has passed on this machine.
clang_tidy_stamp() {
  local files
  IFS=, read -ra files <<<"$1"
  echo "${QUORUM_TOOLS}/clang-tidy-passed/$(
    { echo "${CLANG_TIDY_VERSION}" && cat .clang-tidy "${files[@]}"; } | sha256sum | cut -c1-32
  )"
}

# clang_tidy_run FILE SUBJECT...: checks a file that holds the subjects, and stamps them if it passes.
clang_tidy_run() {
  local file="$1" output define generated subject
  shift
  # The build reports the compiler's warnings, which are wrong for a header that is read alone.
  local flags=(--quiet -p . --config-file=.clang-tidy --extra-arg=-w --extra-arg=-iquote.
    "--extra-arg=-resource-dir=${CLANG_RESOURCE_DIR}" "--header-filter=(^|/)($(tr ' ,' '||' <<<"$*"))\$")
  # A header or a unit gets the command of any source nearby, which may need fewer libraries.
  while read -r define; do
    flags+=("--extra-arg=${define}")
  done < <(grep -o '"-D[A-Z][^"]*' compile_commands.json | cut -c2- | sort -u)
  while read -r generated; do
    flags+=("--extra-arg=-isystem${generated}")
  done < <(grep -o '/[^" ]*/bazel-out/[^" ]*/generated' compile_commands.json | sort -u)
  # Huge pages, as for the compiler in .bazelrc.
  local -x GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864
  if ! output="$(clang-tidy "${flags[@]}" "${file}" 2>&1)"; then
    printf '%s\n' "${output}"
    return 1
  fi
  for subject in "$@"; do touch "$(clang_tidy_stamp "${subject}")"; done
}

# The libraries' headers take most of the time, so the subjects are joined as in
# tools/bazel/units.bzl. A unit that fails is bisected: that gives a finding its true line, and
# separates sources whose local names clash.
clang_tidy_subjects() {
  local subject file scratch unit output half=$(($# / 2)) code=0
  if (($# == 1)); then
    clang_tidy_run "${1%,*}" "$1"
    return
  fi
  scratch="$(mktemp -d)"
  unit="${scratch}/${1%%.*}.cc"
  mkdir -p "${unit%/*}"
  for subject in "$@"; do
    file="${subject%,*}"
    case "${file}" in
      *.h) echo "#include \"${file}\"" ;;
      *_test.cc) sed "s/^namespace {$/namespace ${file//[^a-z0-9]/_} {/" "${file}" ;;
      # Each fuzz target defines the same function.
      *_target.cc) sed "s/^namespace quorum::fuzz/&::${file//[^a-z0-9]/_}/" "${file}" ;;
      # Examples declare their names globally. Their includes do nothing the second time.
      client/examples/*)
        grep '^#include' "${file}"
        echo "namespace ${file//[^a-z0-9]/_} {" && cat "${file}" && echo "}"
        ;;
      *) sed "s/^int main(/int main_${file//[^a-z0-9]/_}(/" "${file}" ;;
    esac
  done >"${unit}"
  output="$(clang_tidy_run "${unit}" "$@")" || code=1
  rm -rf "${scratch}"
  ((code != 0)) || return 0
  echo "note: bisecting $# subjects from ${1%,*} on: $(grep -m 1 -o 'error: .*' <<<"${output}")"
  code=0
  clang_tidy_subjects "${@:1:half}" || code=1
  clang_tidy_subjects "${@:half+1}" || code=1
  return "${code}"
}

# Needs a current compile_commands.json.
check_clang_tidy() {
  local file subject layer subjects runs
  local -A layers=()
  CLANG_TIDY_VERSION="$(clang-tidy --version)"
  # The package of clang-tidy lacks the compiler's builtin headers, such as stddef.h.
  CLANG_RESOURCE_DIR="$("$(toolchain cxx)/bin/clang" -print-resource-dir)" || return 1
  export QUORUM_TOOLS CLANG_TIDY_VERSION CLANG_RESOURCE_DIR
  export -f clang_tidy_stamp clang_tidy_run clang_tidy_subjects
  mkdir -p "${QUORUM_TOOLS}/clang-tidy-passed"
  for file in "$@"; do
    # A new header is checked with its new source.
    [[ "${file}" == *.cc || " $* " != *" ${file%.h}.cc "* ]] || continue
    subject="${file}"
    [[ "${file}" == *.h || " $* " != *" ${file%.cc}.h "* ]] || subject+=",${file%.cc}.h"
    [[ ! -e "$(clang_tidy_stamp "${subject}")" ]] || continue
    layer="${file%%/*}"
    [[ "${layer}" == client || "${layer}" == tests ]] || layer=server
    layers["${layer}"]+=" ${subject}"
  done
  for layer in "${!layers[@]}"; do
    read -ra subjects <<<"${layers[${layer}]}"
    runs=$(((${#subjects[@]} + SUBJECTS_PER_RUN_MAX - 1) / SUBJECTS_PER_RUN_MAX))
    xargs -n $(((${#subjects[@]} + runs - 1) / runs)) <<<"${subjects[*]}"
  done | xargs -r -P "$(nproc)" -L 1 bash -c 'clang_tidy_subjects "$@"' clang_tidy_subjects
}
