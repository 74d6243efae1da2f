#!/bin/bash
# Prints the folder with buf, buildifier, eslint and tsc, in the versions of .ci/package-lock.json.
# If they are missing, installs them first.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

tools="${QUORUM_TOOLS}/$(sha256sum .ci/package-lock.json | cut -c1-16)"
if [[ ! -f "${tools}/complete" ]]; then
  command -v npm >/dev/null || install_packages npm
  echo "dev: installing npm tools into ${tools}" >&2
  rm -rf "${tools}"
  mkdir -p "${tools}"
  cp .ci/package.json .ci/package-lock.json "${tools}/"
  npm ci --prefix "${tools}" --ignore-scripts --no-audit --no-fund --loglevel=error >&2 ||
    die "npm could not install the tools"
  touch "${tools}/complete"
fi
echo "${tools}"
