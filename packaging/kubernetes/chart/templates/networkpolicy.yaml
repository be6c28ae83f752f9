{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "cairn.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The other nodes, and the setup Job.
    - from:
        - podSelector:
            matchLabels: {{- include "cairn.instance" . | nindent 14 }}
      ports: [{port: 9601}, {port: 9600}, {port: 9092}]
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 9092}, {port: 2181}, {port: 9600}
        {{- if ($.Values.mqtt).enabled }}, {port: 1883}{{ end }}
        {{- if ($.Values.schemaRegistry).enabled }}, {port: 8081}{{ end }}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 9600}]
    {{- end }}
    {{- if and (.Values.mqtt).enabled (.Values.mqtt).external }}
    - ports: [{port: 1883}]
      {{- with .Values.networkPolicy.external }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
    {{- if .Values.external.enabled }}
    - ports: [{port: 9094}]
      {{- with .Values.networkPolicy.external }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
{{- end }}
