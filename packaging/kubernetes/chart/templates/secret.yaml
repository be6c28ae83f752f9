{{- if not .Values.security.existingSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "cairn.secretName" .) | dig "data" dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cairn.secretName" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their cluster accepts only these credentials.
    helm.sh/resource-policy: keep
data:
  join-secret: {{ get $existing "join-secret" | default (include "cairn.newJoinSecret" . | b64enc) | quote }}
  admin-password: {{ get $existing "admin-password" | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
