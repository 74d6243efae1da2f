#!/bin/bash
# ./dev generate: regenerates the committed stubs of the Go and Python clients from the schemas.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

if (($# > 0)); then
  echo "usage: ./dev generate" >&2
  exit 2
fi

use go
tools="$(tools/install/npm_tools.sh)"
python="$(tools/install/python_client_tools.sh)"
"${tools}/node_modules/.bin/buf" generate
"${python}" -B client/python/generate.py
