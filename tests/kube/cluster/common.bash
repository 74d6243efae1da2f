# Shared by the scripts of this folder. They keep all files of a cluster in the folder `state`.
# shellcheck shell=bash disable=SC2034,SC2154

# The address of the machine in the cluster's own network.
MACHINE_ADDRESS=10.244.0.1

die() {
  echo "test cluster: $*" >&2
  exit 1
}

# await SECONDS WHAT COMMAND...: repeats the command until it succeeds.
await() {
  local seconds="$1" what="$2" began="${SECONDS}"
  shift 2
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS - began >= seconds)); then
      tail -n 10 "${state}"/log/* >&2
      die "no ${what} after ${seconds} s; the ends of the logs are above"
    fi
    sleep 0.3
  done
}
