apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: "unix://@STATE@/containerd.sock"
authentication: {x509: {clientCAFile: "@STATE@/ca.crt"}}
tlsCertFile: "@STATE@/server.crt"
tlsPrivateKeyFile: "@STATE@/server.key"
clusterDomain: cluster.local
clusterDNS: ["@ADDRESS@"]
resolvConf: ""
cgroupDriver: cgroupfs
# The kubelet must take the machine as it is.
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: @OPEN_FILES@
makeIPTablesUtilChains: false
failSwapOn: false
volumePluginDir: "@STATE@/scratch/plugins"
# A disk that others have filled must cost no image and no pod.
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
