#!/bin/bash
# Renders the plain manifests from the chart, with its default values and no namespace. Needs helm.
#
# usage: deploy/render.sh [FOLDER [FLAG OF HELM...]]    (default: deploy/kubernetes)
set -euo pipefail

deploy="$(dirname "${BASH_SOURCE[0]}")"
folder="${1:-${deploy}/kubernetes}"
render=(helm template quorum "${deploy}/chart" "${@:2}")
all="$("${render[@]}")"
for file in {account,authority,disruption,issuer,networkpolicy,services,statefulset,topics}.yaml; do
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
