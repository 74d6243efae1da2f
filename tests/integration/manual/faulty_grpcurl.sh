#!/bin/bash
# Stands in for grpcurl in counter_test.py. It sends each call to the test's nodes instead of the
# ports 7101 to 7103, and notes the method in the file $CALLS.
#
# The words of $FAULTS apply to the first appends, one each. Both faults look like a timeout:
#   lose   drops the response
#   delay  holds the request back, and sends it just before the script's next append
# Instead, the one word fail-METHOD makes the first call of that method fail.
set -uo pipefail
read -ra nodes <<<"${NODES:?}"
read -ra faults <<<"${FAULTS:-}"
words=("${@:1:$#-2}")
address="${*: -2:1}" method="${*: -1}"
words+=("${nodes[${address##*:} - 7101]}" "${method}")
DEADLINE_EXCEEDED=68

fault=""
if [[ "${method}" == */Append ]]; then
  fault="${faults[$(grep -c /Append "${CALLS}")]:-}"
  if [[ -e "${CALLS}.delayed" ]]; then
    xargs -0 "${GRPCURL}" <"${CALLS}.delayed" >&2
    rm "${CALLS}.delayed"
  fi
elif [[ "${FAULTS:-}" == "fail-${method#*/}" ]] && ! grep -qx "${method}" "${CALLS}"; then
  fault=fail
fi
echo "${method}" >>"${CALLS}"
case "${fault}" in
  fail) ;;
  lose) "${GRPCURL}" "${words[@]}" >&2 ;;
  delay) printf '%s\0' "${words[@]}" >"${CALLS}.delayed" ;;
  *) exec "${GRPCURL}" "${words[@]}" ;;
esac
exit "${DEADLINE_EXCEEDED}"
