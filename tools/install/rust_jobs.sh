#!/bin/bash
# Builds client/examples/rust with the crates of its Cargo.lock, and prints the program's path.
# With arguments, runs that command of cargo there instead. All products stay outside of the clone.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

# conda-forge lacks this version. cargo itself refuses an older compiler.
if ! command -v cargo >/dev/null; then
  echo "dev: this needs Rust 1.100 or newer, with clippy and rustfmt; install it first" >&2
  exit "${CANNOT_RUN}"
fi
export CARGO_TARGET_DIR="${QUORUM_TOOLS}/rust-target"
cd client/examples/rust
(($# == 0)) || exec cargo "$@"
cargo build --locked --quiet >&2
echo "${CARGO_TARGET_DIR}/debug/jobs"
