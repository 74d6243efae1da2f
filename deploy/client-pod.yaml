# A client that has no secret of its own. Its principal is
# jwt:system:serviceaccount:NAMESPACE:client. The pod only waits; put your program in its place.
# It runs in the cluster's namespace, and in each one of the chart's value clientNamespaces.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: client
---
apiVersion: v1
kind: Pod
metadata:
  name: client
spec:
  serviceAccountName: client
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: client
      image: quorum:0.11.0
      command: [quorumd, idle]
      env:
        - {name: QUORUM_BOOTSTRAP, value: "quorum:7101"}
        - {name: QUORUM_TLS_DIR, value: /etc/quorum-ca}
        # The nodes advertise the addresses of their pods, which no certificate can name.
        - {name: QUORUM_TLS_SERVER_NAME, value: quorum}
        - {name: QUORUM_TOKEN_FILE, value: /var/run/quorum/token}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: ca, mountPath: /etc/quorum-ca, readOnly: true}
        - {name: token, mountPath: /var/run/quorum, readOnly: true}
  volumes:
    - name: ca
      configMap: {name: quorum-ca}
    # The kubelet renews this token. The apiserver refuses it, because it has another audience.
    - name: token
      projected:
        sources:
          - serviceAccountToken: {path: token, audience: quorum, expirationSeconds: 3600}
