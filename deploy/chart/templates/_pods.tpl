{{/* The fields that all pods share. */}}
{{- define "quorum.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
# Keeps the program from being PID 1. Linux drops a SIGTERM that reaches PID 1 before it handles
# signals, so a pod deleted while it starts would stay for the whole grace period.
shareProcessNamespace: true
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- $selector := dict }}
{{- range $label, $value := .Values.nodeSelector }}
{{- if kindIs "string" $value }}{{ $_ := set $selector $label $value }}{{ end }}
{{- end }}
{{- with $selector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $field := list "imagePullSecrets" "tolerations" }}
{{- with index $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "quorum.nodeAffinity" -}}
# The image is for x86-64. This is no requirement, because an Arm machine may emulate it.
nodeAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      preference:
        matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [amd64]}]
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "quorum.container" -}}
{{- with .Values.image -}}
image: {{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* The profiles set no CPU limit, because a throttled leader delays all its partitions. */}}
{{- define "quorum.resources" -}}
{{- if .Values.resources -}}
{{ toYaml .Values.resources }}
{{- else if eq .Values.profile "small" -}}
requests: {cpu: 100m, memory: 256Mi}
limits: {memory: 512Mi}
{{- else -}}
requests: {cpu: "1", memory: 1Gi}
limits: {memory: 1Gi}
{{- end -}}
{{- end }}

{{/* The files with which a container calls the apiserver as the pod's service account. */}}
{{- define "quorum.accountVolume" -}}
- name: account
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap:
          name: kube-root-ca.crt
          items: [{key: ca.crt, path: ca.crt}]
      - downwardAPI:
          items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
{{- end }}

{{- define "quorum.accountMount" -}}
- {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}

{{/*
The spec of a pod that runs one command. Takes a dict:
  root      the context of the chart
  command   a list of words
  commands  in place of `command`: a dict of such lists, by the name of each one's container
  env       optional: a list of further variables
  daemon    optional: the command never ends
  service   optional: the Service at which quorumctl finds the nodes; default: that of all pods
  volume    optional: the source of a volume, which the pod has at `path`
  resources optional: in YAML; default: jobResources
  account   optional: the service account as which the command calls the apiserver
  offline   optional: the command calls no node, so the pod gets no key
  early     optional: the pod may start before the Secret exists, as a hook does in the first sync of Argo CD
*/}}
{{- define "quorum.toolPod" -}}
{{- $tls := and (include "quorum.dialsTls" .root) (not .offline) -}}
{{ include "quorum.pod" .root }}
affinity:
  {{- include "quorum.nodeAffinity" .root | nindent 2 }}
restartPolicy: {{ if .daemon }}Always{{ else }}Never{{ end }}
{{- with .account }}
serviceAccountName: {{ . }}
{{- end }}
containers:
{{- range $container, $command := or .commands (dict (first .command) .command) }}
  - name: {{ $container }}
    command: {{ toJson $command }}
    {{- include "quorum.toolContainer" $ | nindent 4 }}
{{- end }}
{{- if or .volume .account $tls }}
volumes:
  {{- if .account }}
  {{- include "quorum.accountVolume" . | nindent 2 }}
  {{- end }}
  {{- with .volume }}
  - name: files
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $tls }}
  {{- include "quorum.tlsVolume" . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes the dict of "quorum.toolPod". */}}
{{- define "quorum.toolContainer" -}}
{{- $tls := and (include "quorum.dialsTls" .root) (not .offline) -}}
{{ include "quorum.container" .root }}
env:
  - name: QUORUM_BOOTSTRAP
    value: {{ .service | default (printf "%s-peers" (include "quorum.name" .root)) }}:{{ include "quorum.dialPort" .root }}
  {{- if .account }}
  - name: NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  {{- end }}
  {{- if $tls }}
  {{- include "quorum.callAsNode" .root | nindent 2 }}
  {{- end }}
  {{- with .env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
resources: {{- .resources | default (toYaml .root.Values.jobResources) | nindent 2 }}
{{- if or .volume .account $tls }}
volumeMounts:
  {{- if .account }}
  {{- include "quorum.accountMount" . | nindent 2 }}
  {{- end }}
  {{- if .volume }}
  - {name: files, mountPath: {{ .path }}}
  {{- end }}
  {{- if $tls }}
  {{- include "quorum.tlsMount" .root | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
