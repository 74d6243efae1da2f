# Tells whether this machine can run the cluster, and reports it if not.
# shellcheck shell=bash

# obstacle CGROUP_ROOT SCRATCH: prints why this machine cannot run the cluster, or nothing.
obstacle() {
  if [[ -e "$1/cgroup.controllers" ]]; then
    echo "this machine has cgroup v2, and the cluster's confinement supports only v1"
  elif ! grep -qx "machine = $(uname -m)" third_party/toolchain/platform.ini; then
    echo "the image is for another processor"
  elif ((EUID != 0)); then
    echo "a kubelet needs root's rights"
  elif ! command -v apt-get >/dev/null; then
    echo "containerd and runc come from apt"
  elif [[ ! -w "$1/memory" ]]; then
    echo "the cluster's confinement needs a writable cgroup v1 in $1"
  elif ! unshare --net --mount --pid --ipc --uts --cgroup --fork true 2>/dev/null; then
    echo "root may not make namespaces here"
  elif [[ "$(stat -f -c %T "$2")" == overlayfs ]]; then
    echo "containerd cannot keep images on an overlay; set TMPDIR to another file system"
  fi
}

# report_skip REASON: the first line counts in the summary of a stage. The second becomes a
# warning on the page of a GitHub run.
report_skip() {
  echo "1 skipped, THE CHART HAS NOT RUN ON KUBERNETES, because $1"
  [[ -z "${GITHUB_ACTIONS:-}" ]] || echo "::warning title=The chart has not run on Kubernetes::$1"
}
