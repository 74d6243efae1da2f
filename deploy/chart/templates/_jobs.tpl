{{/*
A Job that is a plain part of the release. A hook would run only after `--wait` or Argo CD has seen
everything ready, so a pod or a claim that needs the Job would wait endlessly.

Kubernetes refuses to change a Job. So its name has a hash of its contents, and a change makes a new
one. Takes the dict of "quorum.toolPod", and in addition:
  name   the middle of the Job's name
  input  optional: a text whose change must run the Job again
  label  optional: a label that gets the hash as its value
*/}}
{{- define "quorum.job" -}}
{{- $labels := include "quorum.toolLabels" .root -}}
{{- $hash := include "quorum.jobHash" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "quorum.name" .root }}-{{ .name }}-{{ $hash }}
  {{- include "quorum.namespace" .root }}
  labels: {{- $labels | nindent 4 }}
    {{- with .label }}
    {{ . }}: {{ quote $hash }}
    {{- end }}
spec:
  # About a day of retries, because no upgrade with the same values runs a failed Job again.
  backoffLimit: 240
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec: {{- include "quorum.toolPod" . | nindent 6 }}
{{- end }}

{{- define "quorum.jobHash" -}}
{{ cat (include "quorum.toolLabels" .root) (include "quorum.toolPod" .) .input | sha256sum | trunc 8 }}
{{- end }}

{{/*
The service account of a tool, with a Role of the same name. Takes a dict:
  root   the context of the chart
  name   the name of all three objects
  rules  the rules of the Role, in YAML
*/}}
{{- define "quorum.toolAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  {{- include "quorum.namespace" .root }}
  labels: {{- include "quorum.toolLabels" .root | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}
  {{- include "quorum.namespace" .root }}
  labels: {{- include "quorum.toolLabels" .root | nindent 4 }}
rules: {{- .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}
  {{- include "quorum.namespace" .root }}
  labels: {{- include "quorum.toolLabels" .root | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .name }}}
{{- end }}

{{/* The rule for writing one ConfigMap. A server-side apply can create it under this rule too. */}}
{{- define "quorum.writeRule" -}}
- {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch], resourceNames: [{{ . }}]}
{{- end }}
