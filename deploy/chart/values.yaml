# The number of nodes: 1, or at least 3. Change it only with `helm upgrade`, whose Job drains
# departing nodes before their pods stop.
replicas: 3

# production: one machine, one core and 1 GiB of memory per pod.
# small: pods may share a machine, with 0.1 cores and 512 MiB each.
profile: production

# The settings for the network between the nodes. extraFlags override them.
# default: for any network. To tune failover, put --silence-timeout-ms in extraFlags.
# regions: the default timeouts, and one rack per region. It also sets --watermark-delay-ms=250,
#   whose only purpose is to save messages when many partitions are active.
# zones, halved: a fetch timeout of 600 ms or 1 s instead of 2 s. Not recommended, because it also
#   limits fsyncs. If you go to or from zones, first set halved, and wait until that upgrade has
#   replaced all pods. The chart refuses to skip that step, but cannot check that under Argo CD or
#   `helm rollback`.
# A node's --rack comes from its pod's label topology.kubernetes.io/zone, or with regions from
# topology.kubernetes.io/region. Pods get these labels from the admission plugin PodTopologyLabels,
# which is on by default from Kubernetes 1.35.
tuning: default

# default: a pod stays ready without its peers, so that a lone survivor serves stale reads.
# connected: a pod that is cut off from its peers leaves the client Services after about 15 s. After
#   the loss of a majority no pod is ready, and unready pods block drains. By default both Services
#   are also empty after a power cut from which one machine does not return.
readiness: default

# RollingUpdate: a change of the pods replaces them. From Kubernetes 1.37 on, it stops all unready
#   pods at once, even if they serve.
# OnDelete: a pod changes only when you delete it. Use this during a repair. Set it back once all
#   pods are ready, because `kubectl rollout status` refuses it.
updateStrategy: RollingUpdate

# The client Services: the headless NAME, and NAME-any with its cluster IP.
service:
  # Whether they list unready pods. A pod that starts while another is down is unready, but serves.
  # auto: only NAME does, unless readiness is connected.
  # always: both do, so some connections to NAME-any fail while a pod is down.
  # never: neither does, so both can be empty while a majority runs.
  unreadyPods: auto
  # Declares their port as TCP instead of HTTP/2. TLS implies it. A service mesh always needs this.
  # Nodes and libraries dial pod IPs, for which Istio uses mTLS only on TCP ports. Istio also
  # forbids two protocols on one port of a pod:
  # https://istio.io/latest/docs/reference/config/analysis/ist0116/
  # Tell a gateway in its own configuration to use HTTP/2. Use native sidecars, because the init
  # container needs the network, and Jobs must end. Turn off the mesh's retries
  # (docs/client-contract.md, "Proxies that retry").
  tcp: false

# auto: pod 1 bootstraps a new cluster only if its volume is empty, no peer has ever joined one,
#   and the ConfigMap NAME-founded is absent.
# never: empty volumes only join. Set this after the first start, because it is the only guard that
#   survives a deleted namespace. A new release then needs --set founding=auto for its install.
founding: auto

# The mark is the ConfigMap NAME-founded, which pod 1 creates at bootstrap. It prevents a second,
# empty bootstrap after all volumes are lost.
mark:
  # Disable it if you cannot create a Role. Without tls.generate, that also disables `grants`, and
  # the ConfigMap of tls.certManager.
  enabled: true
  # Also used by grants, clientNamespaces and the values of tls.
  apiServer: https://kubernetes.default.svc:443

# NAME, the prefix of all object names. Default: the release name, plus "-quorum" unless it contains
# that word. Never change it, because the claims are named after it. It may have 40 characters.
fullnameOverride: ""
# Default: NAME. Never change it, because a node rejects another cluster's volume.
# If the Secret NAME-tls is left from a cluster with another id, the nodes exit with "has no name of
# --peer-names". Set that id to resume the cluster, or install under another name.
clusterId: ""
# The DNS suffix of this Kubernetes cluster, for certificates and clientNamespaces. Nodes need DNS
# only at the first start and after all pods stop at once, when a 30 s cache can cost a minute.
clusterDomain: cluster.local

image:
  repository: quorum
  # Default: the chart's version.
  tag: ""
  # sha256:..., which overrides the tag.
  digest: ""
  pullPolicy: IfNotPresent
# For example: [{name: registry}]
imagePullSecrets: []

