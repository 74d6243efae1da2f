{{- include "quorum.check" . -}}
{{- $name := include "quorum.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
  {{- if include "quorum.generates" . }}
  # The chart reads this at the next upgrade, to refuse an accidental change of the certificate.
  annotations: {quorum.io/certificate: generated}
  {{- end }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ ternary 0 (int .Values.replicas) (eq .Values.recovery true) }}
  # Pod N is node N, and node ids start at 1.
  ordinals: {start: 1}
  # A pod becomes ready only with a majority, so no pod may wait for another to be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if eq (toString .Values.updateStrategy) "OnDelete" }}
    type: OnDelete
    {{- else }}
    type: RollingUpdate
    # Without this, Kubernetes 1.37 recreates an unready pod from the old template, endlessly.
    rollingUpdate: {partition: 0}
    {{- end }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "quorum.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "quorum.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        {{- $own := dict "kubectl.kubernetes.io/default-container" "quorumd" }}
        {{- if or .Values.networkPolicy.monitoring (not (include "quorum.hasPolicy" .)) }}
        {{- $own = merge $own (dict "prometheus.io/scrape" "true" "prometheus.io/port" "7201" "prometheus.io/path" "/metrics") }}
        {{- end }}
        {{- mergeOverwrite $own (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- include "quorum.pod" . | nindent 6 }}
      {{- include "quorum.placement" . | nindent 6 }}
      initContainers: {{- include "quorum.formatContainer" . | nindent 8 }}
      containers: {{- include "quorum.serveContainer" . | nindent 8 }}
      {{- if or (include "quorum.marks" .) (include "quorum.tlsSecret" .) .Values.extraVolumes }}
      volumes:
      {{- end }}
      {{- if include "quorum.tlsSecret" . }}
        {{- include "quorum.tlsVolume" (dict "root" .) | nindent 8 }}
      {{- end }}
      {{- with .Values.tls.jwt.keysConfigMap }}
        # Optional, because replication must not depend on the JWT signing keys.
        - name: jwt
          configMap: {name: {{ quote . }}, optional: true}
      {{- end }}
      {{- if or (include "quorum.marks" .) (include "quorum.kubeJwt" .) }}
        # The init container gets this token for the marker ConfigMap, the node only for tls.jwt.kubernetes.
        {{- include "quorum.accountVolume" . | nindent 8 }}
      {{- end }}
      {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
  # This template is immutable, so it has no labels. The apiserver adds the
  # kind itself, and Argo CD would report its absence as a difference.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
