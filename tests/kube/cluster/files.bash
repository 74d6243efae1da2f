# The files that the programs of the cluster read: keys, configuration and volumes.
# shellcheck shell=bash disable=SC2154

write_keys() (
  cd "${state}" || exit
  local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 7)
  local signed=(-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE)
  {
    "${new[@]}" -subj /CN=authority -keyout ca.key -out ca.crt &&
      "${new[@]}" "${signed[@]}" -subj /CN=server -keyout server.key -out server.crt \
        -addext "subjectAltName=IP:${MACHINE_ADDRESS}" &&
      "${new[@]}" "${signed[@]}" -subj /O=system:masters/CN=admin -keyout admin.key \
        -out admin.crt &&
      openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
  } 2>log/openssl || die "openssl failed: $(<log/openssl)"
)

# write_configuration DNS_CACHE_SECONDS: copies the files of config/, and fills in their @NAMES@.
write_configuration() {
  local file cache=""
  (($1 == 0)) || cache="cache $1"
  for file in "${here}"/config/*; do
    sed -e "s|@STATE@|${state}|g" -e "s|@ADDRESS@|${MACHINE_ADDRESS}|g" \
      -e "s|@CNI@|$(dirname "$(command -v host-local)")|" -e "s|@OPEN_FILES@|$(ulimit -Hn)|" \
      -e "s|@CACHE@|${cache}|" "${file}" >"${state}/${file##*/}"
  done
  chmod 600 "${state}/kubeconfig"
  mkdir "${state}/cni"
  mv "${state}/pods.conflist" "${state}/cni"
}

# The cluster has no provisioner, so its volumes are folders that exist from the start. Each is
# bound only once, so that a new claim gets a blank one.
print_volumes() {
  local number
  cat <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
  for number in {001..120}; do
    mkdir -p "${state}/volumes/${number}"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local-${number}}
spec:
  storageClassName: local
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: "${state}/volumes/${number}"}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]
END
  done
}
