{{- /* The tools that change the CA, or copy it from the Secret to the clients' ConfigMaps. */ -}}
{{- $name := printf "%s-ca" (include "quorum.name" .) -}}
{{- $secret := include "quorum.tlsSecret" . -}}
{{- $generates := include "quorum.generates" . -}}
{{- $flags := list -}}
{{- range .Values.clientNamespaces }}{{ $flags = append $flags (printf "--namespace=%s" .) }}{{ end -}}
{{- if and .Values.tls.certManager (include "quorum.hasRoles" .) }}{{ $flags = append $flags "--namespace=$(NAMESPACE)" }}{{ end -}}
{{- $pod := dict "root" . "offline" true -}}
{{- $rules := printf `- {apiGroups: [""], resources: [secrets], verbs: [%%s], resourceNames: [%q]}` $secret -}}
{{- $rules = printf "%s\n%s" $rules (include "quorum.writeRule" $name) -}}
{{- if $generates }}
{{- $account := printf "%s-rotate" (include "quorum.name" .) }}
---
{{ include "quorum.toolAccount" (dict "root" . "name" $account "rules" (printf $rules "get, patch")) }}
{{- $pause := printf "--pause=%s" (.Values.tls.rotationPause | default "10m") }}
{{- $command := concat (include "quorum.issuingCommand" (list . "rotate") | fromJsonArray) $flags (list $pause) }}
---
# A template for `kubectl create job`, whose Job replaces the generated certificate and its CA. It
# never runs by itself, because clients outside Kubernetes need the new CA from a person.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $account }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.toolLabels" . | nindent 4 }}
spec:
  schedule: "@yearly"
  suspend: true
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels: {{- include "quorum.toolLabels" . | nindent 12 }}
        spec: {{- include "quorum.toolPod" (merge (dict "command" $command "account" $account) $pod) | nindent 10 }}
{{- end }}
{{- if and $secret $flags }}
---
{{ include "quorum.toolAccount" (dict "root" . "name" $name "rules" (printf $rules "get")) }}
{{- $command := concat (include "quorum.secretCommand" (list . "publish") | fromJsonArray) $flags (list "--every=10s" (printf "--kube-api=%s" .Values.mark.apiServer)) }}
---
# Not a Job, because the CA changes without an upgrade. The ConfigMaps are in no manifest, so that no
# sync and no uninstall takes the CA from a client.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.toolLabels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "quorum.toolSelector" . | nindent 6 }}
      quorum.io/tool: ca
  template:
    metadata:
      labels: {{- include "quorum.toolLabels" . | nindent 8 }}
        quorum.io/tool: ca
    spec: {{- include "quorum.toolPod" (merge (dict "command" $command "account" $name "daemon" true) $pod) | nindent 6 }}
{{- end }}
