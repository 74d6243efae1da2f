{{- $name := include "quorum.name" . -}}
{{- $unready := (.Values.service).unreadyPods | default "auto" -}}
# Gives each pod a name. Unready pods have one too, because they become ready only after they have
# found each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorum.selector" . | nindent 4 }}
  ports:
    # Nodes dial pod IPs, for which Istio uses mTLS only on the TCP ports of a headless Service.
    - {name: grpc, port: 7101, appProtocol: tcp}
    - {name: tcp-http, port: 7201, appProtocol: tcp}
    {{- if include "quorum.tlsSecret" . }}
    - {name: peer, port: 7301, appProtocol: tcp}
    {{- end }}
---
# The addresses of the pods under one name, for clients that choose a node themselves.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  clusterIP: None
  {{- if or (eq $unready "always") (and (eq $unready "auto") (ne (toString .Values.readiness) "connected")) }}
  # A pod that starts while another is down serves clients, but stays unready to halt updates.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "quorum.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7101, appProtocol: {{ include "quorum.appProtocol" . }}}
---
# One address that leads to any ready pod. It never changes, so no DNS cache can make it stale.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-any
  {{- include "quorum.namespace" . }}
  labels: {{- include "quorum.labels" . | nindent 4 }}
spec:
  {{- /* Not by default, because a client cannot avoid a dead pod behind a cluster IP. */}}
  {{- if eq $unready "always" }}
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "quorum.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7101, appProtocol: {{ include "quorum.appProtocol" . }}}
