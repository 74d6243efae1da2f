#!/bin/bash
# Prints the folder with helm in a fixed version. If it is missing, installs it first.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=.ci/dev/conda.bash
source "${QUORUM_ROOT}/.ci/dev/conda.bash"

version=4.2.0
conda_programs "${QUORUM_TOOLS}/helm-${version}" "kubernetes-helm=${version}"
