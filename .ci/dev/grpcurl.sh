#!/bin/bash
# ./dev grpcurl ARGUMENTS: runs grpcurl in the caller's folder. The first use builds it.
set -euo pipefail

grpcurl="$("$(dirname "${BASH_SOURCE[0]}")/install_grpcurl.sh")"
exec "${grpcurl}" "$@"
