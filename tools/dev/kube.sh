#!/bin/bash
# ./dev kube: tests the chart alone, and then follows deploy/README.md on a real Kubernetes. If
# this machine cannot run Kubernetes, it says so. Each of the two parts prints its own counts.
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=tests/kube/cluster/image.bash
source "${QUORUM_ROOT}/tests/kube/cluster/image.bash"
# shellcheck source=tests/kube/cluster/obstacles.bash
source "${QUORUM_ROOT}/tests/kube/cluster/obstacles.bash"

usage() {
  cat <<'TEXT'
usage: ./dev kube [--image=FILE | --build] [--dns-cache=SECONDS] [--quick | --story=NAME...]
                  [-- COMMAND...]

Starts a Kubernetes of one machine in namespaces of its own, installs the chart, and walks through
the life of a cluster while a pod writes and reads. It needs root, cgroup v1 and apt.
Without them, as on cgroup v2, only the rendered chart is tested, and --story or a command fails.

  --image=FILE         the image; default: that of ./dev release in dist/, or else as with --build
  --build              build the programs of this tree, and make an image of them
  --dns-cache=SECONDS  how long the cluster's DNS caches answers (default: 0)
  --quick              only the rendered chart and the story routine
  --story=NAME         only this story: routine, standard, disasters, secure, trial, upgrade,
                       manifests, apply, adopt, outage, outage-tls, bad-pod, bad-pod-tls, keys or
                       life; may be repeated
  -- COMMAND...        run this in place of the tests, with kubectl and helm; for example: -- bash
                       With --image, this builds nothing.
TEXT
}

refuse() {
  echo "dev: $*" >&2
  usage >&2
  exit 2
}

image="" build=false dns_cache=0 quick=() stories=() command=()
while (($#)); do
  case "$1" in
    --image=?*) image="$(cd "${caller}" && realpath -m -- "${1#*=}")" ;;
    --build) build=true ;;
    --quick) quick=(--quick) ;;
    --dns-cache=*) dns_cache="${1#*=}" ;;
    --story=routine | --story=disasters | --story=secure | --story=trial | --story=apply | \
      --story=adopt | --story=outage | --story=outage-tls | --story=bad-pod | \
      --story=bad-pod-tls | --story=keys | --story=standard | --story=upgrade | \
      --story=manifests | --story=life)
      stories+=("${1#*=}")
      ;;
    --) command=("${@:2}") && break ;;
    -h | --help) usage && exit 0 ;;
    *) refuse "kube does not take $1" ;;
  esac
  shift
done
[[ "${dns_cache}" =~ ^(0|[1-9][0-9]?)$ ]] || refuse "--dns-cache=${dns_cache} is not 0 to 99"
[[ -z "${image}" || -f "${image}" ]] || refuse "--image=${image} is not a file"
[[ -z "${image}" ]] || ! "${build}" || refuse "--image and --build exclude each other"
((${#quick[@]} == 0 || ${#stories[@]} == 0)) || refuse "--quick and --story exclude each other"

scratch="$(mktemp -d)"
trap 'rm -rf "${scratch}"' EXIT

choose_image() {
  local released=(dist/quorum-*-image.tar)
  if [[ -z "${image}" && -f "${released[-1]}" ]] && ! "${build}"; then
    image="${QUORUM_ROOT}/${released[-1]}"
  fi
  [[ -z "${image}" ]] || return 0
  image="${scratch}/image.tar"
  use_bazel
  bazel build --ui_event_filters=-info //service/server:quorumd //client/quorumctl >&2 ||
    die "the build failed (above)"
  tools/release/image.py --quorumd=bazel-bin/service/server/quorumd \
    --quorumctl=bazel-bin/client/quorumctl/quorumctl "--out=${image}"
}

# The manual runs quorumctl on the user's machine too.
take_quorumctl() {
  unpack_image "${image}" "${scratch}/image" || die "${image} is not an image of ./dev release"
  launcher_of "${scratch}/image" quorumctl | install -D /dev/stdin "${scratch}/bin/quorumctl"
  PATH="${scratch}/bin:${PATH}"
  echo "dev: the image has $(quorumctl --version)" >&2
}

# Adds an image of the last release, if a story begins with that. Its programs may need a build.
add_last_release() {
  local root="${scratch}/old" recorded=(tests/releases/*/source.tar.gz) programs version
  [[ " ${stories[*]:-apply} " =~ \ (upgrade|apply|adopt|outage|outage-tls)\  ]] || return 0
  ((${#quick[@]} + ${#command[@]} == 0)) || return 0
  programs="$(tools/dev/programs_of.sh "$(basename "${recorded[0]%/*}")")"
  version="$("${programs}/quorumd" --version | cut -d' ' -f2)"
  install -d "${root}" "${root}/usr"
  cp -a "${scratch}"/image/{etc,tmp,var} "${root}/"
  cp -a "${programs}" "${root}/usr/local"
  pack_image localhost/old:1 "${root}" '["quorumd"]' >"${scratch}/old.tar"
  images+=("docker.io/library/quorum:${version}=${scratch}/old.tar")
}

use helm python
code=0
if ((${#stories[@]} + ${#command[@]} == 0)); then
  PYTHONPATH=tests/integration/harness python3 -B tests/kube/chart_test.py || code=1
fi

reason="$(obstacle /sys/fs/cgroup "${scratch}")"
if [[ -n "${reason}" ]]; then
  report_skip "${reason}"
  ((${#stories[@]} + ${#command[@]} == 0)) || code="${CANNOT_RUN}"
  exit "${code}"
fi
runtime="$(tools/install/container_runtime.sh)"
PATH="${runtime}:${PATH}"
use kubernetes grpcurl python
install_packages iproute2 libseccomp2
choose_image
take_quorumctl
# The images get the names that the charts use by default.
version="$(sed -n 's/^appVersion: "\(.*\)"$/\1/p' deploy/chart/Chart.yaml)"
images=("docker.io/library/quorum:${version}=${image}")
add_last_release
# The death signal makes run.sh remove the cluster if only this script is stopped.
cluster=(setpriv --pdeathsig TERM tests/kube/cluster/run.sh "${dns_cache}" "${images[@]}" --)
if ((${#command[@]})); then
  "${cluster[@]}" "${command[@]}"
else
  "${cluster[@]}" python3 -B tests/kube/walk.py "${quick[@]}" "${stories[@]}"
  exit "${code}"
fi
