#!/bin/bash
# Prints a folder with a copy of client/examples/node, its packages and its generated stubs. If the
# folder is missing, makes it first.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/../dev/common.bash"

modules="$(tools/install/npm_tools.sh client/examples/node)/node_modules"
sources=(client/examples/node/*.{json,ts,yaml})
folder="${QUORUM_TOOLS}/node-jobs-$(cat "${sources[@]}" proto/*/*/*.proto | sha256sum | cut -c1-16)"
exec 9>"${QUORUM_TOOLS}/node-jobs.lock"
flock 9
if [[ ! -f "${folder}/complete" ]]; then
  rm -rf "${folder}"
  mkdir "${folder}"
  cp "${sources[@]}" "${folder}/"
  ln -s "${modules}" "${folder}/node_modules"
  (cd "${folder}" && node_modules/.bin/buf generate "${QUORUM_ROOT}/proto" >&2)
  touch "${folder}/complete"
fi
echo "${folder}"
