{{/* The prefix of all names. It leaves room for the suffixes of pods and Services. */}}
{{- define "cairn.name" -}}
{{- ternary .Release.Name (printf "%s-cairn" .Release.Name) (contains "cairn" .Release.Name) | replace "." "-" | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "cairn.instance" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, and not the pod of the setup Job. */}}
{{- define "cairn.selector" -}}
{{ include "cairn.instance" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "cairn.labels" -}}
{{ include "cairn.instance" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "cairn.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion | replace "+" "_" -}}
{{- if regexMatch "@|:[^/]*$" .Values.image.repository -}}
{{ fail "image.repository must not include a tag or digest: set image.tag or image.digest" }}
{{- else if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else if eq $tag "latest" -}}
{{ fail "image.tag is latest, so a restarted pod could run another version than the others: set a version tag or image.digest" }}
{{- else -}}
{{ .Values.image.repository }}:{{ required "set image.tag or image.digest, or install the chart that `make packages` writes to bin/packages, which has its image's tag" $tag }}
{{- end -}}
{{- end }}

{{- define "cairn.secretName" -}}
{{ .Values.security.existingSecret | default (printf "%s-credentials" (include "cairn.name" .)) }}
{{- end }}

{{/* The number of pods before this installation or upgrade. It is 0 without access to the cluster. */}}
{{- define "cairn.currentReplicas" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cairn.name" .) | dig "spec" "replicas" 0 }}
{{- end }}

{{/*
The number of pods that may exist after this installation or upgrade. It includes the pods that are
being drained, even by an earlier upgrade, because clients must still reach them.
*/}}
{{- define "cairn.pods" -}}
{{- $pods := max (int .Values.replicas | default 3) (include "cairn.currentReplicas" .) -}}
{{- $prefix := printf "%s-" (include "cairn.name" .) -}}
{{- range lookup "v1" "Pod" .Release.Namespace "" | dig "items" list -}}
  {{- if regexMatch (printf "^%s[0-9]{1,3}$" $prefix) .metadata.name -}}
    {{- $pods = max $pods (trimPrefix $prefix .metadata.name | atoi | add1) -}}
  {{- end -}}
{{- end -}}
{{- $pods -}}
{{- end }}

{{/*
The number of pods that have a Service. A cluster of fewer than three nodes gets no spare Services,
because only Helm can raise the number of nodes that a bootstrap waits for.
*/}}
{{- define "cairn.podServices" -}}
{{- $replicas := int .Values.replicas | default 3 -}}
{{- max (include "cairn.pods" .) (ternary (add $replicas .Values.spareServices) 0 (ge $replicas 3)) -}}
{{- end }}

{{/* The external host:port of a pod, given (list $ ORDINAL). The ordinal -1 is the bootstrap address. */}}
{{- define "cairn.externalAddress" -}}
{{- $root := first . }}{{ $ordinal := last . }}{{ $external := $root.Values.external -}}
{{- if eq $external.type "NodePort" -}}
{{ required "external.host is required with type NodePort: set it to a name or address at which clients reach the Kubernetes machines" $external.host }}:{{ add $external.nodePort 1 $ordinal }}
{{- else -}}
{{ include "cairn.name" $root }}{{ if ge $ordinal 0 }}-{{ $ordinal }}{{ end }}.{{ required "external.domain is required with type LoadBalancer: set it to the DNS zone of the load balancers' names" $external.domain }}:9094
{{- end -}}
{{- end }}

{{/* Checks the values `settings` or `kafka`, given (list NAME VALUES RESERVED-KEYS). */}}
{{- define "cairn.checkSettings" -}}
{{- $name := first . }}{{ $reserved := splitList " " (last .) -}}
{{- range $key, $value := index . 1 -}}
  {{- if has $key $reserved -}}
    {{- fail (printf "%s.%s cannot be set, because the chart manages these keys: %s" $name $key (join ", " $reserved)) -}}
  {{- end -}}
  {{- /* Helm reads numbers as floats, which are exact only below 2^53. */ -}}
  {{- if and (kindIs "float64" $value) (or (ge $value 9e15) (le $value -9e15)) -}}
    {{- fail (printf "%s.%s is too large for Helm to read exactly: put the number in quotes" $name $key) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* The content of cairn.toml, given (list $ SETTINGS BROKER-SETTINGS). JSON's scalars are valid TOML. */}}
{{- define "cairn.toml" -}}
{{- $values := (first .).Values -}}
{{- range $key, $value := merge (index . 1) ($values.settings | default dict) }}
{{ toJson $key }} = {{ toJson $value }}
{{- end }}
{{- with merge (last .) ($values.kafka | default dict) }}
[kafka]
{{- range $key, $value := . }}
{{ toJson $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{ $values.extraConfig }}
{{- end }}

{{- define "cairn.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{/* The part of a pod's spec that the nodes and the setup Job share. */}}
{{- define "cairn.podDefaults" -}}
# cairn would take the variables of Services whose names begin with "cairn" for settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/*
A new join secret, as `cairn cluster secret new` prints it: 160 random bits and their 20-bit CRC
(x^20 + x^3 + 1), in Crockford's base 32. Templates have no bit operations, so this uses arithmetic.
*/}}
{{- define "cairn.newJoinSecret" -}}
{{- $digits := list }}{{ $crc := 1048575 -}}
{{- range randBytes 20 | b64dec | b32enc | splitList "" -}}
  {{- $digit := splitList . "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" | first | len -}}
  {{- $digits = append $digits $digit -}}
  {{- range list 16 8 4 2 1 -}}
    {{- $differs := ne (div $crc 524288) (mod (div $digit .) 2) -}}
    {{- $crc = mod (mul $crc 2) 1048576 -}}
    {{- if $differs }}{{ $crc = add $crc 1 (ternary -8 8 (ge (mod $crc 16) 8)) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- range list 32768 1024 32 1 }}{{ $digits = append $digits (mod (div $crc .) 32) }}{{ end -}}
{{- range $i, $digit := $digits -}}
  {{- if and $i (eq (mod $i 4) 0) }}-{{ end -}}
  {{- index (splitList "" "0123456789abcdefghjkmnpqrstvwxyz") $digit -}}
{{- end -}}
{{- end }}
