#!/bin/bash
# Starts a Kubernetes of one machine, runs a command in its network, and removes it again.
#
# usage: run.sh DNS_CACHE_SECONDS [NAME=IMAGE_ARCHIVE...] -- COMMAND...
#
# The cluster has etcd, the control plane, a kubelet, containerd, CoreDNS and local volumes. It has
# no kube-proxy and enforces no NetworkPolicy. It needs root and cgroup v1, and the programs of
# Kubernetes and containerd in PATH. confine.bash keeps it away from the rest of the machine.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
# shellcheck source=tests/kube/cluster/common.bash
source "${here}/common.bash"
# shellcheck source=tests/kube/cluster/cgroups.bash
source "${here}/cgroups.bash"
# shellcheck source=tests/kube/cluster/files.bash
source "${here}/files.bash"
# shellcheck source=tests/kube/cluster/image.bash
source "${here}/image.bash"

dns_cache="$1"
shift
images=()
while [[ "$1" != -- ]]; do
  images+=("$1")
  shift
done
shift

# The end of `unshare` kills the first process of the namespaces. The kernel then ends all others,
# and removes their mounts and their network.
tear_down() {
  trap '' INT TERM HUP
  local job
  for job in $(jobs -p); do
    kill -KILL "${job}"
    wait "${job}" || true
  done 2>/dev/null
  remove_cgroups
  rm -rf --one-file-system "${state}"
}

start_namespaces() {
  (
    join_cgroups
    # The death signal ends the cluster also if this script is killed and runs no trap.
    exec setpriv --pdeathsig KILL setsid \
      unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --propagation private \
      env -i PATH="${PATH}" HOME="${state}/scratch" TMPDIR="${state}/scratch" \
      "${here}/init.sh" "${state}"
  ) </dev/null >"${state}/log/init" 2>&1 &
  await 30 containerd test -S "${state}/containerd.sock"
  init="$(<"${state}/init.pid")"
  # In the cluster's pid namespace, the command and all its children end with the cluster.
  in_network=(nsenter --target "${init}" --net --pid
    env -u http_proxy -u https_proxy -u HTTP_PROXY -u HTTPS_PROXY
    KUBECONFIG="${state}/kubeconfig" KUBECACHEDIR="${state}/cache" TMPDIR="${state}/scratch")
}

containerd_images() {
  nsenter --target "${init}" --net --mount --pid \
    ctr --address "${state}/containerd.sock" --namespace k8s.io images "$@"
}

# import_image NAME: imports the archive on standard input, and gives its image this name too.
import_image() {
  local own
  own="$(containerd_images import - | awk '$1 == "unpacking" && !seen++ { print $2 }')"
  [[ -n "${own}" ]] || die "the archive for $1 holds no image with a name"
  [[ "${own}" == "$1" ]] || containerd_images tag "${own}" "$1" >/dev/null
}

# The first process of each pod only waits. It comes from here, because the cluster reaches no
# registry.
import_pause_image() {
  install -D "$(command -v catatonit)" "${state}/scratch/pause/catatonit"
  pack_image localhost/pause:1 "${state}/scratch/pause" '["/catatonit", "-P"]' |
    import_image localhost/pause:1
}

state="$(mktemp -d -t quorum-kube.XXXXXX)"
trap tear_down EXIT
trap 'exit 130' INT TERM HUP
mkdir "${state}"/{log,scratch,var-lib,var-log}
write_keys
write_configuration "${dns_cache}"
make_cgroups
start_namespaces
import_pause_image
for image in "${images[@]}"; do import_image "${image%%=*}" <"${image#*=}"; done
await 300 apiserver "${in_network[@]}" kubectl get --raw /readyz
print_volumes | "${in_network[@]}" kubectl create -f - >/dev/null
await 300 "ready machine" "${in_network[@]}" kubectl wait --for=condition=Ready node/node
await 300 "service account" "${in_network[@]}" kubectl get serviceaccount default
echo "Kubernetes is up after ${SECONDS} s, with a DNS cache of ${dns_cache} s"

# Bash runs a trap at once only while it waits for a job in the background.
"${in_network[@]}" "$@" <&0 &
wait $!
