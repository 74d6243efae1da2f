#!/bin/bash
# ./dev install --prefix=DIR: builds quorumd and quorumctl, and installs them.
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

usage() {
  cat <<'TEXT'
usage: ./dev install --prefix=DIR

Builds quorumd and quorumctl, and installs them as DIR/bin/quorumd and DIR/bin/quorumctl. These are
links into DIR/lib/quorum, which has their libraries. They need neither the clone nor the toolchain.
TEXT
}

case "$#:${1:-}" in
  1:--prefix=?*) prefix="${1#*=}" ;;
  2:--prefix) prefix="$2" ;;
  1:-h | 1:--help) usage && exit 0 ;;
  *) prefix="" ;;
esac
[[ -n "${prefix}" ]] || { usage >&2 && exit 2; }
# The shell does not expand the tilde of --prefix=~/.local.
[[ "${prefix}/" != \~/* ]] || prefix="${HOME}${prefix:1}"
bin="$(cd "${caller}" && realpath -m -s -- "${prefix}/bin")"
# Find this out before a build of minutes.
if ! mkdir -p "${bin}" || [[ ! -w "${bin}" ]]; then
  die "cannot write into ${bin}; name a folder of your own, such as --prefix=~/.local"
fi

tools/dev/build.sh --config=release //service/server:quorumd //client/quorumctl
use python
tools/release/flavour.py bazel-bin/service/server/quorumd bazel-bin/client/quorumctl/quorumctl
tools/release/install.py bazel-bin/service/server/quorumd bazel-bin/client/quorumctl/quorumctl \
  "${bin%/*}/"
[[ ":${PATH}:" == *":${bin}:"* ]] || echo "${bin} is not in your PATH"
