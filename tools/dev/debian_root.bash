# A fresh root of Debian, in which ./dev release --check installs the .deb. Source this file after
# common.bash. The root needs root's rights, but no container engine.
# shellcheck shell=bash

# debian_mirror LABEL FALLBACK: prints the address from which this machine's apt gets the archive
# with that label.
debian_mirror() {
  # shellcheck disable=SC2016 # apt expands it.
  apt-get indextargets --format '$(REPO_URI)' "Label: $1" 2>/dev/null |
    grep -E '^https?://' | sed -n 1p | grep . || echo "$2"
}

# make_fresh_root SUITE ROOT: installs the least Debian into ROOT, unless it is there.
make_fresh_root() {
  local suite="$1" root="$2" mirror
  [[ ! -d "${root}" ]] || return 0
  install_packages debootstrap debian-archive-keyring
  # debootstrap gets the proxies of this machine's apt.
  eval "$(apt-config shell http_proxy Acquire::http::Proxy https_proxy Acquire::https::Proxy)"
  export http_proxy https_proxy
  # The root has programs that set their user id, which other users should not reach.
  install -d -m 700 "${root%/*}"
  mirror="$(debian_mirror Debian http://deb.debian.org/debian)"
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
  rm -f "${root}.new"/var/cache/apt/archives/*.deb
  mv "${root}.new" "${root}"
}
