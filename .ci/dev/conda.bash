# Installs programs that Debian does not have from conda-forge. Source this file after common.bash.
# shellcheck shell=bash

# The exit code of a script that this machine cannot run. Its output is the reason.
CANNOT_RUN=77

# conda_programs FOLDER PACKAGE=VERSION...: installs the packages, unless the folder has them, and
# prints the folder of their programs.
conda_programs() {
  local folder="$1"
  shift
  mkdir -p "${folder%/*}"
  (
    flock 9
    [[ ! -e "${folder}/complete" ]] || exit 0
    if ! command -v micromamba >/dev/null; then
      echo "micromamba is not in PATH, and only conda-forge has $*"
      exit "${CANNOT_RUN}"
    fi
    echo "dev: installing $* into ${folder}" >&2
    rm -rf "${folder}"
    micromamba create --quiet --yes --prefix "${folder}" --override-channels --channel conda-forge \
      "$@" >&2 || die "micromamba could not install $*"
    touch "${folder}/complete"
  ) 9>"${folder}.lock" || return
  echo "${folder}/bin"
}
