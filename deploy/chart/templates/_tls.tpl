{{/* Not empty if the Job of issuer.yaml makes the certificate. */}}
{{- define "quorum.generates" -}}
{{ if and .Values.tls.generate (not (or .Values.tls.secretName .Values.tls.certManager)) }}true{{ end }}
{{- end }}

{{/* The name of the Secret with the nodes' certificate. Empty without TLS. */}}
{{- define "quorum.tlsSecret" -}}
{{ if or .Values.tls.certManager (include "quorum.generates" .) }}{{ include "quorum.name" . }}-tls{{ else }}{{ .Values.tls.secretName }}{{ end }}
{{- end }}

{{/* Not empty if the nodes accept the tokens of service accounts. */}}
{{- define "quorum.kubeJwt" -}}
{{- $wanted := toString .Values.tls.jwt.kubernetes -}}
{{ if or (eq $wanted "true") (and (eq $wanted "auto") (include "quorum.generates" .) (not .Values.tls.jwt.keysConfigMap)) }}true{{ end }}
{{- end }}

{{/* Not empty if the NetworkPolicy is on only because the certificate is generated. */}}
{{- define "quorum.defaultPolicy" -}}
{{ if and (eq (toString .Values.networkPolicy.enabled) "auto") (include "quorum.generates" .) }}true{{ end }}
{{- end }}

{{/* Not empty if there is a NetworkPolicy. */}}
{{- define "quorum.hasPolicy" -}}
{{ if or (eq (toString .Values.networkPolicy.enabled) "true") (include "quorum.defaultPolicy" .) }}true{{ end }}
{{- end }}

{{/*
Takes (list ROOT NAMESPACE), and gives the DNS names under which clients reach the nodes, with commas.
The last one is for a port-forward.
*/}}
{{- define "quorum.hosts" -}}
{{- $root := first . -}}
{{- $name := include "quorum.name" $root -}}
{{- range $service := list $name (printf "%s-any" $name) -}}
{{ $service }},{{ $service }}.{{ last $ }},{{ $service }}.{{ last $ }}.svc,{{ $service }}.{{ last $ }}.svc.{{ include "quorum.domain" $root }},
{{- end -}}
localhost
{{- end }}

{{/* Takes (list ROOT VERB), and gives the words of `quorumctl certs VERB` for the Secret, as JSON. */}}
{{- define "quorum.secretCommand" -}}
{{- $root := first . -}}
{{ list "quorumctl" "certs" (last .) (include "quorum.tlsSecret" $root) (printf "--config-map=%s-ca" (include "quorum.name" $root)) | toJson }}
{{- end }}

{{/* The same for a verb that issues the certificate. */}}
{{- define "quorum.issuingCommand" -}}
{{- $root := first . -}}
{{- $id := printf "--cluster-id=%s" (include "quorum.clusterId" $root) -}}
{{- $hosts := printf "--host=%s,127.0.0.1" (include "quorum.hosts" (list $root "$(NAMESPACE)")) -}}
{{ concat (include "quorum.secretCommand" . | fromJsonArray) (list $id $hosts (printf "--kube-api=%s" $root.Values.mark.apiServer)) | toJson }}
{{- end }}

{{/* The name that identifies the certificate which all nodes share. */}}
{{- define "quorum.nodeName" -}}
{{ .Values.tls.peerNames | default list | first | default (printf "urn:quorum:%s:nodes" (include "quorum.clusterId" . | urlquery)) }}
{{- end }}

{{/*
Not empty if nodes and tools call the peer port with TLS. In the mode `accept` they do not, because
pods without TLS still run beside them, and the hook runs before the first pod has TLS.
*/}}
{{- define "quorum.dialsTls" -}}
{{ if and (include "quorum.tlsSecret" .) (ne .Values.tls.mode "accept") }}true{{ end }}
{{- end }}

{{- define "quorum.dialPort" -}}
{{ if include "quorum.dialsTls" . }}7301{{ else }}7101{{ end }}
{{- end }}

