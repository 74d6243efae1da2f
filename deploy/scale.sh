#!/bin/bash
# Changes the number of nodes of the StatefulSet in this folder, without loss of a majority.
#
# usage: deploy/scale.sh NAMESPACE NODES
#
# The nodes above NODES are drained first. Then their pods stop, their volumes are deleted, and the
# cluster forgets them. If the script is interrupted, run it again. It waits for each drain for
# DRAIN_TIMEOUT (default: 30m).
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

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# Somebody may have cancelled the drain, and the node may have replicas again. LIVE is "yes" or "no"
# only in an answer of the controller; the answer of another node may be old.
check_drained() {
  local now
  now="$(ctl cluster describe)"
  grep -Eq "^ *$1 +(yes|no) +drained " <<<"${now}" ||
    fail "The controller does not show node $1 as drained, so its volume stays." \
      "Run this script again."
}

nodes="$(ctl cluster describe)"
mapfile -t leaving < <(awk -v wanted="${wanted}" '$1 ~ /^[0-9]+$/ && $1 > wanted { print $1 }' \
  <<<"${nodes}")
# All nodes are marked before the first wait, so that no replica moves to a node that leaves too.
begun=()
for node in "${leaving[@]}"; do
  if grep -Eq "^ *${node} +[^ ]+ +active " <<<"${nodes}"; then begun+=("${node}"); fi
  ctl node drain "${node}" && continue
  for marked in "${begun[@]}"; do ctl node drain "${marked}" --cancel; done
  fail "Node ${node} cannot be drained. No pod was stopped, and the new drains are cancelled."
done
for node in "${leaving[@]}"; do
  ctl node drain "${node}" --wait --timeout="${DRAIN_TIMEOUT:-30m}" ||
    fail "Node ${node} is not drained yet. No pod was stopped, and the drains go on." \
      "'quorumctl status' shows why replicas wait. A partition without a majority cannot move:" \
      "if pods have stopped already, raise 'replicas' until they run. Then run this script again."
done
for node in "${leaving[@]}"; do check_drained "${node}"; done
kube scale statefulset/quorum --replicas="${wanted}"
for node in "${leaving[@]}"; do
  check_drained "${node}"
  # This waits until the pod has ended, because Kubernetes keeps a claim while a pod uses it.
  kube delete persistentvolumeclaim "data-quorum-${node}" --ignore-not-found
  ctl node remove "${node}"
done
kube rollout status statefulset/quorum
