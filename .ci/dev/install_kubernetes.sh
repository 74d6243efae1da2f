#!/bin/bash
# Prints the folders with the programs of a Kubernetes node, in the form of PATH. If they are
# missing, installs them first.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=.ci/dev/conda.bash
source "${QUORUM_ROOT}/.ci/dev/conda.bash"

version=1.34.3
kubernetes="$(conda_programs "${QUORUM_TOOLS}/kubernetes-${version}" \
  kubernetes-{server,node,client}="${version}" etcd=3.4.16 coredns=1.8.4)" || {
  code=$?
  echo "${kubernetes}"
  exit "${code}"
}

# These packages are unpacked and not installed. Debian's containerd would start as a service, and
# would remove the containerd of Docker. The release of Debian fixes their versions.
runtime="${QUORUM_TOOLS}/container-runtime"
if [[ ! -d "${runtime}" ]]; then
  if ! command -v apt-get >/dev/null; then
    echo "this system has no apt-get, which gets containerd and runc"
    exit "${CANNOT_RUN}"
  fi
  packages=(containerd runc containernetworking-plugins catatonit)
  echo "dev: unpacking ${packages[*]} into ${runtime}" >&2
  new="$(mktemp -d "${runtime}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  (cd "${new}" && apt_as_root apt-get download "${packages[@]}")
  for package in "${new}"/*.deb; do dpkg-deb --extract "${package}" "${new}/root"; done
  mv -T "${new}/root" "${runtime}"
fi
echo "${kubernetes}:${runtime}/usr/bin:${runtime}/usr/sbin:${runtime}/usr/lib/cni"
