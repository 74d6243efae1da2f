{{- $name := include "quorum.name" . -}}
{{- /* An upgrade with --reuse-values from a chart without these values has none. */ -}}
{{- $wanted := .Values.monitoring | default dict -}}
{{- $labels := merge (include "quorum.labels" . | fromYaml) ($wanted.labels | default dict) -}}
{{- /* The Prometheus operator names the job of a PodMonitor so. */ -}}
{{- $job := printf "%s/%s" .Release.Namespace $name -}}
{{- if $wanted.podMonitor }}
{{- if and (include "quorum.defaultPolicy" .) (not .Values.networkPolicy.monitoring) }}
  {{- fail "networkPolicy.monitoring: the NetworkPolicy would keep Prometheus from the pods; name its namespace or its pods here" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "quorum.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: 15s
      relabelings:
        # The address of a pod changes at each restart, which would start new time series.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- if $wanted.rules }}
{{- if not $wanted.podMonitor }}
  {{- fail "monitoring.rules: the alerts watch the job of the PodMonitor; set monitoring.podMonitor too" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  {{- $backup := printf `namespace=%q, cronjob="%s-backup"` .Release.Namespace $name }}
  {{- .Files.Get "monitoring/rules.yaml" | replace `job=~".*quorum.*"` (printf "job=%q" $job) | replace `cronjob=~".*quorum.*-backup"` $backup | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if $wanted.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  {{- include "quorum.namespace" . }}
  labels: {{- merge (dict) $labels (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data:
  quorum.json: |
    {{- .Files.Get "monitoring/dashboard.json" | trim | nindent 4 }}
{{- end }}
