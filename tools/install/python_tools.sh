#!/bin/bash
# Prints the folder with ruff and mypy, in the versions of requirements.txt. If they are missing,
# installs them first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

use python
# mypy is compiled for one version of Python.
key="$({ python3 --version && cat tools/install/requirements.txt; } | sha256sum | cut -c1-16)"
tools="${QUORUM_TOOLS}/python-${key}"
if [[ ! -d "${tools}" ]]; then
  echo "dev: installing ruff and mypy into ${tools}" >&2
  mkdir -p "${QUORUM_TOOLS}"
  new="$(mktemp -d "${tools}.XXXXXX")"
  trap 'rm -rf "${new}"' EXIT
  python3 -m pip install --quiet --disable-pip-version-check --root-user-action=ignore \
    --no-deps --only-binary=:all: --target="${new}/packages" \
    --requirement=tools/install/requirements.txt >&2 || die "pip could not install ruff and mypy"
  # Move the complete folder in one step, so that no other process sees a part of it.
  mv -T "${new}/packages" "${tools}" || [[ -d "${tools}" ]]
fi
echo "${tools}"
