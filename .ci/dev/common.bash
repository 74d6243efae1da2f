# Functions that all commands of ./dev share. They source this file, which sets QUORUM_ROOT and
# changes to that folder.
# shellcheck shell=bash disable=SC2034

QUORUM_ROOT="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
cd "${QUORUM_ROOT}" || exit 1
export HOME="${HOME:-/root}"
# The folder for tools with fixed versions. It is outside of the clone, so that all clones share it.
QUORUM_TOOLS="${XDG_CACHE_HOME:-${HOME}/.cache}/quorum-tools"

# shellcheck source=.ci/dev/progress.bash
source "${QUORUM_ROOT}/.ci/dev/progress.bash"

# The packages that the build needs. docs/internals/dependencies.md explains each of them.
BUILD_PACKAGES=(
  bazel-bootstrap bazel-platforms bazel-rules-java bazel-rules-proto bazel-skylib
  clang lld g++
  libabsl-dev libcli11-dev libgflags-dev libgmock-dev libgoogle-glog-dev
  libgrpc++-dev libgtest-dev libisal-dev libprotobuf-dev librocksdb-dev
  libcpp-httplib-dev libgoogle-perftools-dev libmicrohttpd-dev libssl-dev
  nlohmann-json3-dev pkg-config prometheus-cpp-dev
  protobuf-compiler protobuf-compiler-grpc
)
LINT_PACKAGES=(ca-certificates clang-format git python3 python3-yaml shellcheck)
# The packages with other programs that the tests run.
TEST_PACKAGES=(curl iproute2 openssl python3 python3-grpcio python3-protobuf python3-yaml)
# Packages that ./dev polyglot needs in addition to Go, Java and Node.js.
POLYGLOT_PACKAGES=(cmake git pkg-config protobuf-compiler-grpc-java-plugin python3-venv)

# Debian has no grpcurl, so install_grpcurl.sh installs it.
# The newest version that Debian's Go 1.19 can compile.
GRPCURL_VERSION=v1.9.1
GRPCURL="${QUORUM_TOOLS}/grpcurl-${GRPCURL_VERSION}/grpcurl"

# Print the packages that lint and grpcurl still need on this machine. npm and Go may come from
# elsewhere.
npm_packages() {
  command -v npm >/dev/null || echo npm
}
grpcurl_packages() {
  [[ ! -x "${GRPCURL}" ]] || return 0
  echo ca-certificates
  command -v go >/dev/null || echo golang-go
}
# Prints the packages of the checkers of new files (checkers.bash).
checker_packages() {
  echo clang-tidy python3-pip
}
# Prints the packages of the compilers that this machine does not have from elsewhere.
polyglot_packages() {
  command -v javac >/dev/null || echo default-jdk-headless
  command -v mvn >/dev/null || echo maven
}

# Puts a Go that can build client/go first into PATH.
use_current_go() {
  local folder
  folder="$("${QUORUM_ROOT}/.ci/dev/install_go.sh")" || return 1
  export PATH="${folder}:${PATH}"
  unset GOROOT
}

die() {
  echo "dev: $*" >&2
  exit 1
}

# Prints the given packages that are not installed.
missing_packages() {
  local installed
  installed=" $(dpkg-query -W -f '${db:Status-Status}=${Package} ' "$@" 2>/dev/null || true)"
  local package
  for package in "$@"; do
    [[ "${installed}" != *" installed=${package} "* ]] || continue
    echo "${package}"
    # Print a name only once, even if it is given twice.
    installed+="installed=${package} "
  done
}

# Installs the given packages that are missing. Takes only milliseconds if there are none.
ensure_packages() {
  install_packages "$@"
  [[ " $* " != *" bazel-bootstrap "* ]] || refresh_toolchain
}

# Bazel lists the headers of the system once, and the layering check refuses all others. The list
# lies in Bazel's output base, which outlives a clone. So the versions of the build's packages are
# noted there, and the list is made again when they differ, also after an installation by hand.
refresh_toolchain() {
  command -v bazel >/dev/null && command -v dpkg-query >/dev/null || return 0
  local base versions noted
  if [[ -d bazel-out/ ]]; then
    base="$(realpath bazel-out/../../..)"
  else
    base="$(bazel info output_base)" || die "bazel info failed (above)"
  fi
  versions="$(dpkg-query -W "${BUILD_PACKAGES[@]}" 'libclang-rt-*' 2>/dev/null || true)"
  noted="${base}/quorum-packages"
  [[ ! -f "${noted}" || "$(<"${noted}")" != "${versions}" ]] || return 0
  if [[ -f "${base}/external/local_config_cc/module.modulemap" ]]; then
    echo "dev: packages have changed since the last build, so Bazel lists the headers again" >&2
    bazel sync --configure >&2 || die "bazel sync --configure failed (above)"
  fi
  echo "${versions}" >"${noted}"
}

install_packages() {
  local missing
  if ! command -v apt-get >/dev/null; then
    [[ "${QUORUM_PACKAGES:-}" != installed ]] || return 0
    echo "dev: this system has no apt-get. Install the programs and libraries of these packages" \
      "of Debian 12 or 13 yourself, and then set QUORUM_PACKAGES=installed:" >&2
    echo "$*" >&2
    exit 2
  fi
  mapfile -t missing < <(missing_packages "$@")
  ((${#missing[@]})) || return 0
  local install=(apt-get install -y --no-install-recommends "${missing[@]}")
  if ((EUID == 0)); then
    echo "dev: installing ${#missing[@]} packages: ${missing[*]}" >&2
    apt_as_root "${install[@]}"
  elif [[ -t 0 && -t 2 ]] && command -v sudo >/dev/null; then
    echo "dev: sudo apt-get installs ${#missing[@]} packages: ${missing[*]}" >&2
    sudo apt-get update -qq && sudo DEBIAN_FRONTEND=noninteractive "${install[@]}"
  else
    echo "dev: packages are missing; as root, run:" >&2
    echo "apt-get update && ${install[*]}" >&2
    exit 2
  fi
  mapfile -t missing < <(missing_packages "$@")
  ((${#missing[@]} == 0)) || die "apt-get did not install: ${missing[*]}"
}

apt_as_root() {
  local log
  log="$(mktemp)"
  if ! { apt-get update -qq && DEBIAN_FRONTEND=noninteractive "$@" -qq; } >"${log}" 2>&1; then
    tail -n 20 "${log}" >&2
    rm -f "${log}"
    die "apt-get failed (above)"
  fi
  rm -f "${log}"
}

# Whether a Bazel package has a target, for example: has_target tests/sim quorum_sim. Only searches
# the BUILD file, because Bazel would take seconds.
has_target() {
  [[ -f "$1/BUILD.bazel" ]] && grep -q "name = \"$2\"" "$1/BUILD.bazel"
}
