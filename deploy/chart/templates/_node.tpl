{{/* The parts of a node's pod. statefulset.yaml puts them together. */}}

{{- define "quorum.identityEnv" -}}
- name: QUORUM_NODE_ID
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
{{- end }}

{{- define "quorum.identityFlags" -}}
- --data-dir=/var/lib/quorum/data
- {{ printf "--cluster-id=%s" (include "quorum.clusterId" .) | quote }}
- --node-id=$(QUORUM_NODE_ID)
{{- end }}

{{/*
The flags name only the first three pods, because a flag that changed with `replicas` would restart
all pods at each scaling.
*/}}
{{- define "quorum.formatContainer" -}}
# Formats an empty volume, and leaves a formatted one unchanged.
- name: format
  command: [quorumd, format]
  args:
    {{- include "quorum.identityFlags" . | nindent 4 }}
    {{- if eq .Values.founding "never" }}
    - --join
    {{- else }}
    - --founder=1@{{ include "quorum.addresses" (list . (list 1) (include "quorum.dialPort" .)) }}
    {{- if gt (int .Values.replicas) 1 }}
    - --found-with={{ include "quorum.addresses" (list . (list 2 3) 7201) }}
    {{- end }}
    - --also-ask={{ include "quorum.name" . }}-peers.$(NAMESPACE).svc:7201
    {{- with .Values.tls.admins }}
    - {{ printf "--admin=%s" (join "," .) | quote }}
    {{- end }}
    {{- end }}
    {{- if include "quorum.marks" . }}
    - --founding-mark={{ include "quorum.name" . }}-founded
    - --kube-api={{ .Values.mark.apiServer }}
    {{- end }}
  {{- include "quorum.container" . | nindent 2 }}
  env: {{- include "quorum.identityEnv" . | nindent 4 }}
  resources: {{- include "quorum.resources" . | nindent 4 }}
  volumeMounts:
    - {name: data, mountPath: /var/lib/quorum}
    {{- if include "quorum.marks" . }}
    {{- include "quorum.accountMount" . | nindent 4 }}
    {{- end }}
{{- end }}

{{- define "quorum.serveContainer" -}}
- name: quorumd
  args:
    - serve
    {{- include "quorum.identityFlags" . | nindent 4 }}
    - --listen-address=[::]:7101
    - --http-address=[::]:7201
    # A cached DNS name would resolve to the pod's previous address.
    - --advertised-address=$(POD_IP):7101
    - --bootstrap={{ include "quorum.addresses" (list . (ternary (list 1 2 3) (list 1) (gt (int .Values.replicas) 1)) (include "quorum.dialPort" .)) }}
    - --rack=$(RACK)
    {{- if include "quorum.tlsSecret" . }}
    {{- include "quorum.tlsFlags" . | nindent 4 }}
    {{- else }}
    - --insecure
    {{- end }}
    {{- if eq .Values.profile "small" }}
    - --shards=1
    {{- end }}
    {{- with include "quorum.tuningFlags" . }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- with .Values.tableMemory }}
    - --table-memory={{ trimSuffix "B" . }}B
    {{- end }}
    {{- range .Values.extraFlags }}
    - {{ quote . }}
    {{- end }}
  {{- include "quorum.container" . | nindent 2 }}
  env:
    {{- include "quorum.identityEnv" . | nindent 4 }}
    - name: POD_IP
      valueFrom: {fieldRef: {fieldPath: status.podIP}}
    # Empty unless Kubernetes copies this label from the machine to the pod.
    - name: RACK
      valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ include "quorum.rackLabel" . }}']"}}
    {{- if include "quorum.dialsTls" . }}
    # For the preStop hook, and for `kubectl exec`.
    - {name: QUORUM_BOOTSTRAP, value: "127.0.0.1:7301"}
    {{- include "quorum.callAsNode" . | nindent 4 }}
    {{- end }}
    {{- with .Values.extraEnv }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  ports:
    - {name: grpc, containerPort: 7101}
    - {name: http, containerPort: 7201}
    {{- if include "quorum.tlsSecret" . }}
    - {name: peer, containerPort: 7301}
    {{- end }}
  {{- include "quorum.probes" . | nindent 2 }}
  # Kubernetes stops a pod even if a partition then loses its majority, so the pod waits here.
  # A hook expands no variable, so the command reads QUORUM_NODE_ID itself.
  lifecycle:
    preStop:
      exec:
        command:
          - quorumctl
          - node
          - prepare-stop
          - --http=127.0.0.1:7201
          - --timeout={{ sub (int .Values.terminationGracePeriodSeconds) 30 }}s
  resources: {{- include "quorum.resources" . | nindent 4 }}
  volumeMounts:
    - {name: data, mountPath: /var/lib/quorum}
    {{- if include "quorum.tlsSecret" . }}
    {{- include "quorum.tlsMount" . | nindent 4 }}
    {{- end }}
    {{- if .Values.tls.jwt.keysConfigMap }}
    - {name: jwt, mountPath: /etc/quorum-jwt, readOnly: true}
    {{- end }}
    {{- if include "quorum.kubeJwt" . }}
    {{- include "quorum.accountMount" . | nindent 4 }}
    {{- end }}
    {{- with .Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* Takes (list ROOT SERVICE PAGE). The kubelet's gRPC probes lack TLS, so secured pods use HTTP. */}}
{{- define "quorum.probe" -}}
{{- if include "quorum.tlsSecret" (first .) -}}
httpGet: {port: 7201, path: {{ index . 2 }}}
{{- else -}}
grpc: {port: 7101, service: {{ index . 1 }}}
{{- end -}}
{{- end }}

{{- define "quorum.probes" -}}
# A node may need minutes to read a large data directory.
startupProbe:
  {{ include "quorum.probe" (list . "startup" "/livez") }}
  periodSeconds: 1
  timeoutSeconds: 3
  failureThreshold: 600
# Fails only if the node's own threads hang, and never because of other nodes.
livenessProbe:
  {{ include "quorum.probe" (list . "liveness" "/livez") }}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
# Succeeds when the node has caught up. Rolling updates and evictions wait for that.
readinessProbe:
  {{ include "quorum.probe" (eq (toString .Values.readiness) "connected" | ternary (list . "connected" "/readyz/connected") (list . "readiness" "/readyz")) }}
  periodSeconds: 2
  timeoutSeconds: 3
  failureThreshold: 3
{{- end }}

{{- define "quorum.placement" -}}
affinity:
{{- if not (hasKey (.Values.affinity | default dict) "nodeAffinity") }}
  {{- include "quorum.nodeAffinity" . | nindent 2 }}
{{- end }}
{{- if .Values.affinity }}
  {{- toYaml .Values.affinity | nindent 2 }}
{{- end }}
{{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
  # Two voters on one machine would fail together.
  podAntiAffinity:
  {{- /* With an affinity, running pods may share a machine, and must remain schedulable. */}}
  {{- if or (eq .Values.profile "small") .Values.affinity }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: { {{- include "quorum.selector" . }}}}
  {{- else }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: { {{- include "quorum.selector" . }}}}
  {{- end }}
{{- end }}
topologySpreadConstraints:
{{- if .Values.topologySpreadConstraints }}
  {{- toYaml .Values.topologySpreadConstraints | nindent 2 }}
{{- else }}
  - maxSkew: 1
    topologyKey: {{ include "quorum.rackLabel" . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {matchLabels: { {{- include "quorum.selector" . }}}}
{{- end }}
{{- end }}
