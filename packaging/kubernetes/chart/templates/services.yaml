{{- $name := include "cairn.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    - {name: http, port: 9600, targetPort: http}
    {{- if (.Values.mqtt).enabled }}
    - {name: mqtt, port: 1883, targetPort: mqtt}
    {{- end }}
    {{- if (.Values.schemaRegistry).enabled }}
    - {name: schemas, port: 8081, targetPort: schemas}
    {{- end }}
---
# Lists all pods, including those that are not ready, for joining nodes and for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "cairn.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - {name: nodes, port: 9601, targetPort: nodes}
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: http, port: 9600, targetPort: http}
{{- range $ordinal := until (int (include "cairn.podServices" .)) }}
---
# The address of one pod, for clients and for the other nodes. Unlike the pod's own IP address, it
# survives a restart, so outdated DNS caches do not matter. It must work while the pod is not ready:
# nodes need each other to become ready, and a node that is catching up or draining may be a leader.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $ordinal }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "cairn.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "cairn.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $ordinal }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
    - {name: http, port: 9600, targetPort: http}
    - {name: nodes, port: 9601, targetPort: nodes}
{{- end }}
