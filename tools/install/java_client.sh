#!/bin/bash
# Prints the class path of the Java client and its dependencies. If the present sources are not
# built yet, builds them first. With --check, always builds them, with the linters and the unit
# tests. These need the variable QUORUMD.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"
# shellcheck source=tools/dev/java.bash
source tools/dev/java.bash

use_java
key="$(find client/java/pom.xml client/java/src/main proto/quorum/v1 -type f -print0 | sort -z |
  xargs -0 sha256sum | sha256sum | cut -c1-16)"
jars="${QUORUM_TOOLS}/java-client-${key}"
checks=(-Dmaven.test.skip)
[[ "${1:-}" != --check ]] || checks=(-Plint)
if [[ "${1:-}" == --check || ! -d "${jars}" ]]; then
  echo "dev: building the Java client into ${jars}" >&2
  mkdir -p "${QUORUM_TOOLS}"
  new="$(mktemp -d "${jars}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  maven -Doutput="${new}" "${checks[@]}" -Dmaven.source.skip -DincludeScope=runtime package \
    dependency:copy-dependencies >&2 || die "the Java client could not be built (above)"
  mv "${new}"/*.jar "${new}/dependency"
  # Move the complete folder in one step, so that no other process sees a part of it.
  mv -T "${new}/dependency" "${jars}" 2>/dev/null || [[ -d "${jars}" ]]
fi
echo "${jars}/*"
