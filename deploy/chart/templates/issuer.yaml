{{- define "quorum.issuerRules" -}}
# Kubernetes cannot limit a plain `create` to one name.
- {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ include "quorum.tlsSecret" . }}]}
- {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ include "quorum.name" . }}-ca]}
{{- end }}
{{- if include "quorum.generates" . -}}
{{- $name := include "quorum.name" . -}}
{{ include "quorum.toolAccount" (dict "root" . "name" (printf "%s-issuer" $name) "rules" (include "quorum.issuerRules" .)) }}
---
{{- /* Helm's genCA would render another key at each sync, and leave it in the release's history. */}}
{{- $command := include "quorum.issuingCommand" (list . "secret") | fromJsonArray }}
# Creates the Secret with the nodes' certificate, and the ConfigMap with its CA, if they are absent.
# They are in no manifest, so that no sync and no uninstall changes them.
{{ include "quorum.job" (dict "root" . "name" "issuer" "offline" true "account" (printf "%s-issuer" $name) "command" $command) }}
{{- end }}
