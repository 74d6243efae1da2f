# The usual checkers of each language. lint.sh sources this file after common.bash, and gives each
# function the new files of its language. A function prints its findings, and fails if it has any.
# shellcheck shell=bash

# The checkers came after this commit, so they leave its files alone.
# shellcheck disable=SC2034
LAST_UNCHECKED_COMMIT=13b958d

check_ruff() {
  local tools
  tools="$(.ci/dev/install_python_tools.sh)" || return 1
  "${tools}/bin/ruff" check --no-cache --config=ruff.toml --output-format=concise -- "$@"
}

# Checks each file alone, because scripts in different folders may have the same name. Old modules
# and generated stubs have no types, so new code may use them without.
check_mypy() {
  local tools file code=0
  tools="$(.ci/dev/install_python_tools.sh)" || return 1
  for file in "$@"; do
    PYTHONPATH="${tools}" /usr/bin/python3 -B -m mypy --cache-dir="${tools}/cache" --strict \
      --allow-untyped-calls --follow-imports=silent --ignore-missing-imports "${file}" || code=1
  done
  return "${code}"
}

# The package is checked as a whole, with the types of its libraries.
check_python_client() {
  local tools python
  tools="$(.ci/dev/install_python_tools.sh)" || return 1
  python="$(.ci/dev/install_python_client_tools.sh)" || return 1
  PYTHONPATH="${tools}" /usr/bin/python3 -B -m mypy --cache-dir="${tools}/cache-client" \
    --config-file=client/python/pyproject.toml --python-executable="${python}" \
    client/python/quorum_client client/python/generate.py
}

check_eslint() {
  local modules
  modules="$(.ci/dev/install_npm_tools.sh)/node_modules" || return 1
  NODE_PATH="${modules}" "${modules}/.bin/eslint" --config=.ci/eslint.config.cjs --max-warnings=0 \
    -- "$@"
}

# go_findings FILE COMMAND...: runs a checker on the package of a file, and keeps the findings about
# that file. A file outside of a module is a program of its own, which uses client/go.
go_findings() {
  local file="$1" folder target=. output
  shift
  folder="$(dirname "${file}")"
  if [[ "$(cd "${folder}" && go env GOMOD)" == /dev/null ]]; then
    folder=client/go target="${QUORUM_ROOT}/${file}"
  fi
  output="$(cd "${folder}" && GOFLAGS=-buildvcs=false "$@" "${target}" 2>&1)" && return 0
  # If the checker could not read the package, it has checked nothing.
  if ! grep -q '\.go:[0-9]' <<<"${output}" || grep -q '^vet: \|(compile)$' <<<"${output}"; then
    echo "${output}"
    return 1
  fi
  ! grep -E "(^|/)${file##*/}:[0-9]" <<<"${output}"
}

check_go() {
  local staticcheck file code=0
  use_current_go || return 1
  staticcheck="$(.ci/dev/install_staticcheck.sh)" || return 1
  for file in "$@"; do
    go_findings "${file}" go vet || code=1
    go_findings "${file}" "${staticcheck}" || code=1
  done
  return "${code}"
}

# clang_tidy_file FILE [HEADER]: checks a file, and the header that it includes. That takes as long
# as compiling, so a text that has passed on this machine is not checked again.
clang_tidy_file() {
  local passed output
  passed="${QUORUM_TOOLS}/clang-tidy-passed/$(
    { clang-tidy --version && cat .clang-tidy "$@"; } | sha256sum | cut -c1-32
  )"
  [[ ! -e "${passed}" ]] || return 0
  # The build reports the compiler's warnings, which are wrong for a header that is read alone.
  local flags=(--quiet -p . --extra-arg=-w "--header-filter=(^|/)${2:-$1}\$")
  # A header has no command of its own. It gets that of any source nearby, which may use no schema.
  local generated
  while read -r generated; do
    flags+=("--extra-arg=-isystem${generated}")
  done < <(grep -o '/[^" ]*/bazel-out/[^" ]*/generated' compile_commands.json | sort -u)
  if ! output="$(clang-tidy "${flags[@]}" "$1" 2>&1)"; then
    printf '%s\n' "${output}"
    return 1
  fi
  mkdir -p "${passed%/*}" && touch "${passed}"
}

check_clang_tidy() {
  local file
  .ci/dev/compile-commands.sh || return 1
  export QUORUM_TOOLS
  export -f clang_tidy_file
  # A new header is checked with its new source. Without one, it is checked alone.
  for file in "$@"; do
    if [[ "${file}" == *.cc && " $* " == *" ${file%.cc}.h "* ]]; then
      echo "${file} ${file%.cc}.h"
    elif [[ "${file}" == *.cc || " $* " != *" ${file%.h}.cc "* ]]; then
      echo "${file}"
    fi
  done | xargs -P "$(nproc)" -L 1 bash -c 'clang_tidy_file "$@"' clang_tidy_file
}
