{{/* The values below `service` are absent after --reuse-values from an older chart. */}}

{{/* A proxy or a mesh must pass TLS through, because the node verifies the caller's certificate. */}}
{{- define "quorum.appProtocol" -}}
{{ if or (include "quorum.tlsSecret" .) (.Values.service).tcp }}tcp{{ else }}kubernetes.io/h2c{{ end }}
{{- end }}