{{- define "quorum.tlsFlags" -}}
- --tls-dir=/etc/quorum-tls
- --tls-mode={{ .Values.tls.mode }}
- --access={{ .Values.tls.access }}
- --peer-listen-address=[::]:7301
- --peer-advertised-address=$(POD_IP):7301
{{- with .Values.tls.peerNames }}
- {{ printf "--peer-names=%s" (join "," .) | quote }}
{{- end }}
{{- with .Values.tls.jwt }}
{{- if include "quorum.kubeJwt" $ }}
- --jwt-kube-api={{ $.Values.mark.apiServer }}
{{- else if .keysConfigMap }}
- --jwt-keys-file=/etc/quorum-jwt/jwks.json
{{- end }}
{{- if .issuer }}
- {{ printf "--jwt-issuer=%s" .issuer | quote }}
{{- end }}
{{- if or (include "quorum.kubeJwt" $) .keysConfigMap }}
- {{ printf "--jwt-audience=%s" (.audience | default (include "quorum.name" $)) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* Makes quorumctl call as a node, which needs neither an ACL entry nor the metadata log. */}}
{{- define "quorum.callAsNode" -}}
- {name: QUORUM_TLS_DIR, value: /etc/quorum-tls}
- {name: QUORUM_TLS_SERVER_NAME, value: {{ include "quorum.nodeName" . | quote }}}
- {name: QUORUM_DIRECT, value: "1"}
{{- end }}

{{/* No mount has a subPath, because the kubelet would not update it when the Secret is renewed. */}}
{{- define "quorum.tlsMount" -}}
- {name: tls, mountPath: /etc/quorum-tls, readOnly: true}
{{- end }}

