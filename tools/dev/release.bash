# Gets the programs of another commit, for ./dev upgrade-test and ./dev record-release. They source
# this file after common.bash.
# shellcheck shell=bash

# The programs of each commit that was built. You may delete this folder at any time.
QUORUM_RELEASES="${XDG_CACHE_HOME:-${HOME}/.cache}/quorum-programs"

# Prints the full hash of a commit.
find_commit() {
  git -c safe.directory="*" rev-parse --verify --quiet "$1^{commit}" ||
    die "this clone has no commit $1; if it is shallow, run git fetch --unshallow"
}

# Ends the command unless the folder has both programs.
require_programs() {
  [[ -x "$1/quorumd" && -x "$1/quorumctl" ]] || die "$1 does not have quorumd and quorumctl"
}

# Unpacks the tarball that a commit's ./dev release makes.
build_release() {
  ./dev release && mkdir -p programs &&
    tar -xf dist/quorum-*-linux-*.tar.gz -C programs --strip-components=1 &&
    ln -sf bin/quorumd bin/quorumctl programs/
  [[ -x programs/quorumd ]] || return 1
  [[ ! -e bazel-out ]] || ./dev bazel clean --expunge
}

# build_commit HASH: builds quorumd and quorumctl of a commit into ${QUORUM_RELEASES}/HASH, unless
# they are there.
build_commit() {
  local folder="${QUORUM_RELEASES}/$1"
  [[ ! -d "${folder}" ]] || return 0
  echo "dev: building $1 into ${folder}; this takes as long as a first ./dev up, or longer" >&2
  # The path is the same each time, so that an interrupted build goes on where it was.
  mkdir -p "${folder}.source"
  (
    cd "${folder}.source" || exit 1
    flock 9
    [[ ! -d "${folder}" ]] || exit 0
    git init --quiet
    git -c safe.directory="*" fetch --quiet "${QUORUM_ROOT}" "$1"
    git checkout --quiet --force FETCH_HEAD
    # That commit's own script knows the tools that it needs. Bazel's server must not keep the lock,
    # so it does not get the descriptor.
    export PATH="${QUORUM_SYSTEM_PATH}"
    build_release 9>&- >&2 || die "the build of $1 failed (above)"
    mv programs "${folder}"
  ) 9>"${folder}.lock"
  rm -rf "${folder}.source" "${folder}.lock"
}