# Each node's volume. These values are immutable in an existing StatefulSet.
storage:
  size: 20Gi
  # Default: the default StorageClass.
  className: ""

# A Job creates these topics and applies their settings, but deletes none. The defaults are one
# partition and replication factor 3 (1 on a single node). For example:
#   - name: orders
#     partitions: 3
#     replicas: 3
#     config: {cleanup.policy: delete, retention.ms: 7d}
#   - name: cfg
#     config: {cleanup.policy: compact, key.partitioner: murmur2, segment.bytes: 4MiB, history.ms: 1d}
# A crashed owner's partitions fail over after 10 s. For consumer groups and owners that use their
# fencing token, set `lead.grace.ms: 300`. history.ms keeps up to 256 MiB unless history.bytes is set.
# For TTLs and locks, use another topic like cfg, with `key.leases: true` and without history.ms.
# `key.partitioner: prefix` keeps keys with the same first component in one partition, and
# `deletion.protection: true` refuses to delete or replace a topic.
# The Job refuses a changed `partitions` or `replicas`: raise those with `quorumctl topic alter`,
# and then update the file.
topics: []

# The same Job adds these ACL entries, and revokes each one that leaves the list, whoever first added
# it. Entries that were never listed stay. The ConfigMap NAME-granted records the list, and outlives
# the release. The Job applies it only while tls.mode is peers or all. For example:
#   - {principal: "jwt:system:serviceaccount:shop:api", role: write, topic: orders}
#   - {principal: "cn:monitor", role: observe}
# `quorumctl access grant --help` explains principals, roles and patterns.
grants: []

# The namespaces of applications, which must exist. Each gets the ConfigMap NAME-ca, and a Service
# NAME that leads to this cluster. The NetworkPolicy admits their pods to the client port. The
# Deployment NAME-ca updates each ConfigMap within 10 s of a change of the CA. For example: [shop]
clientNamespaces: []

backup:
  # A CronJob backs up all topics and ACL entries to the claim NAME-backups, which outlives the
  # release.
  enabled: false
  # A disaster loses the records since the last completed run. "* * * * *" backs up each minute.
  # Runs never overlap: the next one waits, and further ones are skipped.
  schedule: "17 3 * * *"
  # The number of backups to retain. With a backup each minute, 60 reach back one hour.
  keep: 7
  # Ends a run after this time, so that a stuck pod does not block later runs. Set it well above
  # your longest backup. 0 means no limit.
  activeDeadlineSeconds: 0
  size: 50Gi
  className: ""
  # An existing claim to use instead of NAME-backups. It must be in the release's namespace. Only
  # one machine can mount NAME-backups at a time, so another release's backups may wait meanwhile.
  existingClaim: ""
  # Suspends the CronJob, and starts the pod NAME-restore, which mounts the backups at /backups.
  # `topics` and `grants` wait meanwhile, so that a new cluster takes no write before its restore.
  # Its /tmp is read-only, so a tar stream needs --temp-dir=/backups. quorumctl cannot stream a
  # backup that is already on the claim. To copy those, mount the claim in a pod that has tar.
  restorePod: false

# Stops all nodes, and starts the pods NAME-recovery-N, which only mount their volumes.
recovery: false

# Restricts ingress to this release's pods and the peers below.
networkPolicy:
  # true, false, or auto: on with the certificate of tls.generate.
  enabled: auto
  # A list of peers that may use the client port. auto: all pods of the namespace if `enabled` is
  # true, and otherwise everybody, because TLS and ACLs guard that port.
  clients: auto
  # May use the HTTP port, with /metrics. With a policy, monitoring.podMonitor and the pods'
  # prometheus.io annotations need this. For example:
  #   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
  monitoring: []

# The first two need the Prometheus operator. Without it, the alerts need a separate job with
# "quorum" in its name. Pod annotations expose port 7201 once networkPolicy.monitoring is set.
monitoring:
  podMonitor: false
  # A PrometheusRule with this cluster's alerts. It needs the PodMonitor. The alert
  # QuorumBackupOverdue needs kube-state-metrics.
  rules: false
  # A ConfigMap with the label grafana_dashboard, for Grafana's sidecar.
  dashboard: false
  # Labels by which your Prometheus selects these objects. For example: {release: prometheus}
  labels: {}