{{/* Takes `root` and `early` as "quorum.toolPod" does. The mode is 0440, for the pod's fsGroup. */}}
{{- define "quorum.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ include "quorum.tlsSecret" .root | quote }}
    defaultMode: 288
    {{- if .early }}
    optional: true
    {{- end }}
{{- end }}

{{- define "quorum.checkTls" -}}
{{- $tls := .Values.tls -}}
{{- $kubeJwt := include "quorum.kubeJwt" . -}}
{{- if and $tls.certManager $tls.secretName -}}
  {{- fail "tls.secretName: cert-manager makes the Secret itself; remove this value or tls.certManager" -}}
{{- end -}}
{{- if not (include "quorum.tlsSecret" .) -}}
  {{- range $value, $set := dict "mode" (ne $tls.mode "all") "access" (ne $tls.access "enforce") "admins" $tls.admins "peerNames" $tls.peerNames "jwt.kubernetes" $kubeJwt "jwt.keysConfigMap" $tls.jwt.keysConfigMap -}}
    {{- if $set -}}
      {{- fail (printf "tls.%s: this value needs TLS; set tls.generate, tls.secretName or tls.certManager" $value) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if and (has $tls.mode (list "accept" "dial")) (ne $tls.access "audit") -}}
  {{- fail (printf "tls.access: the mode %s cannot authenticate nodes; set tls.access=audit" $tls.mode) -}}
{{- end -}}
{{- if and $tls.peerNames (not $tls.secretName) -}}
  {{- fail "tls.peerNames: the certificate of tls.generate or tls.certManager has the default name; make your own, and set tls.secretName" -}}
{{- end -}}
{{- if contains "{id}" (include "quorum.nodeName" .) -}}
  {{- fail "tls.peerNames: all pods share one certificate, so the first name cannot have {id}" -}}
{{- end -}}
{{- if and $kubeJwt $tls.jwt.keysConfigMap -}}
  {{- fail "tls.jwt.keysConfigMap: the nodes take one issuer; remove this value or tls.jwt.kubernetes" -}}
{{- end -}}
{{- if and $tls.jwt.keysConfigMap (not $tls.jwt.issuer) -}}
  {{- fail "tls.jwt.issuer: the keys of tls.jwt.keysConfigMap need their issuer" -}}
{{- end -}}
{{- if and (or $tls.jwt.issuer $tls.jwt.audience) (not (or $kubeJwt $tls.jwt.keysConfigMap)) -}}
  {{- fail "tls.jwt.keysConfigMap: no token can be verified without keys; name a ConfigMap with jwks.json, or set tls.jwt.kubernetes" -}}
{{- end -}}
{{- include "quorum.checkTlsStep" . -}}
{{- end }}

{{/*
Only nodes of neighbouring modes work together. `lookup` finds nothing under `helm template` and
Argo CD, so this check may refuse an upgrade, but must never change an object.
*/}}
{{- define "quorum.checkTlsStep" -}}
{{- $name := include "quorum.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- /* The pods outlive their StatefulSet while it is replaced. */ -}}
{{- with or ($set.spec).template (lookup "v1" "Pod" .Release.Namespace (printf "%s-1" $name)) -}}
  {{- $args := (first .spec.containers).args | default list | join " " -}}
  {{- $old := regexFind "--tls-mode=[a-z]+" $args | trimPrefix "--tls-mode=" | default "none" -}}
  {{- $new := empty (include "quorum.tlsSecret" $) | ternary "none" $.Values.tls.mode -}}
  {{- $steps := dict "none" 0 "accept" 1 "dial" 2 "peers" 3 "all" 4 -}}
  {{- $distance := sub (get $steps $new) (get $steps $old) -}}
  {{- if and (eq $new "none") (ne $old "none") -}}
    {{- fail "tls: a node that has run with TLS does not start without it; keep tls.generate, tls.secretName or tls.certManager. To serve plaintext clients, which then have full access, set tls.mode=peers,tls.access=audit" -}}
  {{- end -}}
  {{- $generated := dig "metadata" "annotations" "quorum.io/certificate" "" $set -}}
  {{- if include "quorum.generates" $ -}}
    {{- if and (eq $old "none") (ne $new "accept") -}}
      {{- fail (printf "tls.generate: the running nodes have no TLS, and going from none to %s would lock their clients out; set tls.generate=false, or begin the migration with tls.mode=accept,tls.access=audit" $new) -}}
    {{- end -}}
    {{- if and $set (ne $old "none") (not $generated) -}}
      {{- fail "tls.secretName: the running nodes have a certificate that the chart has not generated; keep this value or tls.certManager" -}}
    {{- end -}}
  {{- else if $generated -}}
    {{- $jwt := $.Values.tls.jwt -}}
    {{- if or (eq (toString $.Values.networkPolicy.enabled) "auto") (and (eq (toString $jwt.kubernetes) "auto") (not $jwt.keysConfigMap)) -}}
      {{- fail "tls.jwt.kubernetes, networkPolicy.enabled: without the generated certificate, auto turns service account tokens and the NetworkPolicy off; set both to true or false. For a certificate of another CA, first follow \"Change the CA\" in docs/operations/security.md" -}}
    {{- end -}}
  {{- end -}}
  {{- if and (gt (int (dig "spec" "replicas" $.Values.replicas $set)) 1) (gt (mul $distance $distance) 1) -}}
    {{- fail (printf "tls.mode: running nodes cannot go from %s to %s at once; upgrade through none, accept, dial, peers and all, one at a time" $old $new) -}}
  {{- end -}}
{{- else -}}
  {{- include "quorum.checkReinstall" . -}}
{{- end -}}
{{- end }}

{{/*
Refuses to generate a certificate for the volumes of an uninstalled cluster. A first install that
failed before its Job ran also leaves claims and no Secret, but it leaves no marker.
*/}}
{{- define "quorum.checkReinstall" -}}
{{- $name := include "quorum.name" . -}}
{{- $space := .Release.Namespace -}}
{{- $secret := include "quorum.tlsSecret" . -}}
{{- if and (include "quorum.generates" .) (ne .Values.tls.mode "accept") (lookup "v1" "ConfigMap" $space (printf "%s-founded" $name)) -}}
  {{- if and (not (lookup "v1" "Secret" $space $secret)) (lookup "v1" "PersistentVolumeClaim" $space (printf "data-%s-1" $name)) -}}
    {{- fail (printf "tls.generate: the claims of an earlier cluster exist without the Secret %s, and a new certificate would lock its clients out; if it had no TLS, set tls.generate=false, and otherwise set its tls.secretName or create the Secret again" $secret) -}}
  {{- end -}}
{{- end -}}
{{- end }}
