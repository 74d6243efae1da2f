# Functions that all commands of ./dev share. They source this file, which sets QUORUM_ROOT and
# changes to that folder.
# shellcheck shell=bash disable=SC2034

QUORUM_ROOT="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
cd "${QUORUM_ROOT}" || exit 1
export HOME="${HOME:-/root}"
# The folder for tools with fixed versions. It is outside of the clone, so that all clones share it.
QUORUM_TOOLS="${XDG_CACHE_HOME:-${HOME}/.cache}/quorum-tools"

# shellcheck source=tools/dev/progress.bash
source "${QUORUM_ROOT}/tools/dev/progress.bash"

# The exit code of a script that this machine cannot run. Its output is the reason.
CANNOT_RUN=77
# The Debian packages with which a user builds the C++ client.
CLIENT_PACKAGES=(libabsl-dev libgoogle-glog-dev libgrpc++-dev libprotobuf-dev libssl-dev
  protobuf-compiler protobuf-compiler-grpc)
# The same for a user with a Bazel workspace.
WORKSPACE_PACKAGES=(bazel-bootstrap bazel-platforms bazel-rules-java bazel-rules-proto bazel-skylib
  g++ pkg-config "${CLIENT_PACKAGES[@]}")
# The PATH of the user, for programs that must not see the toolchain.
export QUORUM_SYSTEM_PATH="${QUORUM_SYSTEM_PATH:-${PATH}}"

die() {
  echo "dev: $*" >&2
  exit 1
}

# toolchain NAME: prints the folder of an environment of third_party/toolchain. If it is missing,
# installs it first. tools/install/locks.py computes the same name, but Python starts slowly.
toolchain() {
  local digest folder
  digest="$(sha256sum "${QUORUM_ROOT}/third_party/toolchain/$1.lock")"
  folder="${QUORUM_TOOLS}/$1-${digest:0:12}"
  [[ -e "${folder}/complete" ]] || "${QUORUM_ROOT}/tools/dev/toolchain.sh" "$1" >/dev/null || return
  echo "${folder}"
}

# use NAME...: puts the programs of these environments first into PATH, or ends the command.
use() {
  local name folder
  for name in "$@"; do
    folder="$(toolchain "${name}")" || exit
    [[ "${PATH}" == "${folder}/bin:"* ]] || export PATH="${folder}/bin:${PATH}"
    # The user's own installations must not mix with the locked ones.
    [[ "${name}" != go ]] || unset GOROOT
    [[ "${name}" != python ]] || { unset PYTHONHOME && export PYTHONNOUSERSITE=1; }
  done
}

# Installs what a build needs, and makes `bazel` the one of the toolchain, or ends the command.
use_bazel() {
  local name
  for name in awk cksum find grep sed setsid sha256sum; do
    command -v "${name}" >/dev/null || die "this needs the program ${name}; install it first"
  done
  [[ "${QUORUM_TOOLS}" != *[[:space:]]* ]] || die "the build cannot use tools in" \
    "${QUORUM_TOOLS}, because that path has a space; point XDG_CACHE_HOME at a folder without one"
  for name in bazel cxx python; do toolchain "${name}" >/dev/null || exit; done
  export PATH="${QUORUM_ROOT}/tools/dev/bin:${PATH}"
}

# Prints the given Debian packages that are not installed.
missing_packages() {
  local package
  for package in "$@"; do
    [[ "$(dpkg-query -W -f '${db:Status-Status}' "${package}" 2>/dev/null)" == installed* ]] ||
      echo "${package}"
  done
}

# Installs the missing Debian packages, for the slower checks; the build and ./dev test need none.
# If this user cannot install them, prints what to do, and returns CANNOT_RUN.
install_packages() {
  local missing
  if ! command -v apt-get >/dev/null; then
    [[ "${QUORUM_PACKAGES:-}" != installed ]] || return 0
    echo "dev: this needs the equivalents of these Debian packages: $*. Install them, and set" \
      "QUORUM_PACKAGES=installed" >&2
    return "${CANNOT_RUN}"
  fi
  mapfile -t missing < <(missing_packages "$@")
  ((${#missing[@]})) || return 0
  local install=(apt-get install -y --no-install-recommends "${missing[@]}")
  if ((EUID != 0)); then
    echo "dev: packages are missing; as root, run: apt-get update && ${install[*]}" >&2
    return "${CANNOT_RUN}"
  fi
  echo "dev: installing ${#missing[@]} packages: ${missing[*]}" >&2
  apt_as_root "${install[@]}"
}

# Stages that run side by side take turns here, because apt refuses a second caller.
apt_as_root() {
  local log
  mkdir -p "${QUORUM_TOOLS}"
  log="$({ flock 9 && apt-get update -qq && DEBIAN_FRONTEND=noninteractive "$@" -qq; } 2>&1 \
    9>"${QUORUM_TOOLS}/apt.lock")" && return 0
  tail -n 20 <<<"${log}" >&2
  die "apt-get failed (above)"
}
