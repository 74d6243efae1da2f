# The number of nodes: 1, or 3 and more. Change it with `helm upgrade` only, because a Job drains
# the nodes that leave before their pods stop.
replicas: 3

# production: each pod gets a machine of its own, one core and 1 GiB of memory.
# small: the pods may share one machine, and each gets a tenth of a core and 512 MiB.
profile: production

# auto: pod 1 founds a cluster if its volume is blank, no other pod has met a cluster, and no mark
#   says that one has existed.
# never: blank volumes only join. Set this after the first start, because it is the only guard that
#   survives a deleted namespace.
founding: auto

# The mark is the ConfigMap NAME-founded, which pod 1 creates when it founds the cluster. It keeps
# the pods from beginning an empty cluster after all volumes were lost.
mark:
  # Turn it off if you may not create a Role.
  enabled: true
  # Also for tls.jwt.kubernetes.
  apiServer: https://kubernetes.default.svc:443

# The first part of all names. Default: the name of the release, with "-quorum" unless it has that
# word. It can never change, because the names of the claims contain it.
fullnameOverride: ""
# Default: the same name. It can never change, because a node refuses the volume of another cluster.
clusterId: ""

image:
  repository: quorum
  # Default: the version of the chart.
  tag: ""
  # sha256:..., in place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
# For example: [{name: registry}]
imagePullSecrets: []

# The volume of each node. Kubernetes refuses to change these in a StatefulSet that exists.
storage:
  size: 20Gi
  # Default: the default class of the cluster.
  className: ""

# A Job creates these topics, and changes their settings. It deletes no topic. A new topic has
# one partition and three replicas, or one replica on one node. For example:
#   - name: orders
#     partitions: 3
#     replicas: 3
#     config: {cleanup.policy: delete, retention.ms: 7d}
topics: []

backup:
  # A CronJob copies all topics into a dated folder on the claim NAME-backups, which outlives the
  # release.
  enabled: false
  schedule: "17 3 * * *"
  # The number of backups that stay.
  keep: 7
  size: 50Gi
  className: ""
  # A claim of your own, in place of NAME-backups.
  existingClaim: ""
  # Suspends the CronJob, and starts the pod NAME-restore, which has the backups at /backups.
  restorePod: false

# Stops all nodes, and starts the pods NAME-recovery-N, which only mount their volumes.
recovery: false

# Lets only the following peers, and the pods of this release, reach the nodes.
networkPolicy:
  enabled: false
  # May use the client port. Default: all pods of the namespace.
  clients:
    - podSelector: {}
  # May use the HTTP port, with /metrics. For example:
  #   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  monitoring: []

# The first two need the Prometheus operator.
monitoring:
  podMonitor: false
  # A PrometheusRule with the alarms of this cluster. It needs the PodMonitor.
  rules: false
  # A ConfigMap with the label grafana_dashboard, which the sidecar of Grafana's chart loads.
  dashboard: false
  # For these three objects, so that your Prometheus selects them. For example: {release: prometheus}
  labels: {}

# Either secretName or certManager turns on TLS and grants. A running cluster needs `mode` too.
tls:
  # A Secret with tls.crt, tls.key and ca.crt, such as the folder of `quorumctl certs node --shared`.
  secretName: ""
  # Lets cert-manager make a CA in this namespace, and the Secret NAME-tls.
  certManager: false
  # The first administrators, such as cn:admin. They count only when the cluster is founded.
  # `kubectl exec NAME-1 -- quorumctl access grant` works without one.
  admins: []
  # The URIs or DNS names that make a certificate a node's, such as a SPIFFE id. The certificate in
  # secretName must have the first one. Default: urn:quorum:CLUSTER:nodes.
  peerNames: []
  # Lets clients use JWTs, such as the tokens of service accounts.
  jwt:
    # The nodes fetch the keys of service accounts from the apiserver, and follow their rotation.
    kubernetes: false
    # For another issuer: a ConfigMap with its public keys as jwks.json. Keep it current.
    keysConfigMap: ""
    issuer: ""
    # Default: NAME.
    audience: ""
  # A running cluster goes through accept, dial, peers and all, with one upgrade for each.
  mode: all
  # audit serves the calls that enforce would refuse, and logs them. accept and dial need it.
  access: enforce

# The time for a pod to stop. A pod waits for all but 30 s of it while a partition needs it.
terminationGracePeriodSeconds: 600
# The time for the nodes that leave to give their replicas away. Give Helm a longer --timeout.
drainTimeout: 30m

# Of the containers of a node. Default: those of the profile.
resources: {}
# Of the containers that run quorumctl.
jobResources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {cpu: "1", memory: 512Mi}

# More flags for `quorumd serve`, such as --move-after-ms=600000. Only the pod checks their
# names: it ends, and its log names the wrong one.
extraFlags: []
# More variables for the container of a node, as in a pod.
extraEnv: []
# More volumes for the pod of a node, and their mounts in its container, as in a pod.
extraVolumes: []
extraVolumeMounts: []

# For all objects and pods.
commonLabels: {}
# For the pods of the nodes.
podLabels: {}
podAnnotations: {}
# Default: the rule of the profile.
affinity: {}
# Default: over the zones, as far as possible.
topologySpreadConstraints: []

# For all pods.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Set the three ids to null on OpenShift, which chooses them itself.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
