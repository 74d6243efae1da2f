# Allows the first start of the cluster. The object may stay: a new cluster is founded only if the
# volumes of all three pods named here are new. See "First start" in the README of the folder above.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorum-founding
  labels:
    app.kubernetes.io/name: quorum
data:
  # The node that founds the cluster. Node N is the pod quorum-N.
  founder: "1"
  # The nodes that must confirm before that they have never met a cluster.
  witnesses: "2 3"
