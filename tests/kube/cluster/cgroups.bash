# The cgroups of the cluster: one in each hierarchy, below that of the caller, so that the caller's
# limits hold for the cluster too. The file `cgroups` has a line "HIERARCHY GROUP" for each.
# shellcheck shell=bash disable=SC2154

make_cgroups() {
  local controllers own hierarchy group
  while IFS=: read -r _ controllers own; do
    hierarchy="${controllers#name=}"
    hierarchy="${hierarchy:-unified}"
    [[ -d "/sys/fs/cgroup/${hierarchy}" ]] || continue
    group="/sys/fs/cgroup/${hierarchy}${own%/}/${state##*/}"
    mkdir "${group}"
    echo "${hierarchy} ${group}" >>"${state}/cgroups"
    if [[ ",${controllers}," == *,cpuset,* ]]; then
      # A new cpuset is empty, and takes no process until it has cores and memory.
      cat "${group}/../cpuset.cpus" >"${group}/cpuset.cpus"
      cat "${group}/../cpuset.mems" >"${group}/cpuset.mems"
    fi
    if [[ ",${controllers}," == *,cpu,* ]]; then
      # The default would give the whole cluster the weight of one process.
      echo 4096 >"${group}/cpu.shares"
    fi
  done </proc/self/cgroup
}

join_cgroups() {
  local group
  while read -r _ group; do echo "${BASHPID}" >"${group}/cgroup.procs"; done <"${state}/cgroups"
}

# The kernel refuses to remove a group that has a process, so this also waits for the cluster's end.
remove_cgroups() {
  local group
  [[ -f "${state}/cgroups" ]] || return 0
  while read -r _ group; do
    await 60 "end of ${group}" find "${group}" -depth -type d -delete
  done <"${state}/cgroups"
}
