{{- with .Values.mqtt }}
{{- if and .enabled .external }}
{{- if not $.Values.security.enabled }}
{{- fail "mqtt.external requires security.enabled: without it, anyone who reaches the port could publish and subscribe" }}
{{- end }}
# Every node accepts MQTT clients, so devices need only this one address.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cairn.name" $ }}-mqtt
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "cairn.labels" $ | nindent 4 }}
  annotations: {{ toJson (.annotations | default dict) }}
spec:
  type: {{ .external }}
  selector: {{- include "cairn.selector" $ | nindent 4 }}
  ports:
    - name: mqtt
      port: 8883
      targetPort: mqtt
      {{- if and (eq .external "NodePort") .nodePort }}
      nodePort: {{ .nodePort }}
      {{- end }}
{{- end }}
{{- end }}
