#!/bin/bash
# Changes the number of nodes of the StatefulSet in this folder, without loss of a majority.
#
# usage: deploy/scale.sh NAMESPACE NODES
#
# The nodes above NODES are drained first. Then their pods stop, their volumes are deleted, and the
# cluster forgets them. If the script is interrupted, run it again.
set -euo pipefail

if (($# != 2)) || [[ ! "$2" =~ ^([3-9]|[1-9][0-9]+)$ ]]; then
  echo "usage: deploy/scale.sh NAMESPACE NODES; a cluster has at least 3 nodes" >&2
  exit 2
fi
namespace="$1" wanted="$2"

kube() {
  kubectl -n "${namespace}" "$@"
}

ctl() {
  kube exec quorum-1 -c quorumd -- quorumctl "$@"
}

nodes="$(ctl cluster describe)"
mapfile -t leaving < <(awk -v wanted="${wanted}" '$1 ~ /^[0-9]+$/ && $1 > wanted { print $1 }' \
  <<<"${nodes}")
# All nodes are marked before the first wait, so that no replica moves to a node that leaves too.
for node in "${leaving[@]}"; do ctl node drain "${node}"; done
for node in "${leaving[@]}"; do ctl node drain "${node}" --wait; done
kube scale statefulset/quorum --replicas="${wanted}"
for node in "${leaving[@]}"; do
  # This waits until the pod has ended, because Kubernetes keeps a claim while a pod uses it.
  kube delete persistentvolumeclaim "data-quorum-${node}" --ignore-not-found
  ctl node remove "${node}"
done
kube rollout status statefulset/quorum
