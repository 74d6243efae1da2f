# deploy/render.sh has made this file from deploy/chart/templates/networkpolicy.yaml.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorum
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7101}, {port: 7201}, {port: 7301}]
      from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: quorum}}
        - podSelector: {matchLabels: {app.kubernetes.io/name: quorum-tools}}
    # TLS and ACLs guard this port.
    - ports: [{port: 7101}]
