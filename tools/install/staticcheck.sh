#!/bin/bash
# Prints the path of staticcheck. If it is missing, builds it first. It reads only the packages of
# the Go that has built it, so each Go has a copy of its own.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

use go
go_version="$(go env GOVERSION | cut -d. -f1,2)"
version=v0.8.2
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
