{{/* The name of the StatefulSet, and the first part of all other names. */}}
{{- define "quorum.name" -}}
{{- $release := .Release.Name -}}
{{- .Values.fullnameOverride | default (ternary $release (printf "%s-quorum" $release) (contains "quorum" $release)) -}}
{{- end }}

{{/*
The line for an object's metadata, because Kustomize adds no namespace to the output of a chart.
Helm also says "default" if it got no namespace, and `kubectl apply -n` would reject that one.
*/}}
{{- define "quorum.namespace" -}}
{{- if ne .Release.Namespace "default" }}
  namespace: {{ quote .Release.Namespace }}
{{- end }}
{{- end }}

{{/*
Selects the pods of the nodes. A selector can never change, and the first manifests had only this
label. So its value, and no second label, tells two clusters in one namespace apart.
*/}}
{{- define "quorum.selector" -}}
app.kubernetes.io/name: {{ include "quorum.name" . }}
{{- end }}

{{/* Selects all other pods. The Services and the disruption budget must not count them as nodes. */}}
{{- define "quorum.toolSelector" -}}
app.kubernetes.io/name: {{ include "quorum.name" . }}-tools
{{- end }}

{{- define "quorum.sharedLabels" -}}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/part-of: quorum
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "quorum.labels" -}}
{{ include "quorum.selector" . }}
{{ include "quorum.sharedLabels" . }}
{{- end }}

{{- define "quorum.toolLabels" -}}
{{ include "quorum.toolSelector" . }}
{{ include "quorum.sharedLabels" . }}
{{- end }}

{{/* Takes (list ROOT NODES PORT), and gives the addresses of these nodes for a flag of a pod. */}}
{{- define "quorum.addresses" -}}
{{- $name := include "quorum.name" (index . 0) -}}
{{- range $place, $node := index . 1 -}}
{{ if $place }},{{ end }}{{ $name }}-{{ $node }}.{{ $name }}-peers.$(NAMESPACE).svc:{{ index $ 2 }}
{{- end -}}
{{- end }}

{{- define "quorum.clusterId" -}}
{{ .Values.clusterId | default (include "quorum.name" .) }}
{{- end }}

{{/* The value is absent after --reuse-values from an older chart. */}}
{{- define "quorum.domain" -}}
{{ .Values.clusterDomain | default "cluster.local" }}
{{- end }}

{{/* Not empty unless the values say that the installer cannot create a Role. */}}
{{- define "quorum.hasRoles" -}}
{{ if or .Values.mark.enabled (include "quorum.generates" .) }}true{{ end }}
{{- end }}

{{- define "quorum.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "quorum.name" .)) }}
{{- end }}

{{/* Not empty if pod 1 may bootstrap a cluster and create the marker ConfigMap. */}}
{{- define "quorum.marks" -}}
{{ if and (eq .Values.founding "auto") .Values.mark.enabled }}true{{ end }}
{{- end }}
