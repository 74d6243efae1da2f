{{- if include "quorum.generates" . -}}
{{- $name := include "quorum.name" . -}}
{{- $secret := include "quorum.tlsSecret" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-issuer
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.toolLabels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-issuer
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.toolLabels" . | nindent 4 }}
rules:
  # Kubernetes cannot limit `create` to one name.
  - {apiGroups: [""], resources: [secrets, configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $secret }}]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ $name }}-ca]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-issuer
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.toolLabels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-issuer}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-issuer}
---
{{- /* Helm's genCA would render another key at each sync, and leave it in the release's history. */}}
{{- $command := list "quorumctl" "certs" "secret" $secret (printf "--config-map=%s-ca" $name) (printf "--cluster-id=%s" (include "quorum.clusterId" .)) (printf "--host=%s.$(NAMESPACE).svc,%s-any.$(NAMESPACE).svc" $name $name) (printf "--kube-api=%s" .Values.mark.apiServer) }}
# Creates the Secret with the nodes' certificate, and the ConfigMap with its CA, if they are absent.
# They are in no manifest, so that no sync and no uninstall changes them.
{{ include "quorum.job" (dict "root" . "name" "issuer" "offline" true "account" (printf "%s-issuer" $name) "command" $command) }}
{{- end }}
