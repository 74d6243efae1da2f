#!/bin/bash
# ./dev release: builds the programs, and packs them for other machines.
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/debian_root.bash
source "${QUORUM_ROOT}/tools/dev/debian_root.bash"

usage() {
  cat <<'TEXT'
usage: ./dev release [--from=DIR] [--out=DIR] [--check[=packages]]

Makes a tarball, an image, a .deb, the chart, the list of libraries and checksums. The programs and
their libraries come from the locked toolchain, so this needs no root.

  --from=DIR    build nothing, and pack quorumd and quorumctl of DIR, which this tree has built
                with --config=release
  --out=DIR     the folder for the files (default: dist)
  --check       then install the files and a clone of HEAD, and test three nodes of each. Also build
                the Bazel workspace of a user, and run ./dev kube with the image. This needs root
                and apt, for a fresh root of Debian 13. --check=packages only installs the files
  --suite=NAME  has no effect
TEXT
}

from="" out="${QUORUM_ROOT}/dist" check=false rest=true
for argument in "$@"; do
  case "${argument}" in
    --suite=*) echo "dev: --suite has no effect; the libraries come from the toolchain" >&2 ;;
    --from=?*) from="$(cd "${caller}" && realpath -m -- "${argument#*=}")" ;;
    --out=?*) out="$(cd "${caller}" && realpath -m -- "${argument#*=}")" ;;
    --check) check=true ;;
    --check=packages) check=true rest=false ;;
    -h | --help) usage && exit 0 ;;
    *) echo "dev: release does not take ${argument}" >&2 && usage >&2 && exit 2 ;;
  esac
done

debian="${QUORUM_TOOLS}/debian-trixie/fresh"
scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT

# Finds out before a build of minutes whether the check can run.
prepare_check() {
  if ((EUID != 0)); then
    echo "dev: release --check needs root's rights for its root of Debian; run it with sudo" >&2
    exit 2
  fi
  unshare --mount --pid --fork true ||
    die "release --check needs namespaces; a container needs --privileged for them"
  install_packages iproute2 "${WORKSPACE_PACKAGES[@]}"
  make_fresh_root trixie "${debian}"
}

# Replaces the files of an earlier release, and leaves all others alone.
publish() {
  local name
  if [[ -f "${out}/SHA256SUMS" ]]; then
    while read -r _ name; do
      [[ "${name}" != quorum[-_]* ]] || rm -f "${out}/${name##*/}"
    done <"${out}/SHA256SUMS"
  fi
  install -m 644 "${scratch}"/* "${out}/"
  (cd "${scratch}" && stat -c '%s %n' -- *) | while read -r bytes name; do
    printf '%8s  %s\n' "$(numfmt --to=si --suffix=B "${bytes}")" "${out}/${name}"
  done
}

! "${check}" || prepare_check
if ! mkdir -p "${out}" || [[ ! -w "${out}" ]]; then
  die "cannot write into ${out}; name another --out"
fi
: "${SOURCE_DATE_EPOCH:=$(git -c safe.directory="*" log -1 --format=%ct 2>/dev/null || echo 0)}"
export SOURCE_DATE_EPOCH
use python
if [[ -z "${from}" ]]; then
  tools/dev/build.sh --config=release //service/server:quorumd //client/quorumctl
  from="${scratch}/.programs"
  mkdir "${from}"
  cp bazel-bin/service/server/quorumd bazel-bin/client/quorumctl/quorumctl "${from}/"
fi
# The tests of the packages pack the programs that CI has built anyway.
[[ -n "${QUORUM_PACK_DEVELOPMENT_BUILD:-}" ]] ||
  tools/release/flavour.py "${from}/quorumd" "${from}/quorumctl"
tools/release/pack.py "--from=${from}" "--out=${scratch}"
publish
if "${check}"; then
  tests/integration/run.sh packaging/artefacts_test.py "--dist=${out}" "--debian=${debian}" \
    "--quorumd=${from}/quorumd" "--quorumctl=${from}/quorumctl"
  "${rest}" || exit 0
  tests/integration/run.sh packaging/clone_test.py
  tests/integration/run.sh clients/bazel_workspace_test.py "${from}/quorumd"
  image=("${scratch}"/quorum-*-image.tar)
  tools/dev/kube.sh --dns-cache=30 "--image=${image[0]}"
fi
