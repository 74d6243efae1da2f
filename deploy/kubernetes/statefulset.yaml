apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
spec:
  serviceName: quorum-peers
  # Change this number with deploy/scale.sh.
  replicas: 3
  # Node ids start at 1, and node N is the pod quorum-N.
  ordinals:
    start: 1
  # All pods start at once, because a pod becomes ready only after it has found the cluster. On a
  # first start, the pods therefore need each other.
  podManagementPolicy: Parallel
  # A pause between two pods of a rolling update. Older versions of Kubernetes ignore it with the
  # policy Parallel, so nothing relies on it: readiness and the preStop hook protect the majority.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
  # The volumes hold the logs, so they stay when the pods are deleted.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: quorum
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorum
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7201"
        prometheus.io/path: /metrics
    spec:
      # The preStop hook takes 85 s at most, or 560 s if it must move the replicas of the pod.
      # SIGTERM follows, and the process then ends within 10 s (--shutdown-timeout-ms).
      terminationGracePeriodSeconds: 600
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # If two voters were on one machine, one failure could stop both.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: quorum
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorum
      initContainers:
        - name: format
          image: quorum:latest
          imagePullPolicy: IfNotPresent
          command: ["/bin/bash", "/etc/quorum/format.sh"]
          env: &identity
            - name: NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Newer versions of Kubernetes copy this label from the machine to the pod. Without the
            # label, the value is empty and the node names no rack.
            - name: RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: CLUSTER_ID
              valueFrom:
                configMapKeyRef:
                  name: quorum
                  key: cluster-id
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorum
            - name: config
              mountPath: /etc/quorum
              readOnly: true
            - name: founding
              mountPath: /etc/quorum-founding
              readOnly: true
      containers:
        - name: quorumd
          image: quorum:latest
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - --data-dir=/var/lib/quorum/data
            - --cluster-id=$(CLUSTER_ID)
            - --node-id=$(NODE_ID)
            - --listen-address=0.0.0.0:7101
            - --advertised-address=quorum-$(NODE_ID).quorum-peers.$(NAMESPACE).svc:7101
            - --http-address=0.0.0.0:7201
            - --rack=$(RACK)
            # A node that joins finds the cluster at these addresses. Three are enough, because
            # every node knows the others.
            - "--bootstrap=quorum-1.quorum-peers.$(NAMESPACE).svc:7101,\
              quorum-2.quorum-peers.$(NAMESPACE).svc:7101,\
              quorum-3.quorum-peers.$(NAMESPACE).svc:7101"
          env: *identity
          ports:
            - name: grpc
              containerPort: 7101
            - name: http
              containerPort: 7201
          # Succeeds when the node has read its data directory. A log of tens of gigabytes needs
          # minutes, so the probe allows ten.
          startupProbe:
            grpc:
              port: 7101
              service: startup
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 120
          # Fails when the node's own threads hang. It does not depend on other nodes or on a
          # majority.
          livenessProbe:
            grpc:
              port: 7101
              service: liveness
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Succeeds when the node has caught up and is not stopping. A rolling update waits for
          # this.
          readinessProbe:
            grpc:
              port: 7101
              service: readiness
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          # Kubernetes stops a pod even if a partition then loses its majority. This hook waits
          # until no partition does.
          lifecycle:
            preStop:
              exec:
                command: ["/bin/bash", "/etc/quorum/before-stop.sh"]
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
            limits:
              memory: 1Gi
          securityContext: *confined
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorum
            - name: config
              mountPath: /etc/quorum
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: quorum
        - name: founding
          configMap:
            name: quorum-founding
            optional: true
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 20Gi
