# deploy/render.sh has made this file from deploy/chart/templates/statefulset.yaml.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
  # The chart reads this at the next upgrade, to refuse an accidental change of the certificate.
  annotations: {quorum.io/certificate: generated}
spec:
  serviceName: quorum-peers
  replicas: 3
  # Pod N is node N, and node ids start at 1.
  ordinals: {start: 1}
  # A pod becomes ready only with a majority, so no pod may wait for another to be ready.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # Without this, Kubernetes 1.37 recreates an unready pod from the old template, endlessly.
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: quorum
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorum
        app.kubernetes.io/instance: "quorum"
        app.kubernetes.io/part-of: quorum
      annotations:
        kubectl.kubernetes.io/default-container: quorumd
    spec:
      serviceAccountName: quorum
      terminationGracePeriodSeconds: 600
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Keeps the program from being PID 1. Linux drops a SIGTERM that reaches PID 1 before it handles
      # signals, so a pod deleted while it starts would stay for the whole grace period.
      shareProcessNamespace: true
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        # The image is for x86-64. This is no requirement, because an Arm machine may emulate it.
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference:
                matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [amd64]}]
        # Two voters on one machine would fail together.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app.kubernetes.io/name: quorum}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: quorum}}
      initContainers:
        # Formats an empty volume, and leaves a formatted one unchanged.
        - name: format
          command: [quorumd, format]
          args:
            - --data-dir=/var/lib/quorum/data
            - "--cluster-id=quorum"
            - --node-id=$(QUORUM_NODE_ID)
            - --founder=1@quorum-1.quorum-peers.$(NAMESPACE).svc:7301
            - --found-with=quorum-2.quorum-peers.$(NAMESPACE).svc:7201,quorum-3.quorum-peers.$(NAMESPACE).svc:7201
            - --also-ask=quorum-peers.$(NAMESPACE).svc:7201
            - --founding-mark=quorum-founded
            - --kube-api=https://kubernetes.default.svc:443
          image: quorum:0.11.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: QUORUM_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorum}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      containers:
        - name: quorumd
          args:
            - serve
            - --data-dir=/var/lib/quorum/data
            - "--cluster-id=quorum"
            - --node-id=$(QUORUM_NODE_ID)
            - --listen-address=[::]:7101
            - --http-address=[::]:7201
            # A cached DNS name would resolve to the pod's previous address.
            - --advertised-address=$(POD_IP):7101
            - --bootstrap=quorum-1.quorum-peers.$(NAMESPACE).svc:7301,quorum-2.quorum-peers.$(NAMESPACE).svc:7301,quorum-3.quorum-peers.$(NAMESPACE).svc:7301
            - --rack=$(RACK)
            - --tls-dir=/etc/quorum-tls
            - --tls-mode=all
            - --access=enforce
            - --peer-listen-address=[::]:7301
            - --peer-advertised-address=$(POD_IP):7301
            - --jwt-kube-api=https://kubernetes.default.svc:443
            - "--jwt-audience=quorum"
          image: quorum:0.11.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: QUORUM_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # Empty unless Kubernetes copies this label from the machine to the pod.
            - name: RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            # For the preStop hook, and for `kubectl exec`.
            - {name: QUORUM_BOOTSTRAP, value: "127.0.0.1:7301"}
            - {name: QUORUM_TLS_DIR, value: /etc/quorum-tls}
            - {name: QUORUM_TLS_SERVER_NAME, value: "urn:quorum:quorum:nodes"}
            - {name: QUORUM_DIRECT, value: "1"}
          ports:
            - {name: grpc, containerPort: 7101}
            - {name: http, containerPort: 7201}
            - {name: peer, containerPort: 7301}
          # A node may need minutes to read a large data directory.
          startupProbe:
            httpGet: {port: 7201, path: /livez}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 600
          # Fails only if the node's own threads hang, and never because of other nodes.
          livenessProbe:
            httpGet: {port: 7201, path: /livez}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Succeeds when the node has caught up. Rolling updates and evictions wait for that.
          readinessProbe:
            httpGet: {port: 7201, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          # Kubernetes stops a pod even if a partition then loses its majority, so the pod waits here.
          # A hook expands no variable, so the command reads QUORUM_NODE_ID itself.
          lifecycle:
            preStop:
              exec:
                command:
                  - quorumctl
                  - node
                  - prepare-stop
                  - --http=127.0.0.1:7201
                  - --timeout=570s
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorum}
            - {name: tls, mountPath: /etc/quorum-tls, readOnly: true}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: "quorum-tls"
            defaultMode: 288
        # The init container gets this token for the marker ConfigMap, the node only for tls.jwt.kubernetes.
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
  # This template is immutable, so it has no labels. The apiserver adds the
  # kind itself, and Argo CD would report its absence as a difference.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
