# deploy/render.sh has made this file from deploy/chart/templates/services.yaml.
# Gives each pod a name. Unready pods have one too, because they become ready only after they have
# found each other.
apiVersion: v1
kind: Service
metadata:
  name: quorum-peers
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorum
  ports:
    # Nodes dial pod IPs, for which Istio uses mTLS only on the TCP ports of a headless Service.
    - {name: grpc, port: 7101, appProtocol: tcp}
    - {name: tcp-http, port: 7201, appProtocol: tcp}
    - {name: peer, port: 7301, appProtocol: tcp}
---
# The addresses of the pods under one name, for clients that choose a node themselves.
apiVersion: v1
kind: Service
metadata:
  name: quorum
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  clusterIP: None
  # A pod that starts while another is down serves clients, but stays unready to halt updates.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorum
  ports:
    - {name: grpc, port: 7101, appProtocol: tcp}
---
# One address that leads to any ready pod. It never changes, so no DNS cache can make it stale.
apiVersion: v1
kind: Service
metadata:
  name: quorum-any
  labels:
    app.kubernetes.io/name: quorum
    app.kubernetes.io/instance: "quorum"
    app.kubernetes.io/part-of: quorum
spec:
  selector:
    app.kubernetes.io/name: quorum
  ports:
    - {name: grpc, port: 7101, appProtocol: tcp}
