#!/bin/bash
# ./dev up [--detach] [--secure] [--nodes=N] [--base-port=PORT]: builds Quorum, and starts a cluster
# on this machine. If the cluster exists, starts only the nodes that do not run. See cluster.bash.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/cluster.bash
source "${QUORUM_ROOT}/tools/dev/cluster.bash"

usage() {
  cat <<'TEXT'
usage: ./dev up [--detach] [--secure] [--nodes=N] [--base-port=PORT]

  --detach           return as soon as the cluster serves. Without this flag, the command shows
                     leader changes and node exits, and Ctrl-C stops the cluster
  --secure           with mTLS and ACLs. Node N has its peer port at PORT + N + 199. The
                     certificates are in .quorum/pki, and cn:admin is the administrator. ./dev ctl,
                     ./dev grpcurl and quorumctl's context dev-up call as cn:admin
  --nodes=N          1 to 9 nodes (default 3); the first three bootstrap, the others join
  --base-port=PORT   node N listens on PORT + N - 1, and has its HTTP pages on PORT + N + 99
                     (default 7101)

The nodes run with --noawait-voters, because users of this cluster kill them one by one. So
/readyz and /stoppable do not consider the other nodes. ./dev ctl status does.
TEXT
}

refuse() {
  echo "dev: $1" >&2
  usage >&2
  exit 2
}

detach=false
wanted_secure=false
wanted_nodes=""
wanted_port=""
for argument in "$@"; do
  case "${argument}" in
    --detach) detach=true ;;
    --secure) wanted_secure=true ;;
    --nodes=[1-9]) wanted_nodes="${argument#*=}" ;;
    --nodes=*) refuse "--nodes is 1 to 9" ;;
    --base-port=*)
      wanted_port="${argument#*=}"
      if [[ ! "${wanted_port}" =~ ^[1-9][0-9]{3,4}$ ]] ||
        ((wanted_port < 1024 || wanted_port > 65000)); then
        refuse "--base-port is 1024 to 65000"
      fi
      ;;
    --nodes | --base-port) refuse "${argument} needs a value: ${argument}=N" ;;
    -h | --help)
      usage
      exit 0
      ;;
    *) refuse "up does not take ${argument}" ;;
  esac
done

# Uses the existing cluster, with more nodes if the user wants them. If there is no cluster, plans a
# new one.
settle_cluster() {
  if load_cluster; then
    ! "${wanted_secure}" || "${secure}" ||
      die "the cluster in ${CLUSTER_SHOWN} has no TLS; run ./dev down --wipe first"
    [[ -z "${wanted_port}" || "${wanted_port}" == "${base_port}" ]] ||
      die "the cluster in ${CLUSTER_SHOWN} has base port ${base_port}; run ./dev down --wipe to" \
        "change it"
    [[ -z "${wanted_nodes}" ]] || ((wanted_nodes >= nodes)) ||
      die "the cluster in ${CLUSTER_SHOWN} has ${nodes} nodes; for fewer, run ./dev down --wipe" \
        "first"
    ((nodes >= VOTERS_MAX || ${wanted_nodes:-${nodes}} == nodes)) ||
      die "a cluster that began with ${nodes} voters cannot get more; run ./dev down --wipe first"
    nodes="${wanted_nodes:-${nodes}}"
  else
    base_port="${wanted_port:-${base_port}}"
    nodes="${wanted_nodes:-3}"
    secure="${wanted_secure}"
  fi
  local node
  for ((node = 1; node <= nodes; node++)); do
    [[ -n "${directory_ids[${node}]:-}" ]] ||
      directory_ids["${node}"]="$(cat /proc/sys/kernel/random/uuid)"
  done
}

# Starts the nodes that do not run, and waits until they are ready.
start_dead_nodes() {
  local node failed=0 began started=()
  began="$(date +%s%N)"
  for ((node = 1; node <= nodes; node++)); do
    if alive "${node}"; then
      echo "dev: node ${node} runs already (pid $(node_pid "${node}"))"
    elif start_node "${node}"; then
      started+=("${node}")
    else
      failed=1
    fi
  done
  for node in "${started[@]}"; do await_ready "${node}" || failed=1; done
  for node in "${started[@]}"; do
    ! alive "${node}" || printf 'dev: node %d serves on %s, log %s/node%d/log (pid %d)\n' \
      "${node}" "$(node_address "${node}")" "${CLUSTER_SHOWN}" "${node}" "$(node_pid "${node}")"
  done
  ((failed == 0)) || return 1
  local tenths=$((($(date +%s%N) - began) / 100000000))
  ((${#started[@]} == 0)) || echo "dev: serving after $((tenths / 10)).$((tenths % 10)) seconds"
}

# Shows leader changes, and nodes that end or come back, until no node runs.
watch_cluster() {
  local node logs=() running left
  local -A was=()
  for ((node = 1; node <= nodes; node++)); do
    logs+=("$(node_log "${node}")")
    ! alive "${node}" || was["${node}"]=1
  done
  echo "dev: leader changes follow; Ctrl-C stops the cluster"
  tail --pid=$$ -q -n 0 -F "${logs[@]}" 2>/dev/null |
    grep --line-buffered -E '^I.* Leader hw=[^ ]* leo=[^ ]*\] was |^FATAL ' &
  while true; do
    left=0
    for ((node = 1; node <= nodes; node++)); do
      running=0
      ! alive "${node}" || running=1
      left=$((left + running))
      if [[ "${was[${node}]:-0}" == 1 && "${running}" == 0 ]]; then
        echo "dev: node ${node} has ended; ./dev start ${node} brings it back"
      elif [[ "${was[${node}]:-0}" == 0 && "${running}" == 1 ]]; then
        echo "dev: node ${node} runs again"
      fi
      was["${node}"]="${running}"
    done
    ((left > 0)) || break
    sleep 0.3
  done
  echo "dev: no node is left"
}

stop_on_signal() {
  trap '' INT TERM HUP
  echo "dev: handing over and stopping; the data stay in ${CLUSTER_SHOWN}" >&2
  local all
  mapfile -t all < <(seq 1 "${nodes}")
  stop_nodes "${all[@]}"
  exit 0
}

settle_cluster
require_ports
build_programs
save_cluster
"${detach}" || trap stop_on_signal INT TERM HUP
start_dead_nodes || exit 1
if "${secure}"; then
  # ./dev ctl works without the context, so a home folder that cannot be written does no harm.
  said="$(context set "${CONTEXT}" --bootstrap="$(bootstrap_list)" --tls-dir="${PKI_DIR}/admin")" &&
    echo "dev: quorumctl's ${said}"
fi
echo "dev: ./dev ctl console prints the address of a page that shows the cluster in a browser"
if "${detach}"; then
  echo "dev: ./dev ctl topic create demo --keys"
  exit 0
fi
watch_cluster
