#!/bin/bash
# Checks what bash completes after it has read the script of `quorumctl completion bash`.
# usage: completion_test.sh QUORUMCTL
set -uo pipefail

# The script calls the program that the user is typing, so that program must be in the PATH.
mkdir -p "${TEST_TMPDIR}/bin"
ln -sf "$(realpath "$1")" "${TEST_TMPDIR}/bin/quorumctl"
PATH="${TEST_TMPDIR}/bin:${PATH}"
# No cluster is running, so no topics can be suggested.
export QUORUM_BOOTSTRAP=127.0.0.1:1
failed=0

# expect WANTED LINE: checks the completions at the end of the line.
expect() {
  COMP_LINE="$2"
  COMP_POINT="${#COMP_LINE}"
  COMPREPLY=()
  _quorumctl
  if [[ "${COMPREPLY[*]}" != "$1" ]]; then
    echo "FAIL: after '$2': '${COMPREPLY[*]}', not '$1'"
    failed=1
  fi
}

# shellcheck disable=SC1090
source <(quorumctl completion bash)
expect "topic tail table token" "quorumctl t"
expect "--replicas= --replace --replace-id=" "quorumctl restore --rep"
expect "status" "quorumctl sta"
expect "create apply delete list describe alter trim" "quorumctl topic "
expect "create" "quorumctl  topic cr"
expect "--partitions=" "quorumctl topic create orders --pa"
expect "--print-epoch" "quorumctl tail orders:0 --print-e"
expect "--timeout=" "quorumctl topic list --ti"
expect "" "quorumctl topic create orders "
expect "" "quorumctl tail "
# After an option, its values are suggested, not verbs.
expect "table json json-text raw prometheus" "quorumctl -o "
expect "table json json-text raw prometheus" "quorumctl topic list --output "
expect "" "quorumctl --timeout "
# Bash replaces only the text after the "=".
expect "json json-text" "quorumctl topic list --output=j"
expect "table json json-text raw prometheus" "quorumctl topic list --output="
COMP_WORDBREAKS="${COMP_WORDBREAKS//=/}"
expect "--output=json --output=json-text" "quorumctl topic list --output=j"
complete -p quorumctl >/dev/null || failed=1

# The script for zsh is only parsed, and only if zsh is installed.
if command -v zsh >/dev/null; then
  quorumctl completion zsh | zsh -n || failed=1
fi
exit "${failed}"
