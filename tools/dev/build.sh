#!/bin/bash
# ./dev build [TARGET...] [BAZEL FLAGS]: builds everything, or the named targets.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

use_bazel

flags=()
targets=()
for argument in "$@"; do
  case "${argument}" in
    -*) flags+=("${argument}") ;;
    *) targets+=("${argument}") ;;
  esac
done
((${#targets[@]})) || targets=(//...)
build_with_progress "${flags[@]}" -- "${targets[@]}"
