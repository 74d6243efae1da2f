# deploy/render.sh has made this file from deploy/chart/templates/disruption.yaml.
# Kubernetes evicts one pod at a time, and only while all others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorum
