#!/bin/bash
# Prints the folder with patroni, patronictl and their python3. If they are missing, installs them
# first. Then adds this clone's adapter, as client/examples/patroni/README.md does.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

use python
example=client/examples/patroni
# Clones may have different adapters, so they do not share the folder.
key="$({ pwd && command -v python3 && cat "${example}/requirements.txt"; } | sha256sum)"
key="${key:0:16}"
venv="${QUORUM_TOOLS}/patroni-${key}"
(
  flock 9
  # The scripts of a virtual environment name its path, so it is made in place.
  if [[ ! -e "${venv}/complete" ]]; then
    echo "dev: installing Patroni into ${venv}"
    python3 -m venv --clear "${venv}"
    "${venv}/bin/pip" install --quiet --disable-pip-version-check --no-deps \
      --requirement="${example}/requirements.txt" || die "pip could not install Patroni"
    touch "${venv}/complete"
  fi
  "${example}/install.sh" "${venv}/bin/python"
) 9>"${venv}.lock" >&2
echo "${venv}/bin"
