#!/bin/bash
# ./dev bench [FLAGS]: measures Quorum beside etcd, NATS JetStream, Kafka, the programs of another
# commit and the limits of this machine. --help lists the flags. docs/benchmarks.md has the last
# saved result.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use_bazel
use go python
exec python3 -B tests/bench/driver/main.py "$@"
