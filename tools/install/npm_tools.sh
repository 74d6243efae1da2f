#!/bin/bash
# Prints the folder with buf, buildifier, the linters and tsc, in the versions of package-lock.json.
# If they are missing, installs them first. With an argument, it does so for that folder's packages.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

project="${1:-tools/install}"
tools="${QUORUM_TOOLS}/$(sha256sum "${project}/package-lock.json" | cut -c1-16)"
# Two stages of ./dev test may need the tools at once.
mkdir -p "${QUORUM_TOOLS}"
exec 9>"${tools}.lock"
flock 9
if [[ ! -f "${tools}/complete" ]]; then
  # Debian's Node.js is too old, so install_packages would not help.
  node_version="$(node --version 2>/dev/null)" || node_version=v0
  node_version="${node_version#v}"
  if ((${node_version%%.*} < 26)) || ! command -v npm >/dev/null; then
    echo "dev: this needs Node.js 26 or newer, with npm; install it first" >&2
    exit "${CANNOT_RUN}"
  fi
  echo "dev: installing npm tools into ${tools}" >&2
  rm -rf "${tools}"
  mkdir -p "${tools}"
  cp "${project}/package.json" "${project}/package-lock.json" "${tools}/"
  npm ci --prefix "${tools}" --ignore-scripts --no-audit --no-fund --loglevel=error >&2 ||
    die "npm could not install the tools"
  touch "${tools}/complete"
fi
echo "${tools}"
