#!/bin/bash
# ./dev test: runs stages of stages.txt on the present files.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

usage() {
  cat <<'TEXT'
usage: ./dev test [--fast | --gate | --all [--without-default] | STAGE...]

Runs the unit tests, fixed seeds of the simulator, the data of the releases, and a real cluster that
loses its leader. That needs only the toolchain: no root, no namespaces and no browser. A test that
has passed runs again when its inputs change, or with CI=true.

  --fast             only the unit tests and a few seeds
  --gate             what .ci/run runs: also lint, and the tests of acknowledged data, access and
                     the libraries
  --all              also more seeds, all tests with real processes, the manual's commands, the
                     packages, the clients in all languages, and Kubernetes
  --without-default  with --all: leave out what ./dev test has run
  STAGE              only these stages or tiers of tools/dev/stages.txt

A stage that lacks Debian packages, namespaces or root is skipped, with the reason.
TEXT
}

case "$*" in
  "") set -- test ;;
  --fast) export QUORUM_FAST=1 && set -- build unit pinned-seeds seeds member-seeds ;;
  --gate) set -- test gate ;;
  --all) set -- test gate full brief ;;
  "--all --without-default") set -- gate full brief ;;
  -h | --help) usage && exit 0 ;;
  -* | *" -"*) usage >&2 && exit 2 ;;
esac

use_bazel
use python
exec python3 -B tools/dev/stages.py "$@"
