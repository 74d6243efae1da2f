#!/bin/bash
# Changes the number of nodes of the plain manifests, without loss of a majority. With the chart,
# change its value `replicas` instead.
#
# usage: deploy/scale.sh NAMESPACE NODES
#
# The nodes above NODES are drained first. Then their pods stop, their volumes are deleted, and the
# cluster forgets them. If the script is interrupted, run it again. It waits for the drains for
# DRAIN_TIMEOUT (default: 30m).
set -euo pipefail

if (($# != 2)) || [[ ! "$2" =~ ^([3-9]|[1-9][0-9]+)$ ]]; then
  echo "usage: deploy/scale.sh NAMESPACE NODES; a cluster has at least 3 nodes" >&2
  exit 2
fi
wanted="$2"
kube=(kubectl -n "$1")
ctl=("${kube[@]}" exec quorum-1 -c quorumd -- quorumctl)

fail() {
  echo "$*" >&2
  exit 1
}

"${ctl[@]}" cluster resize "${wanted}" --wait --timeout="${DRAIN_TIMEOUT:-30m}" ||
  fail "No pod was stopped. Fix the cause above, and run this script again."
"${kube[@]}" scale statefulset/quorum --replicas="${wanted}"
leaving="$("${ctl[@]}" cluster describe |
  awk -v wanted="${wanted}" '$1 ~ /^[0-9]+$/ && $1 > wanted { print $1 }')"
for node in ${leaving}; do
  # Somebody may have cancelled the drain meanwhile. Only the controller's answer is recent, and
  # only it says "yes" or "no" in the column LIVE.
  grep -Eq "^ *${node} +(yes|no) +drained " <<<"$("${ctl[@]}" cluster describe)" ||
    fail "The controller does not show node ${node} as drained, so its volume stays." \
      "Run this script again."
  # This waits until the pod has ended, because Kubernetes keeps a claim while a pod uses it.
  "${kube[@]}" delete persistentvolumeclaim "data-quorum-${node}" --ignore-not-found
  "${ctl[@]}" node remove "${node}"
done
"${kube[@]}" rollout status statefulset/quorum
