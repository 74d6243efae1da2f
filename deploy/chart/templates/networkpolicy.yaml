{{- if include "quorum.hasPolicy" . -}}
{{- $clients := .Values.networkPolicy.clients -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorum.name" . }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorum.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7101}, {port: 7201}{{ if include "quorum.tlsSecret" . }}, {port: 7301}{{ end }}]
      from:
        - podSelector: {matchLabels: { {{- include "quorum.selector" . }}}}
        - podSelector: {matchLabels: { {{- include "quorum.toolSelector" . }}}}
    {{- /* A rule with an empty list would admit everybody, so it is left out. */}}
    {{- if kindIs "slice" $clients }}
    {{- with $clients }}
    - ports: [{port: 7101}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- else if include "quorum.defaultPolicy" . }}
    # TLS and ACLs guard this port.
    - ports: [{port: 7101}]
    {{- else }}
    - ports: [{port: 7101}]
      from:
        - podSelector: {}
    {{- end }}
    {{- if and .Values.clientNamespaces (or (kindIs "slice" $clients) (not (include "quorum.defaultPolicy" .))) }}
    - ports: [{port: 7101}]
      from:
        {{- range .Values.clientNamespaces }}
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ quote . }}}}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 7201}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
