{{/* Refuses the wrong values that values.schema.json cannot see, or cannot explain. */}}
{{- define "quorum.check" -}}
{{- $name := include "quorum.name" . -}}
{{- /* The name of a CronJob has at most 52 characters, and that of a Job 63. */ -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) -}}
  {{- fail (printf "fullnameOverride: the objects cannot be named %q; set a name of at most 40 lowercase letters, digits and dashes that begins with a letter" $name) -}}
{{- end -}}
{{- if eq (int .Values.replicas) 2 -}}
  {{- fail "replicas: two nodes stop when either of them fails; use 1, or 3 and more" -}}
{{- end -}}
{{- if and .Values.backup.restorePod (not (or .Values.backup.enabled .Values.backup.existingClaim)) -}}
  {{- fail "backup.restorePod: there is no claim with backups; set backup.enabled or backup.existingClaim" -}}
{{- end -}}
{{- $drain := .Values.drainTimeout -}}
{{- $unit := get (dict "s" 1 "m" 60 "h" 3600) (regexFind "[smh]$" $drain) -}}
{{- if gt (mul (regexFind "^[0-9]+" $drain) $unit) 86400 -}}
  {{- fail (printf "drainTimeout: %s is longer than 24h, the most that quorumctl waits" $drain) -}}
{{- end -}}
{{- range $value := list "resources" "jobResources" -}}
  {{- range $kind, $amounts := index $.Values $value -}}
    {{- if hasSuffix "m" (toString (get ($amounts | default dict) "memory")) -}}
      {{- fail (printf "%s.%s.memory: m means a thousandth of a byte; write Mi" $value $kind) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- include "quorum.checkTopics" . -}}
{{- include "quorum.checkGrants" . -}}
{{- include "quorum.checkOwnFields" . -}}
{{- include "quorum.checkTls" . -}}
{{- include "quorum.checkTuningStep" . -}}
{{- end }}

{{- define "quorum.checkTopics" -}}
{{- $seen := dict -}}
{{- range $place, $topic := .Values.topics -}}
  {{- if hasKey $seen .name -}}
    {{- fail (printf "topics[%d].name: the list has %q twice" $place .name) -}}
  {{- end -}}
  {{- $_ := set $seen .name true -}}
  {{- if gt (int .replicas) (int $.Values.replicas) -}}
    {{- fail (printf "topics[%d].replicas: %q cannot have %d replicas on %d nodes; lower it, or raise replicas" $place .name (int .replicas) (int $.Values.replicas)) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "quorum.checkGrants" -}}
{{- if and .Values.grants (not (include "quorum.tlsSecret" .)) -}}
  {{- fail "grants: without TLS everybody has full access; remove this value, or set tls.generate, tls.secretName or tls.certManager" -}}
{{- end -}}
{{- if and .Values.grants (not (include "quorum.hasRoles" .)) -}}
  {{- fail "grants: the Job needs a Role to record them; set mark.enabled, or use quorumctl access apply" -}}
{{- end -}}
{{- $tokens := or (include "quorum.kubeJwt" .) .Values.tls.jwt.keysConfigMap -}}
{{- range $place, $grant := .Values.grants -}}
  {{- $forTopics := has .role (list "read" "write" "fence" "manage") -}}
  {{- if and $forTopics (not .topic) -}}
    {{- fail (printf "grants[%d].topic: the role %s needs a topic, or \"*\" for all topics" $place .role) -}}
  {{- else if and .topic (not $forTopics) -}}
    {{- fail (printf "grants[%d].topic: the role %s holds for the whole cluster; remove the topic" $place .role) -}}
  {{- else if and (contains "/" (.topic | default "")) (not (has .role (list "read" "write"))) -}}
    {{- fail (printf "grants[%d].role: a prefix takes only read or write" $place) -}}
  {{- else if and (hasPrefix "jwt:" .principal) (not $tokens) -}}
    {{- fail (printf "grants[%d].principal: the nodes accept no JWTs; set tls.jwt.kubernetes=true, or tls.jwt.keysConfigMap" $place) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* A later flag, variable or label of the same name would silently replace that of the chart. */}}
{{- define "quorum.checkOwnFields" -}}
{{- range $place, $flag := .Values.extraFlags -}}
  {{- if regexMatch "^--(data-dir|cluster-id|node-id|(listen|http|advertised)-address)(=|$)" (replace "_" "-" $flag) -}}
    {{- fail (printf "extraFlags[%d]: the chart sets this flag itself; remove %s" $place $flag) -}}
  {{- end -}}
  {{- if regexMatch "^--(insecure|tls-(dir|mode)|access|peer-(names|(listen|advertised)-address)|jwt-(keys-file|kube-api|issuer|audience))(=|$)" (replace "_" "-" $flag) -}}
    {{- fail (printf "extraFlags[%d]: the values below tls decide this flag; remove %s" $place $flag) -}}
  {{- end -}}
{{- end -}}
{{- $own := list "QUORUM_NODE_ID" "NAMESPACE" "POD_IP" "RACK" -}}
{{- if include "quorum.tlsSecret" . -}}
  {{- $own = concat $own (list "QUORUM_BOOTSTRAP" "QUORUM_TLS_DIR" "QUORUM_TLS_SERVER_NAME" "QUORUM_DIRECT") -}}
{{- end -}}
{{- range $place, $variable := .Values.extraEnv -}}
  {{- if has .name $own -}}
    {{- fail (printf "extraEnv[%d].name: the chart sets this variable itself; remove %s" $place .name) -}}
  {{- end -}}
{{- end -}}
{{- $volumes := list -}}
{{- range $place, $volume := .Values.extraVolumes -}}
  {{- if has .name (concat $volumes (list "data" "tls" "jwt" "account")) -}}
    {{- fail (printf "extraVolumes[%d].name: the pod has or may get a volume %s; choose another name" $place .name) -}}
  {{- end -}}
  {{- $volumes = append $volumes .name -}}
{{- end -}}
{{- range $place, $mount := .Values.extraVolumeMounts -}}
  {{- if not (has .name $volumes) -}}
    {{- fail (printf "extraVolumeMounts[%d].name: extraVolumes has no volume %s" $place .name) -}}
  {{- end -}}
{{- end -}}
{{- range $value := list "commonLabels" "podLabels" -}}
  {{- range $label, $_ := index $.Values $value -}}
    {{- if regexMatch "^app\\.kubernetes\\.io/(name|instance|part-of)$" $label -}}
      {{- fail (printf "%s: the chart sets this label itself; remove %s" $value $label) -}}
    {{- end -}}
    {{- if and (eq $value "podLabels") (hasKey ($.Values.commonLabels | default dict) $label) -}}
      {{- fail (printf "podLabels: commonLabels has this label already; remove %s" $label) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
