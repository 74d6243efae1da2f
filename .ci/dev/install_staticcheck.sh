#!/bin/bash
# Prints the path of staticcheck. If it is missing, builds it first. A version of staticcheck reads
# the packages of only a few versions of Go, so each Go has a fixed version of its own.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

go_version="$(go env GOVERSION | cut -d. -f1,2)"
case "${go_version}" in
  go1.19 | go1.20 | go1.21) version=v0.4.7 ;;
  go1.22) version=v0.5.1 ;;
  go1.23 | go1.24) version=v0.6.1 ;;
  go1.25) version=v0.7.0 ;;
  *) version=v0.8.2 ;;
esac
folder="${QUORUM_TOOLS}/staticcheck-${version}-${go_version}"

if [[ ! -x "${folder}/staticcheck" ]]; then
  echo "dev: building staticcheck ${version} in ${folder}; this takes a minute or two" >&2
  mkdir -p "${folder}"
  new="$(mktemp -d "${folder}/new.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  (cd "${new}" && GOBIN="${new}" GOFLAGS="" go install -ldflags='-s -w' \
    "honnef.co/go/tools/cmd/staticcheck@${version}") >&2 ||
    die "go could not install staticcheck"
  # Move the complete program in one step, so that no other process sees a part of it.
  mv "${new}/staticcheck" "${folder}/staticcheck"
fi
echo "${folder}/staticcheck"
