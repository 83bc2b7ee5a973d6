# SPDX-License-Identifier: Apache-2.0
# docs/guide/containers.md explains how to use the chart.

# Only a parent chart reads this, through "condition: kvd.enabled".
enabled: true

# scripts/image builds the image. Push it to your registry, and name it here.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes. Drain the highest ones before you lower it.
replicas: 3

# These two are read only when the cluster is formed. A cluster of one or two nodes gets a factor of 3 with its third node.
replicationFactor: 3
partitions: 1024

# Each region is a release of its own, with its own name. replicationFactor is then the number of replicas in this region.
region:
  name: ""
  # Peer addresses of pods in another region. With these, the release joins that cluster instead of forming one.
  seeds: []

# Set secretName or certManager.enabled, or turn TLS off on a trusted network.
tls:
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. The guide lists the names that the certificate needs.
  secretName: ""
  certManager:
    enabled: false
    # Like {name: my-ca, kind: Issuer}. Empty: the chart creates a CA for this cluster.
    issuerRef: {}
    # Further DNS names or IPv4 addresses in the certificate, like that of a load balancer.
    sharedNames: []

auth:
  # A Secret with admin-password, and with peer-secret (without TLS), archiver-password (with the archiver) and
  # monitor-password (with the PodMonitor). Empty: the chart generates one, which needs "helm install" or "helm upgrade".
  secretName: ""

encryption:
  # A Secret whose entry "key" has 64 hexadecimal digits. It turns on encryption at rest. Set it at installation.
  secretName: ""

redis:
  enabled: true
  # Sentinel names the pods, which resolve only inside Kubernetes. For Sentinel clients outside, set env.KVD_ADVERTISE_REDIS.
  serviceType: ClusterIP
  serviceAnnotations: {}

# Kubernetes does not let an upgrade change these.
storage:
  size: 10Gi
  className: ""

# kvd sizes its caches and shards by the limits.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Further settings of the nodes, like KVD_LOG_FORMAT: json.
env: {}

spread:
  # DoNotSchedule or ScheduleAnyway. The latter also suits a test cluster with fewer machines than replicas.
  machines: DoNotSchedule
  zones: ScheduleAnyway
  # kvd takes a node's zone from the pod's label topology.kubernetes.io/zone. If your Kubernetes does not set that label,
  # true reads it from the Node, with a ClusterRole that may get Nodes.
  zoneFromNode: false

# With OnDelete an upgrade restarts no pod, and each gets its new settings when you delete it. Use it to repair pods that are down.
updateStrategy: RollingUpdate

# How long a pod that is told to stop waits until the others have their quorums without it.
stopWaitSeconds: 300

archiver:
  enabled: false
  # s3://bucket/prefix, or file:///archive/NAME together with claimName.
  url: ""
  # An existing PersistentVolumeClaim, mounted at /archive.
  claimName: ""
  # A Secret whose entries become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL.
  envSecretName: ""
  # An existing ServiceAccount whose web identity replaces the keys, as with IAM roles for service accounts on EKS.
  serviceAccountName: ""
  # A Secret whose entry "key" encrypts the archive. Required with encryption at rest.
  keySecretName: ""
  # Further flags of kvctl archive run, like [--keep, 30d].
  flags: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# Objects of the Prometheus operator. The rules cover all kvd clusters, so enable them in one release only.
prometheus:
  podMonitor: false
  rules: false
  labels: {}

# The volume and the secrets are accessible through fsGroup. Where the platform assigns IDs, set the three to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
