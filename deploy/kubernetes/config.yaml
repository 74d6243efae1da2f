# The settings and scripts that all pods of the cluster share.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
data:
  # Do not change this id: a node refuses to start on a volume that has another cluster id.
  cluster-id: quorum
  # Prints the HTTP page $2 of the node at $1, and fails unless its status is 200. The scripts use
  # bash for this, because the image has no HTTP client.
  get.sh: |
    set -eu
    exec 3<>"/dev/tcp/$1/7201"
    printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3
    read -r _ code _ <&3
    [[ "$code" == 200 ]]
    cat <&3
  # Makes the data directory on a blank volume, and changes nothing on a formatted one. Every blank
  # volume gets a new directory id and joins, with one exception: the founder founds the cluster if
  # its witnesses say that there is none. Silence proves nothing, because the other pods may be
  # down. So the founder waits for their answers.
  format.sh: |
    set -eu
    data=/var/lib/quorum/data
    founding=/etc/quorum-founding
    peers="quorum-peers.$NAMESPACE.svc"
    format=(quorumd format --data-dir="$data" --cluster-id="$CLUSTER_ID" --node-id="$NODE_ID")
    # Prints 1 if the node at $1 has met a cluster, 0 if it has not, and nothing if it is silent.
    has_met() {
      timeout 3 bash /etc/quorum/get.sh "$1" /metrics 2>/dev/null |
        sed -n 's/^quorum_has_met_cluster //p'
    }
    if [[ "$(cat "$founding/founder" 2>/dev/null)" != "$NODE_ID" ]] ||
      quorumd dump node --data-dir="$data" >/dev/null 2>&1; then
      exec "${format[@]}" --join
    fi
    for ((round = 0; ; ++round)); do
      answers="" silent=""
      for node in $(cat "$founding/witnesses"); do
        answer="$(has_met "quorum-$node.$peers")"
        answers+="$answer"
        [[ -n "$answer" ]] || silent+=" quorum-$node"
      done
      # After a scale-up, further pods may hold the cluster.
      for address in $(getent ahosts "$peers" | cut -d' ' -f1 | sort -u); do
        answers+="$(has_met "$address")"
      done
      if [[ "$answers" == *1* ]]; then
        echo "the cluster exists, so this blank volume joins it"
        exec "${format[@]}" --join
      fi
      [[ -n "$silent" ]] || break
      ((round % 30 > 0)) || echo "cannot tell yet whether the cluster exists; no answer from$silent"
      sleep 1
    done
    echo "no pod has met a cluster, so this node founds it"
    directory="$(cat /proc/sys/kernel/random/uuid)"
    exec "${format[@]}" --directory-id="$directory" \
      --initial-voters="$NODE_ID@quorum-$NODE_ID.$peers:7101:$directory"
  # Runs before a pod stops, and delays the stop while a partition would lose its majority by it.
  #
  # If somebody lowers `replicas`, Kubernetes stops several pods at the same moment, and each would
  # find that it alone may stop. So a pod above the first three lets the higher ones go first. If
  # one of them really stops, this pod moves its replicas to the others before it follows.
  before-stop.sh: |
    # Sets `own` to the state of this node. Sets `higher` to "none", "live" or "gone": the state of
    # the higher nodes that still have replicas. Changes nothing if the cluster does not answer.
    look() {
      local nodes node live state
      nodes="$(quorumctl cluster describe --timeout=3s 2>/dev/null)" || return
      higher=none
      while read -r node live state _; do
        [[ "$node" != "$NODE_ID" ]] || own="$state"
        [[ "$node" =~ ^[0-9]+$ && "$state" != drained ]] && ((node > NODE_ID)) || continue
        [[ "$live" != no ]] || higher=gone
        [[ "$higher" == gone ]] || higher=live
      done <<<"$nodes"
    }
    own=unknown higher=live
    # The highest pod may wait 30 s in the last loop of this script, and may need 10 s to end. The
    # controller notices that a few seconds later.
    while ((NODE_ID > 3 && SECONDS < 50)); do
      look
      [[ "$higher" == live && "$own" != drained ]] || break
      sleep 1
    done
    if [[ "$higher" == gone ]]; then
      while ((SECONDS < 500)) && progress="$(quorumctl node drain "$NODE_ID" --timeout=10s)"; do
        [[ "$progress" != *"is drained"* ]] || break
        sleep 1
      done
      # The pod may come back, and must get replicas again then. But a drain that somebody else has
      # begun must stay, because the volume may be deleted next.
      [[ "$own" != active ]] || quorumctl node drain "$NODE_ID" --cancel --timeout=10s
    fi
    for ((end = SECONDS + 30; SECONDS < end; )); do
      ! timeout 1 bash /etc/quorum/get.sh 127.0.0.1 /stoppable >/dev/null 2>&1 || break
      sleep 1
    done
