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

# Users build their programs with the compilers and libraries of their distribution, so these come
# from Debian. The build of the server does not see them.
packages=(cmake g++ git pkg-config protobuf-compiler-grpc-java-plugin "${CLIENT_PACKAGES[@]}")
command -v javac >/dev/null || packages+=(default-jdk-headless)
command -v mvn >/dev/null || packages+=(maven)
install_packages "${packages[@]}"
tools="$(.ci/dev/install_npm_tools.sh)"
grpcurl="$(toolchain grpcurl)/bin/grpcurl"
use_bazel
use go python
if [[ -z "${bin}" ]]; then
  bin="${QUORUM_ROOT}/bazel-bin"
  bazel build --ui_event_filters=-info //service/server:quorumd //client/quorumctl >&2 ||
    die "the build failed (above)"
fi
# Otherwise Go asks git for the present commit, which fails if the clone belongs to another user.
export GOFLAGS="-buildvcs=false"
exec python3 -B tests/integration/polyglot_test.py "${bin}/service/server/quorumd" \
  "${grpcurl}" "${tools}/node_modules/.bin/buf" "${bin}/client/quorumctl/quorumctl"
