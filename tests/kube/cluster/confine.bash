# Keeps the cluster away from the machine. A kubelet expects to own its machine: it would change
# kernel settings, cgroups and routes. These functions run in the first process of new network,
# mount, pid, ipc, uts and cgroup namespaces, before any program of the cluster starts.
# shellcheck shell=bash disable=SC2154

# The root becomes read-only. An empty /run hides the sockets of the machine's services.
confine_files() {
  mount -t proc proc /proc
  mount --bind "${state}" "${state}"
  mount --bind "${state}/var-lib" /var/lib
  mount --bind "${state}/var-log" /var/log
  mount -t tmpfs tmpfs /run
  mount -o remount,bind,ro /
}

# Only the settings of the cluster's own network stay writable. The kubelet refuses to start without
# six other values, so it reads them from plain files, and the kernel keeps its own.
confine_kernel_settings() {
  local setting file
  mount --bind /proc/sys/net /proc/sys/net
  mount --rbind /proc/sys /proc/sys
  mount -o remount,bind,ro /proc/sys
  for setting in kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxbytes=25000000 \
    kernel/keys/root_maxkeys=1000000 vm/overcommit_memory=1 vm/panic_on_oom=0; do
    file="$(mktemp)"
    echo "${setting#*=}" >"${file}"
    mount --bind "${file}" "/proc/sys/${setting%=*}"
  done
}

# /sys becomes read-only, and each hierarchy of cgroups shows only the cluster's own group.
confine_cgroups() {
  local hierarchy group
  mkdir /run/cgroup
  mount -t tmpfs tmpfs /run/cgroup
  while read -r hierarchy group; do
    mkdir "/run/cgroup/${hierarchy}"
    mount --bind "${group}" "/run/cgroup/${hierarchy}"
  done <"${state}/cgroups"
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  mount --move /run/cgroup /sys/fs/cgroup
}

# The network is one bridge for the pods, and has no route out.
confine_network() {
  hostname node
  ip link set lo up
  # Without an address of its own, a bridge takes that of a port, and loses it with the pod.
  ip link add pods address 02:00:00:00:00:01 type bridge
  ip address add "${MACHINE_ADDRESS}/22" dev pods
  ip link set pods up
}

confine() {
  confine_files
  confine_kernel_settings
  confine_cgroups
  confine_network
  # The kubelet shares mounts with containerd. `unshare` has cut their ties to the machine before.
  mount --make-rshared /
  [[ ! -w /etc && ! -w /proc/sys/kernel/pid_max && -z "$(ip route show default)" ]] ||
    die "the cluster is not confined"
}
