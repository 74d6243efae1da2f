{{/* The flags of `tuning`. The value is absent after --reuse-values from an older chart. */}}
{{- define "quorum.tuningFlags" -}}
{{- with get (dict "halved" 1000 "zones" 600) (.Values.tuning | default "") -}}
- --fetch-timeout-ms={{ . }}
- --request-timeout-ms={{ . }}
- --election-timeout-ms={{ div . 2 }}
- --election-backoff-max-ms={{ div . 2 }}
- --fetch-max-wait-ms={{ div . 4 }}
{{- end -}}
{{- /* Not --grow-windows, with which an overload could exceed the memory limit. */ -}}
{{- if eq (toString .Values.tuning) "regions" -}}
- --watermark-delay-ms=250
{{- end -}}
{{- end }}

{{/* The label of the failure domain, over which pods and replicas spread. */}}
{{- define "quorum.rackLabel" -}}
topology.kubernetes.io/{{ eq (toString .Values.tuning) "regions" | ternary "region" "zone" }}
{{- end }}

{{/*
Idle nodes with the default timeouts send heartbeats too rarely for nodes with those of zones.
Like quorum.checkTlsStep, this sees no StatefulSet under `helm template` and Argo CD.
*/}}
{{- define "quorum.checkTuningStep" -}}
{{- $flag := "--fetch[-_]timeout[-_]ms=" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorum.name" .) -}}
  {{- $timeouts := list -}}
  {{- range $args := list (first .spec.template.spec.containers).args (list (include "quorum.tuningFlags" $)) -}}
    {{- $last := regexFindAll (print $flag "\\S+") (join " " $args) -1 | last | default "2000" -}}
    {{- $timeouts = append $timeouts (regexReplaceAll $flag $last "") -}}
  {{- end -}}
  {{- $overridden := regexMatch $flag (join " " $.Values.extraFlags) -}}
  {{- if and (gt (int .spec.replicas) 1) (has "2000" $timeouts) (has "600" $timeouts) (not $overridden) -}}
    {{- fail (printf "tuning: running nodes cannot go from a fetch timeout of %s ms at once; upgrade to halved first" (join " to " $timeouts)) -}}
  {{- end -}}
{{- end -}}
{{- end }}
