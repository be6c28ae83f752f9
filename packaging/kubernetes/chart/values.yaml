# docs/deploy/kubernetes.md explains these values.

# Number of nodes. Lowering it drains the surplus nodes before they stop. 0 stops the cluster.
replicas: 3

# Each pod needs a Service. This many more are created in advance, for `kubectl scale`.
spareServices: 2

image:
  repository: cairn
  # Defaults to the version that the chart was packaged with. "latest" is refused.
  tag: ""
  # sha256:…; takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

security:
  # Require TLS and authentication from all clients. Nodes always authenticate each other.
  # false sets anonymous = true, unless settings.anonymous names only some protocols.
  # enabled, acls and admin apply at the installation. Use `cairn security` and `cairn user` later.
  enabled: true
  acls: true
  admin: admin
  # Name of your own Secret with the keys join-secret and admin-password. Required with Argo CD and
  # `helm template`, which would generate new credentials each time.
  existingSecret: ""

persistence:
  size: 10Gi
  # Empty selects the default storage class.
  storageClass: ""

# A node uses a quarter of the memory limit, and leaves the rest to the page cache.
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 512Mi}

# required: one node per machine. preferred: nodes share a machine if they must. none: no rule.
antiAffinity: required

# How long a rolling upgrade waits after a node has caught up, so that clients have reconnected to
# that node before the next one stops.
minReadySeconds: 10

# How long a scale-down may take to drain a node. An ordinary stop takes seconds, or a minute more
# while the Kubernetes API is unreachable.
terminationGracePeriodSeconds: 3600

podDisruptionBudget:
  enabled: true

networkPolicy:
  enabled: true
  # NetworkPolicy peers that may use the client ports. The default is the release's namespace.
  clients:
    - podSelector: {}
  # Further peers that may use only HTTP, such as Prometheus.
  monitoring: []
  # Peers that may use the external listener and mqtt.external. Empty means any address.
  external: []

serviceMonitor:
  # Also serves /metrics without authentication.
  enabled: false
  interval: 30s
  labels: {}

# A second Kafka listener, for clients outside Kubernetes.
external:
  enabled: false
  type: NodePort
  # NodePort: a name or IPv4 address at which clients reach the Kubernetes machines. The bootstrap
  # port is nodePort, and pod N has the port nodePort + 1 + N.
  host: ""
  nodePort: 31090
  # LoadBalancer: the bootstrap address is SERVICE.DOMAIN:9094, and each pod has POD.DOMAIN:9094.
  domain: ""
  annotations: {}

# MQTT on port 1883, which also accepts TLS and WebSocket.
mqtt:
  enabled: false
  # NodePort or LoadBalancer adds a Service for devices outside Kubernetes.
  external: ""
  nodePort: 31883
  annotations: {}

# The schema registry on port 8081.
schemaRegistry:
  enabled: false

# Top-level settings of cairn.toml, such as log-level.
settings: {}
# Broker settings, such as log.retention.hours.
kafka: {}
# Further tables of cairn.toml, such as [connector.NAME].
extraConfig: ""

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
nodeAffinity: {}
tolerations: []
topologySpreadConstraints: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
