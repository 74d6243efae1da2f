#!/bin/bash
# Prints the folder with prometheus and promtool. If they are missing, gets them first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

# The packages are unpacked and not installed, because Prometheus would start as a service. The
# release of Debian fixes their version. conda-forge's package has no promtool.
folder="${QUORUM_TOOLS}/prometheus"
mkdir -p "${QUORUM_TOOLS}"
(
  flock 9
  [[ ! -d "${folder}" ]] || exit 0
  if ! command -v apt-get >/dev/null; then
    echo "dev: this system has no apt-get; put prometheus and promtool into ${folder}/usr/bin" >&2
    exit "${CANNOT_RUN}"
  fi
  echo "dev: unpacking prometheus into ${folder}" >&2
  new="$(mktemp -d "${folder}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  cd "${new}"
  # From Debian 13 on, promtool is a package of its own.
  for package in prometheus promtool; do
    [[ ! -x root/usr/bin/${package} ]] || continue
    # The second attempt updates the lists of apt, which only root may do.
    apt-get download -qq "${package}" >&2 || apt_as_root apt-get download "${package}"
    dpkg-deb --extract "${package}"_*.deb root
  done
  mv -T root "${folder}"
) 9>"${folder}.lock"
echo "${folder}/usr/bin"
