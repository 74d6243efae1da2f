# deploy/render.sh has made this file from deploy/chart/templates/topics.yaml.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorum-topics
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorum-topics
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
data:
  grants.json: |
    {
      "grants": []
    }
  # `kubectl apply` keeps the Jobs of earlier values, so a return to those values would run none.
  old-jobs: app.kubernetes.io/name=quorum-tools,quorum.io/values,quorum.io/values!=e89fa03e
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorum-topics
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
rules:
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch], resourceNames: [quorum-granted]}
  - {apiGroups: [batch], resources: [jobs], verbs: [deletecollection]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorum-topics
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorum-topics}
subjects:
  - {kind: ServiceAccount, name: quorum-topics}
---
# Applies the values `topics` and `grants`.
apiVersion: batch/v1
kind: Job
metadata:
  name: quorum-topics-e89fa03e
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
    quorum.io/values: "e89fa03e"
spec:
  # About a day of retries, because no upgrade with the same values runs a failed Job again.
  backoffLimit: 240
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorum-tools
        app.kubernetes.io/instance: "quorum"
        app.kubernetes.io/part-of: quorum
    spec:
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
      restartPolicy: Never
      serviceAccountName: quorum-topics
      containers:
        - name: grants
          command: ["quorumctl","access","sync","/etc/quorum/grants.json","--config-map=quorum-granted","--delete-jobs=$(OLD_JOBS)","--kube-api=https://kubernetes.default.svc:443","--timeout=10m"]
          image: quorum:0.11.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - name: QUORUM_BOOTSTRAP
              value: quorum-peers:7301
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: QUORUM_TLS_DIR, value: /etc/quorum-tls}
            - {name: QUORUM_TLS_SERVER_NAME, value: "urn:quorum:quorum:nodes"}
            - {name: QUORUM_DIRECT, value: "1"}
            - name: OLD_JOBS
              valueFrom:
                configMapKeyRef:
                  key: old-jobs
                  name: quorum-topics
          resources:
            limits:
              cpu: "1"
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            - {name: files, mountPath: /etc/quorum}
            - {name: tls, mountPath: /etc/quorum-tls, readOnly: true}
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        - name: files
          configMap:
            name: quorum-topics
        - name: tls
          secret:
            secretName: "quorum-tls"
            defaultMode: 288
