{{- if .Values.external.enabled }}
{{- if not .Values.security.enabled }}
{{- fail "external.enabled requires security.enabled: without it, anyone who reaches the port could read and write" }}
{{- end }}
{{- $name := include "cairn.name" . }}
{{- /* One Service for the bootstrap address (ordinal -1), and one for each pod. */}}
{{- range $ordinal := untilStep -1 (int (include "cairn.pods" .)) 1 }}
{{- $address := include "cairn.externalAddress" (list $ $ordinal) | splitList ":" }}
{{- $annotations := deepCopy $.Values.external.annotations }}
{{- if eq $.Values.external.type "LoadBalancer" }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (first $address) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}{{ if ge $ordinal 0 }}-{{ $ordinal }}{{ end }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "cairn.labels" $ | nindent 4 }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $.Values.external.type }}
  publishNotReadyAddresses: {{ ge $ordinal 0 }}
  selector:
    {{- include "cairn.selector" $ | nindent 4 }}
    {{- if ge $ordinal 0 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $ordinal }}
    {{- end }}
  ports:
    - name: kafka
      port: 9094
      targetPort: external
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ last $address }}
      {{- end }}
{{- end }}
{{- end }}
