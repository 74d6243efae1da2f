#!/bin/bash
# ./dev toolchain [--update] [NAME...]: installs the locked toolchain, or updates its lock files.
set -euo pipefail
export PATH="${QUORUM_SYSTEM_PATH:-${PATH}}"
if ! python3 -c 'import sys; sys.exit(sys.version_info < (3, 8))' 2>/dev/null; then
  echo "dev: installing the toolchain needs python3: version 3.10 or newer with pip, or 3.8 or" \
    "newer and micromamba" >&2
  exit 2
fi
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/../install/toolchain.py" "$@"
