{{- /* `helm template` always sets IsInstall, but its lookups are empty, so it skips this check. */}}
{{- if and .Values.security.enabled .Release.IsInstall (not .Values.replicas) (lookup "v1" "Pod" .Release.Namespace "") }}
{{- fail "cannot install with replicas=0, because only the installation creates the admin and enables the security policy: install first, and then scale to 0" }}
{{- end }}
{{- if and .Values.security.enabled .Values.replicas }}
{{- $name := include "cairn.name" . }}
# Replaces the generated admin with the Secret's, and enables the security policy.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-setup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels:
        {{- include "cairn.instance" . | nindent 8 }}
        app.kubernetes.io/component: setup
    spec:
      {{- include "cairn.podDefaults" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: OnFailure
      containers:
        - name: setup
          image: {{ include "cairn.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - kubernetes
            - setup
            - {{ quote .Values.security.admin }}
            - --node={{ $name }}-0:9601
            - --secret-file=/etc/cairn-secret/join-secret
            - --password-file=/etc/cairn-secret/admin-password
            - --no-acls={{ not .Values.security.acls }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext: {{- include "cairn.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: secret, mountPath: /etc/cairn-secret, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: {{ include "cairn.secretName" . | quote }}
            defaultMode: 0440
{{- end }}