# Each of generate, secretName and certManager enables mTLS and ACLs. A running cluster without TLS
# also needs `mode`.
tls:
  # Unless secretName or certManager is set, a Job creates the Secret NAME-tls with a certificate for
  # ten years, and the ConfigMap NAME-ca for clients. It keeps those that exist, and both outlive the
  # release. The CA's key is discarded, so clients use tokens.
  # false: no TLS, so anyone who reaches a pod has full access.
  # A cluster of one node cannot undo an accidental upgrade to TLS, because its node then refuses to
  # start without TLS. Leave this true there, and set tls.mode=peers,tls.access=audit to serve its
  # plaintext clients again.
  generate: true
  # A Job from the CronJob NAME-rotate replaces the generated certificate and its CA in three steps,
  # with this pause between them. The kubelet needs up to two minutes to update a pod's files.
  rotationPause: 10m
  # A Secret with tls.crt, tls.key and ca.crt, as written by `quorumctl certs node --shared`.
  secretName: ""
  # Has cert-manager create and renew a CA and the Secret NAME-tls in this namespace. The CA lasts ten
  # years, and the Certificate 90 days. The Deployment NAME-ca keeps the ConfigMap NAME-ca current.
  # For another issuer, copy the last Certificate in templates/certificates.yaml, set secretName
  # instead, and list this namespace in clientNamespaces.
  certManager: false
  # The first administrators, such as cn:admin. Applied only at bootstrap.
  # `kubectl exec NAME-1 -- quorumctl access grant` works without one.
  admins: []
  # The URIs or DNS names that identify a node certificate, such as a SPIFFE id. The certificate in
  # secretName must have the first one. Default: urn:quorum:CLUSTER:nodes.
  peerNames: []
  # JWT authentication, for example with service account tokens.
  jwt:
    # Accepts the tokens of service accounts. The nodes fetch the signing keys from the apiserver,
    # and follow their rotation. true, false, or auto: on with the certificate of `generate`, unless
    # keysConfigMap is set.
    kubernetes: auto
    # For another issuer: a ConfigMap with its public keys as jwks.json. Keep it current.
    keysConfigMap: ""
    # Default with `kubernetes`: the issuer of the node's own token.
    issuer: ""
    # Default: NAME.
    audience: ""
  # Migrate a running cluster through accept, dial, peers and all, one upgrade each.
  mode: all
  # audit logs and serves the calls that enforce would deny. accept and dial need it.
  access: enforce

# The preStop hook waits up to this time minus 30 s while a partition needs the pod. It then gives
# up, with a FailedPreStopHook event.
terminationGracePeriodSeconds: 600
# The time limit for draining departing nodes. Give Helm a longer --timeout.
drainTimeout: 30m

# For a node's containers. Default: set by the profile. The profiles set no CPU limit, so a node
# starts one node shard per two machine cores. On large machines, set a limit here, or --shards in
# extraFlags.
resources: {}
# Each node's memory for keys and leases, such as 256Mi. Default: an eighth of its memory limit.
# Raise that limit by as much as you add here.
tableMemory: ""
# For the containers that run quorumctl.
jobResources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {cpu: "1", memory: 512Mi}

# Extra flags for `quorumd serve`, such as --compress-batches=true. The chart does not check their
# names; an unknown flag makes the pod exit and log it.
extraFlags: []
# Extra environment variables for the node container.
extraEnv: []
# Extra volumes for node pods, and their mounts in the node container. For a public certificate on
# the client port, mount it here, and add --client-tls-dir=PATH to extraFlags.
extraVolumes: []
extraVolumeMounts: []

# For all objects and pods.
commonLabels: {}
# For node pods. A pod's containers share a PID namespace, because PID 1 would miss an early
# SIGTERM. An injected sidecar with the same user can therefore read the node's files through /proc.
podLabels: {}
podAnnotations: {}
# Default: set by the profile. With any affinity, separate machines are only preferred, unless you
# give a podAntiAffinity. To choose a node pool and still require them, use nodeSelector.
affinity: {}
# Default: best-effort spread over zones, or over regions with that tuning.
topologySpreadConstraints: []

# For all pods. They prefer x86-64 machines, because others must emulate the image. If your Arm
# machines cannot, select `kubernetes.io/arch: amd64`.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Set the three ids to null on OpenShift, which assigns them. Helm 4.2 ignores these nulls in the
# values of a parent chart.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
