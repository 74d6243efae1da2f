#!/bin/bash
# ./dev pack-go DIR: packs the Go module as a module proxy serves it, and prints its version.
set -euo pipefail
exec python3 -B "$(dirname "${BASH_SOURCE[0]}")/../release/pack_go.py" "$@"
