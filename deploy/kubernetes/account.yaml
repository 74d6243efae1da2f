# deploy/render.sh has made this file from deploy/chart/templates/account.yaml.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
automountServiceAccountToken: false
---
# Lets the init container create and read the bootstrap marker ConfigMap. It is in no manifest, so
# that no sync and no uninstall deletes it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorum-mark
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
rules:
  # Kubernetes cannot limit `create` to one name.
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [quorum-founded]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorum-mark
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorum-mark}
subjects:
  - {kind: ServiceAccount, name: quorum}
