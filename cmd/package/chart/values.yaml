# The number of nodes. Change it with `helm upgrade`: shards move to new nodes, and nodes are drained before they are
# removed. A cluster of three or more nodes tolerates the failure of any one.
replicas: 3
# Lowering `replicas` fails if the data would not fit on the remaining nodes, or be left in one pod without persistence.
# Set this to try anyway, as for a full cache.
forceShrink: false
# The resources of the job that drains the nodes.
shrinkResources:
  requests: {cpu: 50m}
  limits: {cpu: 500m, memory: 128Mi}

# A node sets maxmemory to at most 70% of its memory limit, unless `config` has a value. Kubernetes requests as
# much memory as the limit, unless you set a request.
resources:
  requests: {cpu: 250m}
  limits: {memory: 1Gi}

image:
  repository: troupe # the repository that you pushed the image to
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# Both values apply only when the cluster is bootstrapped. Shards split as the cluster grows. The default of 0 lets the
# first node choose the number of shards that suits its CPUs.
shards: 0
replicationFactor: 2

# Additional flags for `troupe node`, such as maxmemory-policy: allkeys-lru. Those that the chart sets are refused.
# The chart does not check the others: a pod with a wrong one logs it and exits, which stops the update.
config: {}

# Secrets that you do not provide are generated on the first install and then reused. Tools that only render the chart
# (helm template, Argo CD) would generate new ones each time, so set every existingSecret value for them.
auth:
  # This is used only when the secret is created. To change it later, see "Rotate a password" in the security guide.
  password: ""
  user: "" # if you disable the default user, an administrator with this password, for scaling down and `kubectl exec`
  existingSecret: "" # must contain the key "password"
# Authentication and encryption between nodes.
tls:
  existingSecret: "" # must contain cluster-secret (openssl rand -base64 32), ca.crt, tls.crt and tls.key
  name: troupe-node # the name that tls.crt is issued for
# TLS for clients, on both client ports and on the console. Plaintext connections are then refused.
clientTLS:
  enabled: false
  # A secret with ca.crt, tls.crt and tls.key, as cert-manager writes it. The certificate must be valid for the name
  # SERVICE.NAMESPACE.svc. Renewals need no restart.
  existingSecret: ""
  requireClientCertificates: false # signed by ca.crt; tls.crt must then be valid as a client certificate too

# An upgrade cannot change these values; for larger volumes, see "On Kubernetes" in the scaling guide.
persistence:
  enabled: true # if false, replication protects the data from the loss of one pod, but not of all pods
  size: 8Gi
  storageClass: ""

# Continuous backup is off unless url is set.
backup:
  url: "" # s3://bucket/prefix, or a directory under /backup if existingClaim is set
  existingClaim: "" # a ReadWriteMany claim, which every pod mounts at /backup
  s3:
    region: ""
    endpoint: "" # for a server other than Amazon S3, such as https://s3.example.com
    # A secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Pods read it only when they start. To use a
    # role instead, leave this empty and set serviceAccountName.
    existingSecret: ""
    caSecret: "" # a secret with the key ca.crt, if the endpoint has a private certificate authority
serviceAccountName: "" # an existing service account for the nodes

metrics:
  serviceMonitor:
    enabled: false # for the Prometheus operator
    labels: {}
  rules:
    enabled: false # a PrometheusRule with the output of `troupe metrics rules`
    labels: {}
  dashboard:
    enabled: false # a ConfigMap for the sidecar of Grafana's chart
    labels: {grafana_dashboard: "1"}

# If this is enabled, only the pods of this release and the listed peers can connect.
networkPolicy:
  enabled: false
  clientsFrom: [] # entries of a NetworkPolicy's `from`, such as {podSelector: {}} for the whole namespace
  consoleFrom: [] # the same for the console and its metrics

service:
  type: ClusterIP
  annotations: {}

clusterDomain: cluster.local
bind: 0.0.0.0
ports:
  redis: 6379
  clusterMode: 7579 # for cluster-mode (Redis Cluster) clients
  console: 9121
  gossip: 7946 # cannot be changed by an upgrade
  actor: 8609
  peer: 8729

# A terminating pod waits until the cluster can spare it, and then hands off its shards. It exits as soon as it has
# finished. Kubernetes kills it after this time, so the default is a week.
terminationGracePeriodSeconds: 604800

# The label of a pod that names its zone. Troupe keeps a shard and its replicas in different zones. From version 1.35 on,
# Kubernetes copies this label from the pod's machine. Earlier versions need an admission controller that does so.
zoneLabel: topology.kubernetes.io/zone
topologySpreadConstraints: [] # by default, pods prefer an even spread over the zones
affinity: {} # by default, pods prefer to run on different machines
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
