#!/bin/bash
# Renders the plain manifests from the chart, with its default values and no namespace. Needs helm.
# Only the Certificates of tls.certManager depend on the namespace, which --namespace can give.
#
# usage: deploy/render.sh [FOLDER [FLAG OF HELM...]]    (default: deploy/kubernetes)
set -euo pipefail

deploy="$(dirname "${BASH_SOURCE[0]}")"
folder="${1:-${deploy}/kubernetes}"
render=(helm template quorum "${deploy}/chart" "${@:2}")
files=({account,authority,certificates,disruption,issuer}.yaml
  {networkpolicy,services,statefulset,topics}.yaml)
all="$("${render[@]}" --no-hooks)"
sed -n 's|^# Source: .*/templates/||p' <<<"${all}" | sort -u | while read -r file; do
  if [[ " ${files[*]} " != *" ${file} "* ]]; then
    echo "warning: the plain manifests omit ${file}, which your values need; use helm template" >&2
  fi
done
for file in "${files[@]}"; do
  if [[ "${all}" != *"/templates/${file}"* ]]; then
    rm -f "${folder}/${file}"
    continue
  fi
  text="$("${render[@]}" --show-only "templates/${file}")"
  {
    echo "# deploy/render.sh has made this file from deploy/chart/templates/${file}."
    sed -e 1d -e '/^# Source: /d' -e '/^  namespace: /d' -e '/^$/d' <<<"${text}"
  } >"${folder}/${file}"
done
