#!/bin/bash
# ./dev fuzz [TARGET...] [--seconds=N | --runs=N]: runs libFuzzer on the targets of tests/fuzz.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

folder="${XDG_CACHE_HOME:-${HOME}/.cache}/quorum-fuzz"
known=()
for source in tests/fuzz/*_target.cc; do known+=("$(basename "${source}" _target.cc)"); done

usage() {
  cat <<TEXT
usage: ./dev fuzz [TARGET...] [--seconds=N | --runs=N]

Fuzzes the parsers under the address and undefined-behaviour sanitizers, one target after the other.

  TARGET        any of: ${known[*]} (default: all)
  --seconds=N   for each target (default: 60)
  --runs=N      instead, N inputs for each target, however long they take

Logs and inputs stay in ${folder}, and the next run goes on from them.
TEXT
}

limit=-max_total_time=60
targets=()
for argument in "$@"; do
  if [[ "${argument}" == -h || "${argument}" == --help ]]; then
    usage
    exit 0
  elif [[ "${argument}" =~ ^--seconds=([1-9][0-9]{0,7})$ ]]; then
    limit="-max_total_time=${BASH_REMATCH[1]}"
  elif [[ "${argument}" =~ ^--runs=([1-9][0-9]{0,8})$ ]]; then
    limit="-runs=${BASH_REMATCH[1]}"
  elif [[ "${argument}" =~ ^[a-z]+$ && " ${known[*]} " == *" ${argument} "* ]]; then
    targets+=("${argument}")
  else
    echo "dev: '${argument}' is neither a target nor --seconds or --runs with a number above 0" >&2
    usage >&2
    exit 2
  fi
done
((${#targets[@]})) || targets=("${known[@]}")

use_bazel
# For llvm-symbolizer, which turns the addresses of a stack into source lines.
use lint
labels=()
for target in "${targets[@]}"; do labels+=("//tests/fuzz:${target}_fuzzer"); done
bazel build --config=fuzz --ui_event_filters=-info "${labels[@]}" >&2
programs="$(bazel info --config=fuzz --ui_event_filters=-info bazel-bin)/tests/fuzz"

# fuzz TARGET: prints one row of the table. Fails if the fuzzer has found something.
fuzz() {
  local here="${folder}/$1" program="${programs}/$1_fuzzer" TIMEFORMAT=%0U code=0
  mkdir -p "${here}/corpus"
  { time QUORUM_FUZZ_SEEDS="${here}/corpus" UBSAN_OPTIONS=print_stacktrace=1 "${program}" \
    "${limit}" -max_len=8192 -timeout=25 -print_final_stats=1 \
    -artifact_prefix="${here}/" "${here}/corpus"; } >"${here}/log" 2>&1 || code=$?
  printf '%-10s %12s %12s %8s\n' "$1" \
    "$(sed -n 's/^stat::number_of_executed_units: *//p' "${here}/log")" \
    "$(tail -n 1 "${here}/log")" \
    "$(sed -n 's/^#[0-9].* cov: \([0-9]*\) .*/\1/p' "${here}/log" | tail -n 1)"
  ((code != 0)) || return 0
  grep -av -e $'^#[0-9]*\t' -e '^INFO: ' -e '^stat::' "${here}/log" | cut -c 1-200 |
    sed -n 1,30p >&2
  sed -n "s|.*Test unit written to |dev: to repeat it, run: ${program} |p" "${here}/log" >&2
  return 1
}

failed=0
printf '%-10s %12s %12s %8s\n' target executions "CPU seconds" edges
for target in "${targets[@]}"; do
  fuzz "${target}" && continue
  failed=$((failed + 1))
  echo "  FAIL  ${target}"
done
echo "$((${#targets[@]} - failed)) passed, ${failed} failed"
((failed == 0))
