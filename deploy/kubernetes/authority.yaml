# deploy/render.sh has made this file from deploy/chart/templates/authority.yaml.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorum-rotate
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorum-rotate
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: ["quorum-tls"]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch], resourceNames: [quorum-ca]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorum-rotate
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorum-rotate}
subjects:
  - {kind: ServiceAccount, name: quorum-rotate}
---
# A template for `kubectl create job`, whose Job replaces the generated certificate and its CA. It
# never runs by itself, because clients outside Kubernetes need the new CA from a person.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorum-rotate
  labels:
    app.kubernetes.io/name: quorum-tools
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  schedule: "@yearly"
  suspend: true
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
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
          serviceAccountName: quorum-rotate
          containers:
            - name: quorumctl
              command: ["quorumctl","certs","rotate","quorum-tls","--config-map=quorum-ca","--cluster-id=quorum","--host=quorum,quorum.$(NAMESPACE),quorum.$(NAMESPACE).svc,quorum.$(NAMESPACE).svc.cluster.local,quorum-any,quorum-any.$(NAMESPACE),quorum-any.$(NAMESPACE).svc,quorum-any.$(NAMESPACE).svc.cluster.local,localhost,127.0.0.1","--kube-api=https://kubernetes.default.svc:443","--pause=10m"]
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
              resources:
                limits:
                  cpu: "1"
                  memory: 512Mi
                requests:
                  cpu: 50m
                  memory: 128Mi
              volumeMounts:
                - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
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
