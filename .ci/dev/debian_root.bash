# Roots of Debian for ./dev release, which sources this file after common.bash. They need root's
# rights, but no container engine.
# shellcheck shell=bash

# debian_mirror LABEL FALLBACK: prints the address from which this machine's apt gets the archive
# with that label.
debian_mirror() {
  # shellcheck disable=SC2016 # apt expands it.
  apt-get indextargets --format '$(REPO_URI)' "Label: $1" 2>/dev/null |
    grep -E '^https?://' | sed -n 1p | grep . || echo "$2"
}

# Gives debootstrap, and apt inside a root, the proxies of this machine's apt.
export_apt_proxies() {
  eval "$(apt-config shell http_proxy Acquire::http::Proxy https_proxy Acquire::https::Proxy)"
  export http_proxy https_proxy
}

# in_root ROOT COMMAND...: runs a command in a root. Its mounts and processes end with it.
in_root() {
  # shellcheck disable=SC2016 # The inner shell expands these.
  unshare --mount --pid --fork --kill-child \
    sh -c 'mount -t proc proc "$0/proc" && exec chroot "$0" "$@"' "$1" \
    env -i HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive \
    ${http_proxy:+"http_proxy=${http_proxy}"} ${https_proxy:+"https_proxy=${https_proxy}"} \
    ${no_proxy:+"no_proxy=${no_proxy}"} "${@:2}"
}

# make_fresh_root SUITE ROOT: installs the least Debian into ROOT, unless it is there.
make_fresh_root() {
  local suite="$1" root="$2" mirror security
  [[ ! -d "${root}" ]] || return 0
  install_packages debootstrap debian-archive-keyring
  mirror="$(debian_mirror Debian http://deb.debian.org/debian)"
  security="$(debian_mirror Debian-Security http://deb.debian.org/debian-security)"
  echo "dev: installing Debian ${suite} from ${mirror} into ${root}" >&2
  rm -rf --one-file-system "${root}.new"
  # All suites have the script of sid, and an older debootstrap does not know the newer names.
  if ! unshare --mount debootstrap --variant=minbase --include=ca-certificates --force-check-gpg \
    --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \
    "${suite}" "${root}.new" "${mirror}" sid >"${root}.log" 2>&1; then
    tail -n 10 "${root}.log" >&2
    rm -rf --one-file-system "${root}.new"
    die "debootstrap could not install the suite ${suite} (above)"
  fi
  [[ "${suite}" =~ ^(sid|unstable)$ ]] ||
    echo "deb ${security} ${suite}-security main" >>"${root}.new/etc/apt/sources.list"
  rm -f "${root}.new"/var/cache/apt/archives/*.deb
  mv "${root}.new" "${root}"
}

# update_build_root FRESH ROOT PACKAGE...: makes ROOT as a copy of FRESH, unless it is there, and
# gives it these packages and all of Debian's fixes.
update_build_root() {
  local fresh="$1" root="$2"
  shift 2
  if [[ ! -d "${root}" ]]; then
    rm -rf --one-file-system "${root}.new"
    cp -a "${fresh}" "${root}.new"
    mv "${root}.new" "${root}"
  fi
  cp --remove-destination -L /etc/resolv.conf /etc/hosts "${root}/etc/"
  # A mirror that is a snapshot has expired lists. The root takes them only if this machine does.
  apt-config dump Acquire::Check-Valid-Until >"${root}/etc/apt/apt.conf.d/machine"
  echo "dev: updating the packages of ${root}" >&2
  # shellcheck disable=SC2016 # The inner shell expands it.
  if ! in_root "${root}" sh -ec 'dpkg --configure -a; apt-get update --error-on=any
    apt-get dist-upgrade -y --no-install-recommends "$@"; apt-get clean' sh "$@" \
    >"${root}.log" 2>&1; then
    tail -n 20 "${root}.log" >&2
    die "apt-get failed in ${root} (above)"
  fi
}

# remove_build_root ROOT: deletes a root, but keeps its objects for use_build_cache.
remove_build_root() {
  if [[ -d "$1/root/.cache" ]]; then
    rm -rf "$1.cache"
    mv "$1/root/.cache" "$1.cache"
  fi
  rm -rf --one-file-system "$1"
}

# use_build_cache ROOT: lets a root keep the objects of its last build if it has the same packages.
# Bazel does not notice a new compiler or new headers by itself.
use_build_cache() {
  local root="$1"
  [[ ! -d "${root}.cache" ]] || mv -T "${root}.cache" "${root}/root/.cache"
  in_root "${root}" dpkg-query --show >"${root}.packages.new"
  cmp -s "${root}.packages"{.new,} || rm -rf "${root}/root/.cache"
  mv "${root}.packages"{.new,}
}

# add_newest_grpc ROOT: gives a build root of testing the gRPC and protobuf of Debian's experimental
# suite, unless testing has left gRPC 1.51 itself. Debian's Bazel needs the old libraries, which the
# new ones declare as broken, although both load side by side. So dpkg is forced, and apt cannot
# update this root again.
add_newest_grpc() {
  local root="$1" version
  version="$(in_root "${root}" dpkg-query --show libgrpc++-dev | cut -f2)"
  dpkg --compare-versions "${version}" lt 1.52 || return 0
  echo "dev: testing has gRPC ${version}, so gRPC and protobuf come from experimental" >&2
  echo "deb $(debian_mirror Debian http://deb.debian.org/debian) experimental main" \
    >>"${root}/etc/apt/sources.list"
  if ! in_root "${root}" sh -ec 'apt-get update --error-on=any
    apt-get install -y --download-only --no-install-recommends --target-release experimental \
      libgrpc++-dev libprotobuf-dev protobuf-compiler protobuf-compiler-grpc
    dpkg --install --force-breaks --force-overwrite /var/cache/apt/archives/*.deb' \
    >"${root}.log" 2>&1; then
    tail -n 20 "${root}.log" >&2
    die "gRPC of experimental could not be installed in ${root} (above)"
  fi
}

# adapt_bazel_of_testing ROOT: Bazel 7 would download its rules. The compiler of testing has new
# warnings at any time, which must not stop a release.
adapt_bazel_of_testing() {
  cat >"$1/root/.bazelrc" <<'TEXT'
common --noenable_bzlmod
common --override_repository=rules_python=/usr/share/bazel/rules/python
build --per_file_copt=.*@-Wno-error
TEXT
}
