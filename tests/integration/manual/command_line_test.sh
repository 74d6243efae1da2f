#!/bin/bash
# Runs grpcurl on a cluster of ./dev up, and every example of docs/api.md on a new one. Each command
# is a test case. first_hour_test.py runs the README and the pages that follow it.
#
# usage: command_line_test.sh GRPCURL RESULTS
#
# Writes "PASSED FAILED", the numbers of cases, to the file RESULTS.
set -uo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)"
cd "${root}" || exit 1
grpcurl="$1"
results="$2"
scratch="$(mktemp -d)"
export QUORUM_CLUSTER_DIR="${scratch}/cluster"
unset QUORUM_BOOTSTRAP
passed=0
failed=0
# The time limit of a command in seconds. Every timeout of the nodes is shorter.
LIMIT=30

finish() {
  ((failed == 0)) || for log in "${QUORUM_CLUSTER_DIR}"/node*/log; do
    echo "--- ${log##*/cluster/}:"
    tail -n 15 "${log}"
  done
  ./dev down --wipe >/dev/null 2>&1
  echo "${passed} ${failed}" >"${results}"
  rm -rf "${scratch}"
}
trap finish EXIT

# Count and print the result of a case.
ok() {
  passed=$((passed + 1))
  printf '  ok    %s\n' "$1"
}
bad() {
  failed=$((failed + 1))
  printf '  FAIL  %s\n%s\n' "$1" "$2"
}

# The coprocess keeps the ports reserved until this shell ends, which closes its input.
coproc PYTHONPATH=tests/integration/harness python3 -B -c 'import local_cluster, sys
print(local_cluster.free_base_port(), flush=True)
sys.stdin.read()'
if ! read -r base_port <&"${COPROC[0]}"; then
  bad "free ports" "none were found (above)"
  exit 1
fi

# Replaces the cluster with a new one, for the cases named $1.
new_cluster() {
  local output
  ./dev down --wipe >/dev/null 2>&1
  output="$(./dev up --detach --base-port="${base_port}" 2>&1)" && return
  bad "$1: a new cluster" "${output}"
  return 1
}

# --- grpcurl ---

# expect NAME EXIT_CODE PATTERNS... -- ARGUMENTS...: runs grpcurl with the arguments. Its output
# must match every pattern.
expect() {
  local name="$1" wanted="$2" patterns=() output code=0 pattern
  shift 2
  while [[ "$1" != -- ]]; do
    patterns+=("$1")
    shift
  done
  shift
  output="$("${grpcurl}" -max-time "${LIMIT}" -plaintext "$@" 2>&1)" || code=$?
  if ((code != wanted)); then
    bad "grpcurl: ${name}" "exit ${code}, not ${wanted}: ${output}"
    return
  fi
  for pattern in "${patterns[@]}"; do
    grep -qE -- "${pattern}" <<<"${output}" || {
      bad "grpcurl: ${name}" "no match for ${pattern} in: ${output}"
      return
    }
  done
  ok "grpcurl: ${name}"
}

# The exit code of grpcurl is 64 plus the gRPC code.
exit_of() {
  case "$1" in
    INVALID_ARGUMENT) echo 67 ;;
    NOT_FOUND) echo 69 ;;
  esac
}

