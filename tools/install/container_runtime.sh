#!/bin/bash
# Prints the folders with containerd, runc and the network plugins, in the form of PATH. If they are
# missing, gets them first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

# These packages are unpacked and not installed. Debian's containerd would start as a service, and
# would remove the containerd of Docker. The release of Debian fixes their versions.
runtime="${QUORUM_TOOLS}/container-runtime"
if [[ ! -d "${runtime}" ]]; then
  packages=(containerd runc containernetworking-plugins catatonit)
  echo "dev: unpacking ${packages[*]} into ${runtime}" >&2
  new="$(mktemp -d "${runtime}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  (cd "${new}" && apt_as_root apt-get download "${packages[@]}")
  for package in "${new}"/*.deb; do dpkg-deb --extract "${package}" "${new}/root"; done
  mv -T "${new}/root" "${runtime}" || [[ -d "${runtime}" ]]
fi
echo "${runtime}/usr/bin:${runtime}/usr/sbin:${runtime}/usr/lib/cni"
