{{- $name := include "cairn.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $current := int (include "cairn.currentReplicas" .) }}
{{- if and (gt $replicas 0) (lt $replicas 3) (lt $replicas $current) }}
{{- fail (printf "cannot scale from %d to %d nodes: a drain keeps every partition's replication factor, so at least %d nodes must remain" $current $replicas (min $current 3)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $replicas }}
  # Start all pods together, because none becomes ready without a quorum. Upgrades are still rolling.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "cairn.selector" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      annotations:
        checksum/config: {{ list .Values.settings .Values.kafka .Values.extraConfig (omit .Values.external "annotations") | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "cairn.podDefaults" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "cairn.selector" . | fromYaml)) }}
      {{- if or .Values.nodeAffinity (ne .Values.antiAffinity "none") }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        {{- if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
        {{- else if eq .Values.antiAffinity "preferred" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $apart }}}
        {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      containers:
        - name: cairn
          image: {{ include "cairn.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: CAIRN_SECRET_FILE, value: /etc/cairn-secret/join-secret}
            # Everything that depends on replicas is in this file, so scaling restarts no pod.
            - {name: CAIRN_CONFIG, value: "/etc/cairn/$(POD).toml"}
            {{- if not (or .Values.security.enabled (hasKey .Values.settings "anonymous")) }}
            - {name: CAIRN_ANONYMOUS, value: "true"}
            {{- end }}
            {{- if (.Values.mqtt).enabled }}
            - {name: CAIRN_MQTT_LISTEN, value: ":1883"}
            {{- end }}
            {{- if (.Values.schemaRegistry).enabled }}
            - {name: CAIRN_SCHEMA_REGISTRY_LISTEN, value: ":8081"}
            {{- end }}
            {{- if .Values.serviceMonitor.enabled }}
            - {name: CAIRN_PUBLIC_METRICS, value: "true"}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: zookeeper, containerPort: 2181}
            - {name: http, containerPort: 9600}
            - {name: nodes, containerPort: 9601}
            {{- if (.Values.mqtt).enabled }}
            - {name: mqtt, containerPort: 1883}
            {{- end }}
            {{- if (.Values.schemaRegistry).enabled }}
            - {name: schemas, containerPort: 8081}
            {{- end }}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # After a power failure, log recovery runs before the node responds.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
            terminationGracePeriodSeconds: 90
          readinessProbe:
            httpGet: {path: "/readyz?replicas=in-sync", port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          lifecycle:
            preStop:
              exec: {command: [/cairn, kubernetes, pre-stop]}
          resources: {{ toJson .Values.resources }}
          securityContext: {{- include "cairn.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/cairn, readOnly: true}
            - {name: secret, mountPath: /etc/cairn-secret, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: secret
          secret:
            secretName: {{ include "cairn.secretName" . | quote }}
            defaultMode: 0440
            items: [{key: join-secret, path: join-secret}]
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
