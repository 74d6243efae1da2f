#!/bin/bash
# ./dev generate [--flags]: regenerates the committed stubs of the Go and Python clients, the
# Go module's copy of service_config.json, and the manual's tables of errors and metrics. --flags
# also builds the programs, and copies their help into docs/reference.md.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

programs=()
if [[ "$*" == --flags ]]; then
  tools/dev/build.sh //service/server:quorumd //client/quorumctl
  programs=(bazel-bin/service/server/quorumd bazel-bin/client/quorumctl/quorumctl)
elif (($# > 0)); then
  echo "usage: ./dev generate [--flags]" >&2
  exit 2
fi

use go
tools="$(tools/install/npm_tools.sh)"
python="$(tools/install/python_client_tools.sh)"
"${tools}/node_modules/.bin/buf" generate
# Go embeds only files of its own module.
cp client/service_config.json client/go/
"${python}" -B client/python/generate.py
"${python}" -B tests/integration/manual/tables.py "${programs[@]}"
