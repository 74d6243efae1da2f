#!/bin/bash
# Prints the folder of a `go` that can build client/go, whose gRPC needs Go 1.26. That is this
# machine's Go if it is new enough. Debian's is not, so it fetches a fixed version, and checks it
# with Go's checksum database. Debian 12's Go cannot do that, so Debian 13's is unpacked for it.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=.ci/dev/debian_root.bash
source "${QUORUM_ROOT}/.ci/dev/debian_root.bash"

toolchain=go1.27.3
needed=26
present="$(go env GOVERSION 2>/dev/null | sed -n 's/^go1\.\([0-9]*\).*/\1/p')" || true

# Unpacks Debian 13's Go into a folder. apt gets lists of its own, so the system stays as it is.
unpack_debian_go() {
  echo "dev: unpacking Debian 13's Go into $1" >&2
  install_packages ca-certificates debian-archive-keyring
  mkdir -p "${QUORUM_TOOLS}"
  new="$(mktemp -d "$1.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  mkdir -p "${new}/lists/partial"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
    "$(debian_mirror Debian http://deb.debian.org/debian) trixie main" >"${new}/sources.list"
  local package apt=(apt-get -qq -o "Dir::Etc::SourceList=${new}/sources.list"
    -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=${new}/lists" -o "Dir::Cache=${new}"
    -o Acquire::Languages=none)
  (cd "${new}" && "${apt[@]}" update && "${apt[@]}" download golang-1.24-{go,src}) ||
    die "apt-get could not get Debian 13's Go; put Go 1.${needed} or newer into PATH"
  for package in "${new}"/*.deb; do dpkg-deb --extract "${package}" "${new}/root"; done
  # Move the complete folder in one step, so that no other process sees a part of it.
  mv -T "${new}/root" "$1" || [[ -d "$1" ]]
}

if ((${present:-0} >= needed)); then
  echo "$(go env GOROOT)/bin"
  exit
fi
fetcher=go
if ((${present:-0} < 21)); then
  folder="${QUORUM_TOOLS}/debian-go-1.24"
  [[ -d "${folder}" ]] || unpack_debian_go "${folder}" >&2
  fetcher="${folder}/usr/lib/go-1.24/bin/go"
fi
root="$(env -u GOROOT GOTOOLCHAIN="${toolchain}" "${fetcher}" env GOROOT)" ||
  die "go could not get ${toolchain}; put Go 1.${needed} or newer into PATH"
echo "${root}/bin"
