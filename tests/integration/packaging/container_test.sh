#!/bin/bash
# container_test.sh IMAGE_ARCHIVE: builds the Dockerfile with Buildah. container_test.py then runs
# that image with Podman, and deploy/compose.yaml with the archive of ./dev release.
#
# The images and networks stay in a scratch folder. The base image is a fresh root of Debian 13
# under the name of Debian's own image, so that the test needs no registry. Each run installs the
# toolchain in the container again, but Bazel's disk cache stays for the next run.
set -euo pipefail
archive="$(realpath -- "${1:?usage: container_test.sh IMAGE_ARCHIVE}")"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../../../tools/dev/common.bash"
# shellcheck source=tools/dev/debian_root.bash
source "${QUORUM_ROOT}/tools/dev/debian_root.bash"

if ((EUID != 0)) || ! unshare --net --mount --pid --fork true 2>/dev/null; then
  echo "the containers need root's rights, and namespaces"
  exit "${CANNOT_RUN}"
fi
install_packages aardvark-dns buildah iproute2 iptables netavark podman runc
debian="${QUORUM_TOOLS}/debian-trixie/fresh"
# In a subshell, because the proxy that it exports may serve only apt.
(make_fresh_root trixie "${debian}")
use compose python

scratch="$(mktemp -d)"
trap 'rm -rf --one-file-system "${scratch}"' EXIT
# These would lead Podman to the user's own engine.
unset CONTAINER_CONNECTION CONTAINER_HOST
export CONTAINERS_CONF="${scratch}/containers.conf"
export CONTAINERS_STORAGE_CONF="${scratch}/storage.conf"
cat >"${CONTAINERS_STORAGE_CONF}" <<TEXT
[storage]
driver = "overlay"
graphroot = "${scratch}/images"
runroot = "${scratch}/run"
TEXT
# crun refuses hybrid cgroups, and Podman's default limits may be above the machine's.
cat >"${CONTAINERS_CONF}" <<TEXT
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
tmp_dir = "${scratch}/engine"
[network]
network_backend = "netavark"
network_config_dir = "${scratch}/networks"
TEXT

# The mounts of the storage and Bazel's server end with each command.
buildah() { unshare --mount-proc --pid --fork --kill-child buildah "$@"; }

make_base_image() {
  local base trusted=/usr/local/share/machine-ca.crt
  base="$(buildah from scratch)"
  buildah copy "${base}" "${debian}" /
  # The toolchain may come through a proxy whose CA only this machine trusts.
  buildah copy "${base}" "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "${trusted}"
  # A mount point in the home folder would exist before its user, and so belong to root.
  buildah run --isolation=chroot "${base}" /usr/bin/install -d -o "${builder}" /cache
  buildah config "--env=SSL_CERT_FILE=${trusted}" "--env=PIP_CERT=${trusted}" \
    --env=XDG_CACHE_HOME=/cache \
    --env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${base}"
  buildah commit --quiet --rm "${base}" docker.io/library/debian:13-slim
}

# The id of the user that compiles in the Dockerfile.
builder=1000
disk_cache="${debian%/*}/container-bazel"
install -d -o "${builder}" "${disk_cache}"
make_base_image >/dev/null

commit="$(tools/dev/workspace_status.sh | sed -n 's/^STABLE_QUORUM_COMMIT //p')"
flags=(--isolation=chroot --pull-never "--volume=${disk_cache}:/cache/quorum-bazel")
[[ -d .git && -z "${QUORUM_COMMIT:-}" ]] || flags+=("--build-arg=QUORUM_COMMIT=${commit}")
buildah build "${flags[@]}" --tag=quorum-local . >"${scratch}/build.log" 2>&1 || {
  tail -n 40 "${scratch}/build.log" >&2
  die "the Dockerfile could not be built (above)"
}
tests/integration/run.sh packaging/container_test.py "${archive}" "${commit}"
