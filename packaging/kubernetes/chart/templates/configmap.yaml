{{- $name := include "cairn.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
data:
  cairn.toml: {{ include "cairn.toml" (list . dict) | toJson }}
  {{- if .Values.external.enabled }}
  {{- range $ordinal := until (int (include "cairn.externalPods" .)) }}
  {{- $internal := printf "%s-%d.%s-nodes.%s.svc:9092" $name $ordinal $name $.Release.Namespace }}
  {{- $listeners := dict
    "listeners" "SASL_SSL://:9092,EXTERNAL://:9094"
    "listener.security.protocol.map" "SASL_SSL:SASL_SSL,EXTERNAL:SASL_SSL"
    "advertised.listeners" (printf "SASL_SSL://%s,EXTERNAL://%s" $internal (include "cairn.externalAddress" (list $ $ordinal))) }}
  {{ $name }}-{{ $ordinal }}.toml: {{ include "cairn.toml" (list $ $listeners) | toJson }}
  {{- end }}
  {{- end }}
