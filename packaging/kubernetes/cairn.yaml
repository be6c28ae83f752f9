# Three cairn nodes on Kubernetes:
#
#   kubectl create secret generic cairn --from-literal=join-secret="$(cairn cluster secret new)"
#   kubectl apply -f cairn.yaml
#   kubectl exec cairn-0 -- /cairn user initial-password
#
# Clients in the cluster connect to cairn:9092 (Kafka) and cairn:2181 (ZooKeeper). They need TLS, a
# login and an ACL, unless you set CAIRN_ANONYMOUS below.
#
# To change the number of nodes, change replicas, CAIRN_JOIN and the disruption budget together.
#
# For a new installation, prefer the Helm chart in the directory chart. It scales by replicas alone.
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: {app.kubernetes.io/name: cairn}
spec:
  selector: {app.kubernetes.io/name: cairn}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: zookeeper, port: 2181, targetPort: zookeeper}
---
# Headless service that gives each node a DNS name. The names must resolve before the pods are
# ready, because the nodes need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: cairn-nodes
  labels: {app.kubernetes.io/name: cairn}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: cairn}
  ports:
    - {name: nodes, port: 9601, targetPort: nodes}
    - {name: kafka, port: 9092, targetPort: kafka}
---
# Allow only one node at a time to be evicted for maintenance.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: cairn}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
  labels: {app.kubernetes.io/name: cairn}
spec:
  serviceName: cairn-nodes
  replicas: 3
  # Start all pods together, because none becomes ready without a quorum. Upgrades are still rolling.
  podManagementPolicy: Parallel
  # Let DNS caches learn a restarted pod's address before the next pod stops.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: cairn}
  template:
    metadata:
      labels: {app.kubernetes.io/name: cairn}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9600"}
    spec:
      terminationGracePeriodSeconds: 90 # time to hand leadership to the other nodes
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # Spread the pods, so that one machine failure does not take down two nodes.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: cairn}
      containers:
        - name: cairn
          image: cairn:latest # replace with the image in your registry
          imagePullPolicy: IfNotPresent
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: CAIRN_JOIN
              value: cairn-0.cairn-nodes:9601,cairn-1.cairn-nodes:9601,cairn-2.cairn-nodes:9601
            # A pod that has lost its volume replaces the node that had the same address.
            - name: CAIRN_LINK_ADVERTISE
              value: $(POD).cairn-nodes:9601
            - {name: CAIRN_SECRET_FILE, value: /etc/cairn-secret/join-secret}
            # "true" lets any pod that reaches the ports read and write without a login.
            - {name: CAIRN_ANONYMOUS, value: "false"}
            # "true" lets Prometheus scrape /metrics without a login.
            - {name: CAIRN_PUBLIC_METRICS, value: "false"}
            # With explicit addresses, the join secret does not end the access that an upgraded
            # cluster has kept.
            - {name: CAIRN_KAFKA_LISTEN, value: ":9092"}
            - {name: CAIRN_ZOOKEEPER_LISTEN, value: ":2181"}
            - {name: CAIRN_HTTP_LISTEN, value: ":9600"}
            # Advertise the pod's DNS name, which is stable when its IP address changes.
            - name: CAIRN_KAFKA_ADVERTISE
              value: $(POD).cairn-nodes.$(NAMESPACE).svc:9092
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: zookeeper, containerPort: 2181}
            - {name: http, containerPort: 9600}
            - {name: nodes, containerPort: 9601}
          # After a power failure, log recovery runs before the node responds.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 900
          readinessProbe:
            httpGet: {path: "/readyz?replicas=in-sync", port: http}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The node uses a quarter of the memory limit and leaves the rest to the page cache.
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /etc/cairn-secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: cairn, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