run_grpcurl() {
  local node port name
  local record='{"topic":"orders","partition":0,"records":[{"key":"azE=","value":"djE="}]}'
  local read='{"topic":"orders","partition":0,"earliest":true,"untilHighWatermark":true}'
  local text='{"topic":"orders","partition":0,"textRecords":[{"key":"word","value":"test"}]}'
  local read_text="${read/earliest/asText\":true,\"earliest}"
  # A user who forgets that JSON has bytes as base64 would type this.
  local typed='{"topic":"orders","partition":0,"records":[{"value":"test"}]}'
  new_cluster grpcurl || return
  ./dev ctl topic create orders --replicas=3 >/dev/null
  for node in 0 1 2; do
    port=$((base_port + node))
    expect "append at node $((node + 1))" 0 '"baseOffset": "[0-9]+"' '"leaderEpoch": "[0-9]+"' \
      '"leaderId": [123]' -- -d "${record}" "127.0.0.1:${port}" quorum.v1.LogService/Append
    expect "tail at node $((node + 1))" 0 '"key": "azE="' '"value": "djE="' '"nextOffset"' \
      '"offsetDelta": 0' -- -d "${read}" "127.0.0.1:${port}" quorum.v1.LogService/Tail
    expect "append text at node $((node + 1))" 0 '"baseOffset": "[0-9]+"' -- \
      -d "${text}" "127.0.0.1:${port}" quorum.v1.LogService/Append
    expect "tail as text at node $((node + 1))" 0 '"key": "word"' '"value": "test"' -- \
      -d "${read_text}" "127.0.0.1:${port}" quorum.v1.LogService/Tail
  done
  port="${base_port}"
  expect "services by reflection" 0 '^quorum.v1.LogService$' '^quorum.v1.AdminService$' \
    '^quorum.v1.VoterService$' '^quorum.v1.ObserverService$' '^grpc.health.v1.Health$' \
    '^grpc.reflection.v1.ServerReflection$' '^grpc.reflection.v1alpha.ServerReflection$' -- \
    "127.0.0.1:${port}" list
  expect "a method by reflection" 0 'rpc Append \( .quorum.v1.AppendRequest \)' -- \
    "127.0.0.1:${port}" describe quorum.v1.LogService.Append
  for name in "" quorum.v1.LogService quorum.v1.AdminService; do
    expect "health of \"${name}\", by reflection" 0 '"status": "SERVING"' -- \
      -d "{\"service\":\"${name}\"}" "127.0.0.1:${port}" grpc.health.v1.Health/Check
  done
  expect "an unknown topic, with ErrorInfo decoded" "$(exit_of NOT_FOUND)" 'Code: NotFound' \
    '"domain": ?"quorum.v1"' '"reason": ?"UNKNOWN_TOPIC_OR_PARTITION"' '"outcome": ?"refused"' -- \
    -d "${record/orders/nowhere}" "127.0.0.1:${port}" quorum.v1.LogService/Append
  expect "text where bytes are expected" 0 '"warning": .*b5eb2d.*text_records' \
    '"baseOffset": "[0-9]+"' -- -d "${typed}" "127.0.0.1:${port}" quorum.v1.LogService/Append
  expect "the same bytes when they are meant" 0 '"baseOffset": "[0-9]+"' -- \
    -H 'quorum-bytes: base64' -d "${typed}" "127.0.0.1:${port}" quorum.v1.LogService/Append
  expect "an append without records, with BadRequest decoded" "$(exit_of INVALID_ARGUMENT)" \
    '"field": ?"records"' '"reason": ?"INVALID_REQUEST"' -- \
    -d '{"topic":"orders","partition":0}' "127.0.0.1:${port}" quorum.v1.LogService/Append
  expect "a change of voters that names none" "$(exit_of INVALID_ARGUMENT)" '"INVALID_REQUEST"' \
    -- -d '{}' "127.0.0.1:${port}" quorum.v1.AdminService/AddVoter
  expect "the quorum, zeros included" 0 '"partition": 0' '"leaderId": [123]' '"currentVoters"' \
    '"role": "REPLICA_ROLE_LEADER"' -- -d '{"topics":[{"topic":"orders","partitions":[0]}]}' \
    "127.0.0.1:${port}" quorum.v1.AdminService/DescribeQuorum
}

# --- docs/api.md ---

# Uses a new cluster, because the document shows topics and offsets of a new one.
run_api_examples() {
  local output="${scratch}/output" ok_count failed_count
  new_cluster docs/api.md || return
  python3 -B tests/integration/harness/api_examples.py "${grpcurl}" "${base_port}" docs/api.md \
    tests/integration/manual/api_calls.txt 2>&1 | tee "${output}"
  if [[ "$(tail -n 1 "${output}")" =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
    ok_count="${BASH_REMATCH[1]}" failed_count="${BASH_REMATCH[2]}"
    passed=$((passed + ok_count))
    failed=$((failed + failed_count))
  else
    bad "api.md: the examples" "they did not run to their end"
  fi
}

run_grpcurl
run_api_examples
((failed == 0))
