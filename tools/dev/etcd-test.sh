#!/bin/bash
# ./dev etcd-test: see tests/etcd/README.md. The last line is "N passed, N failed".
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

usage() {
  cat <<'TEXT'
usage: ./dev etcd-test [--bin=DIR] [--kills=N] [--stale-reads] [CASE...]

Runs etcd's state machine on the Go Machine, under etcd's robustness checker and under Kubernetes.

  CASE           transactions, leases, planted or kubernetes; default: all
  --bin=DIR      use the programs in DIR, which has the folders of bazel-bin, instead of building
  --kills=N      kill a leader and an adapter N times in each history (default: 6)
  --stale-reads  plant a bug in the adapter, so that the run must fail
TEXT
}

bin="" flags=() cases=()
for word in "$@"; do
  case "${word}" in
    --bin=?*) bin="$(cd "${caller}" && realpath -m -- "${word#*=}")" ;;
    --kills=[1-9] | --kills=[1-9][0-9] | --stale-reads) flags+=("${word}") ;;
    transactions | leases | planted | kubernetes) cases+=("${word}") ;;
    -h | --help) usage && exit 0 ;;
    *)
      echo "dev: etcd-test does not take ${word}" >&2
      usage >&2
      exit 2
      ;;
  esac
done

use go
export GOFLAGS=-buildvcs=false
[[ "${cases[*]:-kubernetes}" != *kubernetes* ]] || use kubernetes
use_bazel
use python
if [[ -z "${bin}" ]]; then
  bin="${QUORUM_ROOT}/bazel-bin"
  bazel build --ui_event_filters=-info //service/server:quorumd //client/quorumctl >&2 ||
    die "the build failed (above)"
fi
for program in service/server/quorumd client/quorumctl/quorumctl; do
  [[ -x "${bin}/${program}" ]] || die "${bin} does not have ${program}"
done
scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT
go build -C tests/etcd -ldflags=-s -o "${scratch}/" ./...
PYTHONPATH=tests/integration/harness:tests/faults python3 -B -u tests/etcd/run.py \
  --bin="${bin}" --programs="${scratch}" "${flags[@]}" "${cases[@]}"
