{{- /*
The Job also runs without grants, because the last one may just have left the values. Nodes take an
ACL change only when all of them dial each other with TLS.
*/ -}}
{{- $syncs := and (include "quorum.tlsSecret" .) (include "quorum.hasRoles" .) (has .Values.tls.mode (list "peers" "all")) -}}
{{- if and (or .Values.topics $syncs) (not .Values.recovery) (not .Values.backup.restorePod) -}}
{{- $name := printf "%s-topics" (include "quorum.name" .) -}}
{{- $files := dict -}}
{{- $commands := dict -}}
{{- $job := dict "root" . "name" "topics" "commands" $commands "volume" (dict "configMap" (dict "name" $name)) "path" "/etc/quorum" -}}
{{- with .Values.topics -}}
  {{- $topics := list -}}
  {{- range . -}}
    {{- $config := dict -}}
    {{- /* Helm reads numbers as floats, and would write 8.64e+07. */ -}}
    {{- range $key, $value := .config -}}
      {{- $_ := set $config $key (kindIs "float64" $value | ternary (int64 $value) $value | toString) -}}
    {{- end -}}
    {{- $topics = append $topics (set (omit . "config") "config" $config) -}}
  {{- end -}}
  {{- $_ := set $files "topics.json" (dict "topics" $topics | toPrettyJson) -}}
  {{- /* Otherwise a topic that is made while only pod 1 has joined would get one replica. */ -}}
  {{- $default := printf "--default-replicas=%d" (min 3 (int $.Values.replicas)) -}}
  {{- $_ = set $commands "topics" (list "quorumctl" "topic" "apply" "/etc/quorum/topics.json" $default "--timeout=10m") -}}
{{- end -}}
{{- if $syncs -}}
  {{- $record := printf "%s-granted" (include "quorum.name" .) -}}
  {{- $_ := set $files "grants.json" (dict "grants" (.Values.grants | default list) | toPrettyJson) -}}
  {{- /* A container of its own, so that a refused topic does not delay a revocation. */ -}}
  {{- $_ = set $commands "grants" (list "quorumctl" "access" "sync" "/etc/quorum/grants.json" (printf "--config-map=%s" $record) "--delete-jobs=$(OLD_JOBS)" (printf "--kube-api=%s" .Values.mark.apiServer) "--timeout=10m") -}}
  {{- $env := dict "name" "OLD_JOBS" "valueFrom" (dict "configMapKeyRef" (dict "name" $name "key" "old-jobs")) -}}
  {{- $job = merge (dict "account" $name "label" "quorum.io/values" "env" (list $env)) $job -}}
  {{- $rules := list (include "quorum.writeRule" $record) "- {apiGroups: [batch], resources: [jobs], verbs: [deletecollection]}" -}}
{{ include "quorum.toolAccount" (dict "root" . "name" $name "rules" (join "\n" $rules)) }}
---
{{ end -}}
{{- $_ := set $job "input" (toJson $files) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
data:
  {{- range $file, $content := $files }}
  {{ $file }}: | {{- $content | nindent 4 }}
  {{- end }}
  {{- if $syncs }}
  # `kubectl apply` keeps the Jobs of earlier values, so a return to those values would run none.
  old-jobs: app.kubernetes.io/name={{ include "quorum.name" . }}-tools,quorum.io/values,quorum.io/values!={{ include "quorum.jobHash" $job }}
  {{- end }}
---
# Applies the values `topics` and `grants`.
{{ include "quorum.job" $job }}
{{- end }}
