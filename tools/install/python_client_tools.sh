#!/bin/bash
# Prints a Python that has the packages of client/python/requirements.txt. If it is missing,
# installs it first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

use python
requirements=client/python/requirements.txt
key="$({ command -v python3 && cat "${requirements}"; } | sha256sum | cut -c1-16)"
tools="${QUORUM_TOOLS}/python-client-${key}"
if [[ ! -d "${tools}" ]]; then
  echo "dev: installing the packages of the Python client into ${tools}" >&2
  mkdir -p "${QUORUM_TOOLS}"
  new="$(mktemp -d "${tools}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  python3 -m venv "${new}/venv" >&2
  "${new}/venv/bin/python" -m pip install --quiet --disable-pip-version-check --no-deps \
    --only-binary=:all: --requirement="${requirements}" >&2 ||
    die "pip could not install ${requirements}"
  # Move the complete folder in one step, so that no other process sees a part of it.
  mv -T "${new}/venv" "${tools}" || [[ -d "${tools}" ]]
fi
echo "${tools}/bin/python"
