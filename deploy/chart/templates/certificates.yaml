{{- if .Values.tls.certManager -}}
{{- $name := include "quorum.name" . -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
# The CA keeps its key at a renewal, so that the certificates that it has signed stay valid.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-ca
  isCA: true
  commonName: {{ $name }}-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $name }}-self-signed}
---
# Not a ClusterIssuer, because the right to have the nodes' name signed controls the cluster.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-tls
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  secretName: {{ include "quorum.tlsSecret" . }}
  commonName: {{ $name }}
  uris: [{{ include "quorum.nodeName" . | quote }}]
  dnsNames:
    {{- range printf "quorum,%s" (include "quorum.hosts" (list . .Release.Namespace)) | splitList "," | uniq }}
    - {{ quote . }}
    {{- end }}
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {kind: Issuer, name: {{ $name }}-ca}
{{- end }}
