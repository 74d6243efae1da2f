#!/bin/bash
# ./dev polyglot [--bin=DIR]: tests client programs in five languages with a cluster whose leaders
# are killed. Their libraries come from the package registry of each language. Also tests grpcurl
# and `buf curl`. The last line is "N passed, N failed".
#
# DIR has programs that are built already, in the folders of bazel-bin. Nothing is built then.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

bin=""
case "${1:-}" in
  "") ;;
  --bin=?*) bin="${1#*=}" ;;
  *)
    echo "usage: ./dev polyglot [--bin=DIR]" >&2
    exit 2
    ;;
esac

# shellcheck disable=SC2046 # One word a package.
ensure_packages "${BUILD_PACKAGES[@]}" "${TEST_PACKAGES[@]}" "${POLYGLOT_PACKAGES[@]}" \
  $(npm_packages) $(grpcurl_packages) $(polyglot_packages)
tools="$(.ci/dev/install_npm_tools.sh)"
grpcurl="$(.ci/dev/install_grpcurl.sh)"
use_current_go
if [[ -z "${bin}" ]]; then
  bin="${QUORUM_ROOT}/bazel-bin"
  bazel build --ui_event_filters=-info //service/server:quorumd //client/quorumctl >&2 ||
    die "the build failed (above)"
fi
# Otherwise Go asks git for the present commit, which fails if the clone belongs to another user.
export GOFLAGS="-buildvcs=false"
exec /usr/bin/python3 -B tests/integration/polyglot_test.py "${bin}/service/server/quorumd" \
  "${grpcurl}" "${tools}/node_modules/.bin/buf" "${bin}/client/quorumctl/quorumctl"
