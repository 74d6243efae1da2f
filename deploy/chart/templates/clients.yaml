{{- /*
The objects in the namespaces of applications. Their names lack this release's namespace on purpose:
Helm then refuses a second release of the same name, which would replace the first one's CA.
*/ -}}
{{- $name := include "quorum.name" . -}}
{{- range without (.Values.clientNamespaces | default list) .Release.Namespace }}
---
# Gives the cluster the same address as in its own namespace.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote . }}
  labels: {{- include "quorum.toolLabels" $ | nindent 4 }}
spec:
  type: ExternalName
  externalName: {{ $name }}.{{ $.Release.Namespace }}.svc.{{ include "quorum.domain" $ }}
{{- if include "quorum.tlsSecret" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-ca
  namespace: {{ quote . }}
  labels: {{- include "quorum.toolLabels" $ | nindent 4 }}
rules: {{- include "quorum.writeRule" (printf "%s-ca" $name) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-ca
  namespace: {{ quote . }}
  labels: {{- include "quorum.toolLabels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-ca}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-ca, namespace: {{ quote $.Release.Namespace }}}
  {{- if include "quorum.generates" $ }}
  - {kind: ServiceAccount, name: {{ $name }}-rotate, namespace: {{ quote $.Release.Namespace }}}
  {{- end }}
{{- end }}
{{- end }}
