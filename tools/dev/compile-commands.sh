#!/bin/bash
# ./dev compile-commands: writes compile_commands.json, from which clangd and clang-tidy learn how
# each source is compiled. Compiles nothing. Run it again after a change of a BUILD file or a
# schema, or after you have added a source.
set -euo pipefail
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"

if (($# > 0)); then
  echo "usage: ./dev compile-commands" >&2
  exit 2
fi
use_bazel
use python

quiet=(--noshow_progress "--ui_event_filters=-info")
# Sources include the headers that are generated from the schemas, so these must exist.
generators='filter("(_protoc|:every_schema_header)$", kind(genrule, //...))'
schemas="$(bazel query "${quiet[@]}" "${generators}")"
# shellcheck disable=SC2086 # One word a target.
bazel build --config=alone "${quiet[@]}" ${schemas}
output_base="$(bazel info "${quiet[@]}" output_base)"
execution_root="$(bazel info "${quiet[@]}" execution_root)"
# The usual build joins sources into units, so only --config=alone has a command for each source.
bazel aquery --config=alone "${quiet[@]}" --output=jsonproto --include_artifacts=false \
  'mnemonic(CppCompile, //...)' |
  tools/dev/compile_commands.py "${execution_root}" "${output_base}" compile_commands.json
