#!/bin/bash
# pack_libraries.sh DIR: adds the Python wheel and the Java package to the files that ./dev release
# has written into DIR, and to their checksums. The Go module needs no file, only a tag.
set -euo pipefail
if (($# != 1)) || [[ -z "$1" || "$1" == -* ]]; then
  echo "usage: tools/release/pack_libraries.sh DIR" >&2
  exit 2
fi
dist="$(realpath -m -- "$1")"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

(cd "${dist}" && sha256sum --check --quiet SHA256SUMS) ||
  die "${dist} has no intact release; run ./dev release"
version="$(sed -n 's/.*  quorum-\(.*\)-image\.tar$/\1/p' "${dist}/SHA256SUMS")"
scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT

files=()
add() {
  [[ -f "$1" ]] ||
    die "the libraries have made no ${1##*/}; give them the release's version, ${version}"
  files+=("$1")
}

python="$(tools/install/python_client_tools.sh)"
# Without isolation, the build uses the locked versions of its tools.
"${python}" -B -m build --wheel --no-isolation "--outdir=${scratch}" client/python >&2
add "${scratch}/quorum_client-${version}-py3-none-any.whl"
tools/dev/pack-java.sh "${scratch}/maven" >/dev/null
for ending in .jar .pom -sources.jar; do
  add "${scratch}/maven/io/quorum/quorum-client/${version}/quorum-client-${version}${ending}"
done

install -m 644 "${files[@]}" "${dist}/"
cd "${dist}"
{ grep -v '  quorum[-_]client-' SHA256SUMS && sha256sum -- "${files[@]##*/}"; } >"${scratch}/sums"
LC_ALL=C sort --key=2 "${scratch}/sums" >SHA256SUMS
for file in "${files[@]}"; do echo "${dist}/${file##*/}"; done
