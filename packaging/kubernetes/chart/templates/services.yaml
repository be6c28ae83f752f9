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
---
# Gives each pod a DNS name. The names must resolve while a pod is not ready: nodes need each other
# to become ready, and a node that is catching up or draining may lead partitions.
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
