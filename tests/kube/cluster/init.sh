#!/bin/bash
# The first process of the cluster's namespaces, which run.sh makes: init.sh STATE_FOLDER
set -euo pipefail
here="$(dirname "${BASH_SOURCE[0]}")"
state="$1"
# shellcheck source=tests/kube/cluster/common.bash
source "${here}/common.bash"
# shellcheck source=tests/kube/cluster/confine.bash
source "${here}/confine.bash"

start() {
  "$@" >"log/$1" 2>&1 &
}

# The apiserver reads its signing key only at its start. So a test that has changed the key kills
# it, and it starts again.
serve_api() {
  while true; do
    kube-apiserver --etcd-servers=http://127.0.0.1:2379 --authorization-mode=RBAC \
      --advertise-address="${MACHINE_ADDRESS}" --service-cluster-ip-range=10.96.0.0/24 \
      --client-ca-file=ca.crt --tls-cert-file=server.crt --tls-private-key-file=server.key \
      --kubelet-client-certificate=admin.crt --kubelet-client-key=admin.key \
      --kubelet-preferred-address-types=InternalIP \
      --service-account-issuer=https://kubernetes.default.svc \
      --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key &
    echo $! >apiserver.pid
    wait $! || sleep 1
  done
}

(($$ == 1)) || die "only run.sh may start this script"
# /proc is still that of the machine, so it shows the id under which run.sh finds this process.
read -r pid _ </proc/self/stat
echo "${pid}" >"${state}/init.pid"
confine
cd "${state}"

start containerd --config containerd.toml
start etcd --data-dir etcd --listen-peer-urls http://127.0.0.1:2380 \
  --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
serve_api >log/kube-apiserver 2>&1 &
await 300 apiserver kubectl --kubeconfig=kubeconfig get --raw /readyz
start kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 \
  --root-ca-file=ca.crt --service-account-private-key-file=accounts.key
start kube-scheduler --kubeconfig=kubeconfig --leader-elect=false --secure-port=0
start coredns -conf Corefile
start kubelet --config=kubelet.yaml --kubeconfig=kubeconfig --node-ip="${MACHINE_ADDRESS}"
wait
