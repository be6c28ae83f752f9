{{- $name := include "cairn.name" . }}
{{- include "cairn.checkSettings" (list "settings" .Values.settings "data lan join node box expect secret-file link-listen link-advertise kafka-listen kafka-advertise zookeeper-listen http-listen mqtt-listen schema-registry-listen floating-ip zoo-cfg kafka connector") }}
{{- include "cairn.checkSettings" (list "kafka" .Values.kafka "listeners advertised.listeners listener.security.protocol.map") }}
{{- /* Only the first pods may bootstrap the cluster. The others wait to join it. */}}
{{- $initial := int (min (int .Values.replicas | default 3) 3) }}
{{- $join := list (printf "%s-nodes:9601" $name) }}
{{- range until $initial }}{{ $join = append $join (printf "%s-%d:9601" $name .) }}{{ end }}
{{- /* A pod without its Services would be unreachable. It gets no file, and so does not start. */}}
{{- $pods := include (ternary "cairn.pods" "cairn.podServices" .Values.external.enabled) . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
data:
  {{- range $ordinal := until (int $pods) }}
  {{- $pod := printf "%s-%d" $name $ordinal }}
  {{- $internal := printf "%s.%s.svc:9092" $pod $.Release.Namespace }}
  {{- /* A pod that has lost its volume replaces the node that had the same link-advertise. */}}
  {{- $settings := dict "join" $join "expect" $initial "link-advertise" (printf "%s:9601" $pod) }}
  {{- $kafka := dict }}
  {{- if $.Values.external.enabled }}
  {{- $kafka = dict
    "listeners" "SASL_SSL://:9092,EXTERNAL://:9094"
    "listener.security.protocol.map" "SASL_SSL:SASL_SSL,EXTERNAL:SASL_SSL"
    "advertised.listeners" (printf "SASL_SSL://%s,EXTERNAL://%s" $internal (include "cairn.externalAddress" (list $ $ordinal))) }}
  {{- else }}
  {{- $_ := set $settings "kafka-advertise" $internal }}
  {{- end }}
  {{ $pod }}.toml: {{ include "cairn.toml" (list $ $settings $kafka) | toJson }}
  {{- end }}
