# The number of nodes. Change it with `helm upgrade`: shards move to new nodes, and nodes are drained before they are
# removed. A cluster of three or more nodes tolerates the failure of any one.
replicas: 3
# Lowering `replicas` fails if the data would not fit on the remaining nodes. Set this to try anyway, as for a full cache.
forceShrink: false

image:
  repository: troupe # the repository that you pushed the image to
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# Both values apply only when the cluster is bootstrapped. Shards split as the cluster grows. The default of 0 lets the
# first node choose the number of shards that suits its CPUs.
shards: 0
replicationFactor: 2

# Additional flags for `troupe node`, such as maxmemory: 2gb. Quote numbers, "yes" and "no".
config: {}

# Secrets that you do not provide are generated on the first install and then reused. Tools that only render the chart
# (helm template, Argo CD) would generate new ones each time, so set both existingSecret values for them.
auth:
  # Changing this does not change the password of a running cluster; see "Rotate a password" in the security guide.
  password: ""
  user: "" # if you disable the default user, an administrator with this password, for scaling down and `kubectl exec`
  existingSecret: "" # must contain the key "password"
# Authentication and encryption between nodes.
tls:
  existingSecret: "" # must contain cluster-secret (openssl rand -base64 32), ca.crt, tls.crt and tls.key
  name: troupe-node # the name that tls.crt is issued for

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

service:
  type: ClusterIP
  annotations: {}

bind: 0.0.0.0 # must include 127.0.0.1, through which a terminating pod asks whether it may stop
ports:
  redis: 6379
  clusterMode: 7579 # for cluster-mode (Redis Cluster) clients
  console: 9121
  gossip: 7946
  actor: 8609
  peer: 8729

# The maximum time that a terminating pod waits until the cluster can spare it. It then stops regardless. The last pods
# can take this long when all are deleted at once.
stopWaitSeconds: 300
# The maximum time for that wait and for the handoff of the pod's shards. It exits as soon as it has finished.
terminationGracePeriodSeconds: 3600

resources: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {} # by default, pods prefer to run on different machines
