#!/bin/bash
# container_test.sh IMAGE_ARCHIVE: builds the Dockerfile with Buildah. container_test.py then runs
# that image with Podman, and deploy/compose.yaml with the archive of ./dev release.
#
# The images and networks stay in a scratch folder. The base image is a fresh root of Debian 13
# under the name of Debian's own image, so that the test needs no registry. Each run installs the
# toolchain in the container again. The objects come from this machine's disk cache of Bazel, whose
# keys contain the path of the toolchain, so the container gets the same path.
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
confined() { unshare --mount-proc --pid --fork --kill-child "$@"; }
buildah() { confined buildah "$@"; }

# with_disk_cache COMMAND...: runs the command with a copy of the disk cache in ${scratch}/cache.
# The copy is an overlay, so the container cannot change the original. The builder must own the
# files, because Bazel touches each one that it reads. With metacopy, chown copies no data.
with_disk_cache() {
  mkdir -p "${caches}"/quorum-bazel/{ac,cas,tmp} "${scratch}"/{cache,upper,work}
  # shellcheck disable=SC2016 # The inner shell expands them.
  confined bash -euc '
    mount -t overlay -o "metacopy=on,lowerdir=$1,upperdir=$2/upper,workdir=$2/work" none "$2/cache"
    chown -R "$3" "$2"/cache/{ac,cas}
    chown "$3" "$2"/cache{,/tmp}
    exec "${@:4}"' - "${caches}/quorum-bazel" "${scratch}" "${builder}" "$@"
}

make_base_image() {
  local base folder trusted=/usr/local/share/machine-ca.crt
  base="$(buildah from scratch)"
  buildah copy "${base}" "${debian}" /
  # The toolchain may come through a proxy whose CA only this machine trusts.
  buildah copy "${base}" "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "${trusted}"
  buildah run --isolation=chroot "${base}" /usr/bin/install -d -o "${builder}" "${caches}"
  # The path may lead through /root, which is private.
  folder="${caches}"
  while folder="${folder%/*}" && [[ -n "${folder}" ]]; do
    buildah run --isolation=chroot "${base}" /usr/bin/chmod o+rx "${folder}"
  done
  buildah config "--env=SSL_CERT_FILE=${trusted}" "--env=PIP_CERT=${trusted}" \
    "--env=XDG_CACHE_HOME=${caches}" \
    --env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${base}"
  buildah commit --quiet --rm "${base}" docker.io/library/debian:13-slim
}

# The id of the user that compiles in the Dockerfile.
builder=1000
caches="${QUORUM_TOOLS%/*}"
make_base_image >/dev/null

# No cached program names this commit, so the container must compile the stamp and link both.
commit="$(tools/dev/workspace_status.sh | sed -n 's/^STABLE_QUORUM_COMMIT //p')-container"
with_disk_cache buildah build --isolation=chroot --pull-never --tag=quorum-local \
  "--volume=${scratch}/cache:${caches}/quorum-bazel" "--build-arg=QUORUM_COMMIT=${commit}" . \
  >"${scratch}/build.log" 2>&1 || {
  tail -n 40 "${scratch}/build.log" >&2
  die "the Dockerfile could not be built (above)"
}
# Bazel's summary shows how many actions came from the cache.
sed -n '/^INFO: [0-9]* process/p' "${scratch}/build.log"
tests/integration/run.sh packaging/container_test.py "${archive}" "${commit}"
