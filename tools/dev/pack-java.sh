#!/bin/bash
# ./dev pack-java DIR: writes the Java client and its sources into DIR, as a Maven repository, and
# prints its coordinates. The versions that DIR has already stay.
set -euo pipefail
if [[ $# -ne 1 || -z "$1" || "$1" == -* ]]; then
  echo "usage: ./dev pack-java DIR" >&2
  exit 2
fi
repository="$(realpath -m "$1")"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tools/dev/java.bash
source tools/dev/java.bash

mkdir -p "${repository}" || die "${repository} cannot be a directory"
use_java
output="$(mktemp -d)"
trap 'rm -rf "${output}"' EXIT
# Maven takes the repository as a URL, in which a path would need escapes.
ln -s "${repository}" "${output}/repository"
maven -Doutput="${output}" -Dmaven.test.skip -Dmaven.install.skip deploy \
  -DaltDeploymentRepository="pack::file://${output}/repository" >&2 ||
  die "the Java client could not be built (above)"
echo "io.quorum:quorum-client:$(sed -n 's/^version=//p' "${output}/maven-archiver/pom.properties")"
