#!/bin/bash
# Three jobs that call Quorum through grpcurl and jq. docs/stubs.md explains their rules.
# For a worker, use `quorumctl consume`.
set -euo pipefail

fail() {
  echo "$1" >&2
  exit 1
}

# --- The loop over the nodes ---

# attempt METHOD REQUEST [FLAG...]: calls the first node.
attempt() {
  grpcurl -plaintext -connect-timeout 3 "${@:3}" -d "$2" "${nodes[0]}" "quorum.v1.$1" 2>"$errors"
}

# The rule for retries: pauses and moves to the next node, or ends with an error that is final.
# grpcurl has one exit code for a dead node and for a misspelt field, so its message decides.
leave() {
  local passing='[Cc]ode(:| =) (Canceled|DeadlineExceeded|Internal|Unavailable|Unknown)' delay
  [[ ! -s $errors ]] || grep -qE "$passing|Failed to dial|RetryInfo" "$errors" ||
    fail "$(<"$errors")"
  nodes=("${nodes[@]:1}" "${nodes[0]}")
  delay=$(sed -n 's/.*"retryDelay": "\(.*\)s".*/\1/p' "$errors")
  sleep "${delay:-0.1}"
}

# call METHOD REQUEST: repeats a request until it is answered, or until the second `end`. Sets
# `answer`, and `sent` to the second in which the last attempt began.
call() {
  local left
  while sent=$SECONDS && left=$((${end:-sent + 3} - sent)) && ((left > 0)); do
    answer=$(attempt "$1" "$2" -max-time $((left < 3 ? left : 3))) && return
    leave
  done
  fail "the lock has expired"
}

# --- Append ---

# Appends each input line `KEY VALUE` exactly once, to the partition of its key.
append() {
  local topic=$1 partitions=$2 me count=0 key value
  call LogService/InitProducer '{}'
  me=$answer
  while read -r key value; do
    # The log recognizes a repeat by its stamp, so each append needs its own.
    call LogService/Append "$(jq --arg topic "$topic" --arg partitionCount "$partitions" \
      --arg key "$key" --arg value "$value" --arg producerEpoch "$count" '{
        $topic, $partitionCount, textRecords: [{$key, $value}],
        producer: {producerId, $producerEpoch, baseSequence: 0}}' <<<"$me")"
    count=$((count + 1))
    jq -r '"appended \(.partition) \(.baseOffset)"' <<<"$answer"
  done
}

# --- Lock ---

# Waits for the lock, and renews it between the steps of `work`. Ends before another holder can
# begin, so a step must take less than half of the TTL.
lock() {
  local topic=$1 key=$2 ttl=$3 steps=$4 request held='' token renewed step
  request=$(jq -n --arg topic "$topic" --arg key "$key" --arg ttl "${ttl}s" \
    --arg nonce "$SRANDOM-$SRANDOM-$SRANDOM-$SRANDOM" '{$topic, $key, $ttl, $nonce}')
  until [[ $held ]]; do ask_for_lock; done
  token=$(jq -r '"\(.leaderEpoch) \(.offset)"' <<<"$held")
  echo "held $token"
  for ((step = 0; step < steps; step++)); do
    ((SECONDS < renewed + ttl / 3)) || ask_for_lock
    [[ $held ]] || fail "the lock is lost"
    work
  done
  call KeyService/Lock "$(jq '.release = true' <<<"$request")"
}

ask_for_lock() {
  call KeyService/Lock "$request"
  request=$(jq --argjson request "$request" '$request + {ticket}' <<<"$answer")
  held=$(jq '.held // empty' <<<"$answer")
  renewed=$sent
  # Bash counts whole seconds, so one is subtracted.
  [[ -z $held ]] || end=$((sent + $(jq '.validFor[:-1] | tonumber | floor' <<<"$held") - 1))
}

# Your code. Each step sets the key `KEY/STEP`, but only while this hold lasts. A repeat of this
# write is harmless, even a late one, because no other step has its key.
work() {
  call KeyService/Txn "$(jq --arg topic "$topic" --arg key "$key" --arg step "$step" \
    --arg token "$token" '{$topic, conditions: [{$key, ifValue: .value}],
      puts: [{key: "\($key)/\($step)", value: $token}]}' <<<"$held")"
  sleep 0.5
}

# --- Mirror ---

# Keeps the keys with a prefix in a map, and prints it after each change. The map lives in jq, so
# each stream starts without a token. Only keepalive ends a stream from a frozen node.
mirror() {
  local request
  request=$(jq -n --arg topic "$1" --arg prefix "$2" '{$topic, $prefix, binary: true}')
  while :; do
    attempt KeyService/Watch "$request" -keepalive-time 10 | jq -nr --unbuffered '
      foreach inputs as $message ({};
        if $message.reset then {rows: {}} else . end | .synced = (.synced or $message.synced) |
        reduce $message.entries[]? as $entry (.; .rows[$entry.binaryKey] = $entry);
        select(.synced and ($message.synced or $message.entries)) |
        [.rows[] | select(.deleted | not) | [.binaryKey, .binaryValue | @base64d]] |
        ["map"] + (sort | map(join("="))) | join(" "))' &
    wait $! || true
    leave
  done
}

case "${1:-} $#" in
  "append 4" | "lock 6" | "mirror 4") ;;
  *) fail "usage: jobs.sh append NODES TOPIC PARTITIONS
       jobs.sh lock NODES TOPIC KEY TTL_SECONDS STEPS
       jobs.sh mirror NODES TOPIC PREFIX" ;;
esac
IFS=, read -ra nodes <<<"$2"
end=''
errors=$(mktemp)
# The mirror's grpcurl ends at its first message after its jq.
trap 'rm -f "$errors"; kill "${!:-}" 2>/dev/null || true' EXIT
"$1" "${@:3}"
