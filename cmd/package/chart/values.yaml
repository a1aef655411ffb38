# How many nodes there are. Change it with `helm upgrade`: new nodes get their share of the keys, and those that
# go hand theirs over first. With three or more, any one may fail.
replicas: 3

image:
  repository: troupe # where you have pushed the image
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []

# These two count when the cluster is founded. No more nodes than shards can have keys.
shards: 16
replicationFactor: 2

# Other flags of `troupe node`, such as maxmemory: 2gb. Write numbers and yes or no in quotes.
config: {}

# Secrets that are not given are made at the first install, and kept. Tools that only render the chart
# (helm template, Argo CD) would make new ones each time: give them both existingSecret.
auth:
  password: ""
  existingSecret: "" # with the key password
# Between nodes.
tls:
  existingSecret: "" # with cluster-secret (openssl rand -base64 32), ca.crt, tls.key, and tls.crt for this name:
  name: troupe-node

persistence:
  enabled: true # false: keys outlive any one pod, as others have copies, but not all pods at once
  size: 8Gi
  storageClass: ""

metrics:
  serviceMonitor:
    enabled: false # for the Prometheus operator
    labels: {}

service:
  type: ClusterIP
  annotations: {}

bind: 0.0.0.0
ports:
  redis: 6379
  clusterMode: 7579 # for clients that are made for a Redis Cluster
  console: 9121
  gossip: 7946
  actor: 8609
  peer: 8729

# How long a pod may take to hand its keys over. It ends as soon as that is done.
terminationGracePeriodSeconds: 3600

resources: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {} # none: pods prefer different machines
