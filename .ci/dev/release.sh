#!/bin/bash
# ./dev release: builds the programs in a root of Debian, and packs them for other machines.
set -euo pipefail
caller="${PWD}"
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=.ci/dev/debian_root.bash
source "${QUORUM_ROOT}/.ci/dev/debian_root.bash"

usage() {
  cat <<'TEXT'
usage: ./dev release [--suite=NAME] [--from=DIR] [--out=DIR] [--check]

Makes a tarball, an image, a .deb, the chart, the list of libraries and checksums. The build runs in
a root of Debian below ~/.cache/quorum-tools, so it needs root's rights and a mirror of Debian.

  --suite=NAME  the release of Debian whose libraries are shipped; trixie is Debian 13 (default),
                and testing gives the newest gRPC that Debian has
  --from=DIR    build nothing, and pack quorumd and quorumctl of DIR with this machine's libraries
  --out=DIR     the folder for the files (default: dist)
  --check       then install the files and a clone of HEAD, and test three nodes of each
TEXT
}

suite=trixie from="" out="${QUORUM_ROOT}/dist" check=false
for argument in "$@"; do
  case "${argument}" in
    --suite=*) suite="${argument#*=}" ;;
    --from=?*) from="$(cd "${caller}" && realpath -m -- "${argument#*=}")" ;;
    --out=?*) out="$(cd "${caller}" && realpath -m -- "${argument#*=}")" ;;
    --check) check=true ;;
    -h | --help) usage && exit 0 ;;
    *) echo "dev: release does not take ${argument}" >&2 && usage >&2 && exit 2 ;;
  esac
done
if [[ ! "${suite}" =~ ^[a-z]+$ ]]; then
  echo "dev: --suite=${suite} is not the name of a release of Debian, such as trixie" >&2
  exit 2
fi
[[ "$(uname -m)" == x86_64 ]] || die "a release is for x86-64, and must be made on such a machine"

PACK_PACKAGES=(clang libc6-dev python3)
git=(git -c safe.directory="*")
roots="${QUORUM_TOOLS}/debian-${suite}"
scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT

prepare_roots() {
  if ((EUID != 0)); then
    echo "dev: release needs root's rights for its root of Debian; run it with sudo." \
      "./dev install needs none." >&2
    exit 2
  fi
  unshare --mount --pid --fork true ||
    die "release needs mount and process namespaces; a container needs --privileged for them"
  install_packages git
  [[ -e .git ]] || die "release needs a clone, because git names the files and the commit"
  export_apt_proxies
  # The roots have programs that set their user id, which other users should not reach.
  install -d -m 700 "${roots}"
  exec 9>"${roots}/lock"
  flock -n 9 || { echo "dev: waiting for another ./dev release" >&2 && flock 9; }
  make_fresh_root "${suite}" "${roots}/fresh"
}

build_and_pack() {
  local root="${roots}/build" commit
  commit="$(.ci/workspace_status.sh)"
  # apt cannot update a root with the gRPC of experimental.
  ! grep -qs experimental "${root}/etc/apt/sources.list" || remove_build_root "${root}"
  update_build_root "${roots}/fresh" "${root}" "${BUILD_PACKAGES[@]}" "${PACK_PACKAGES[@]}"
  if [[ "${suite}" == testing ]]; then
    add_newest_grpc "${root}"
    adapt_bazel_of_testing "${root}"
  fi
  use_build_cache "${root}"
  # The sources have the same path each time, so that Bazel builds only what has changed.
  rm -rf "${root}/quorum" "${root}/dist"
  mkdir "${root}/quorum"
  "${git[@]}" ls-files -z --cached --others --exclude-standard |
    tar -c --null --ignore-failed-read -T - | tar -x --no-same-owner -C "${root}/quorum"
  echo "dev: building commit ${commit#* } on Debian ${suite}" >&2
  in_root "${root}" "QUORUM_COMMIT=${commit#* }" "SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH}" sh -ec '
    /quorum/dev install --prefix=/dist >/dev/null
    /quorum/.ci/release/pack.py --from=/dist/bin --out=/dist/files'
  mv "${root}/dist/files"/* "${scratch}/"
}

# Replaces the files of an earlier release, and leaves all others alone.
publish() {
  local name
  if [[ -f "${out}/SHA256SUMS" ]]; then
    while read -r _ name; do
      [[ "${name}" != quorum-* ]] || rm -f "${out}/${name##*/}"
    done <"${out}/SHA256SUMS"
  fi
  install -m 644 "${scratch}"/* "${out}/"
  (cd "${scratch}" && stat -c '%s %n' -- *) | while read -r bytes name; do
    printf '%8s  %s\n' "$(numfmt --to=si --suffix=B "${bytes}")" "${out}/${name}"
  done
}

if [[ -z "${from}" ]] || "${check}"; then prepare_roots; fi
if ! mkdir -p "${out}" || [[ ! -w "${out}" ]]; then
  die "cannot write into ${out}; name another --out"
fi
: "${SOURCE_DATE_EPOCH:=$("${git[@]}" log -1 --format=%ct 2>/dev/null || echo 0)}"
export SOURCE_DATE_EPOCH
if [[ -n "${from}" ]]; then
  install_packages "${PACK_PACKAGES[@]}"
  .ci/release/pack.py "--from=${from}" "--out=${scratch}"
else
  build_and_pack
fi
publish
if "${check}"; then
  install_packages "${BUILD_PACKAGES[@]}" "${TEST_PACKAGES[@]}"
  /usr/bin/python3 -B tests/integration/artefacts_test.py "--dist=${out}" \
    "--debian=${roots}/fresh" 9>&-
  /usr/bin/python3 -B tests/integration/clone_test.py 9>&-
fi
