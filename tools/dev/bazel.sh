#!/bin/bash
# ./dev bazel ARGUMENTS: runs the Bazel of the locked toolchain, with its compiler and libraries.
set -euo pipefail
caller="${PWD}"
# shellcheck source=tools/dev/common.bash
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/common.bash"

bazel="$(toolchain bazel)"
cxx="$(toolchain cxx)"
python="$(toolchain python)"

# The paths depend on the home folder, so they cannot stand in .bazelrc. A file serves every verb of
# Bazel, and arguments would not.
paths="${python}/${cxx##*/}.bazelrc"
if [[ ! -e "${paths}" ]]; then
  cat >"${paths}.$$" <<TEXT
common "--repo_env=PATH=${cxx}/bin:/usr/bin:/bin"
common "--repo_env=CC=${cxx}/bin/clang"
build "--test_env=PATH=${python}/bin:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"
build --test_env=PYTHONNOUSERSITE=1
# The tilde in .bazelrc follows the user database, not HOME or XDG_CACHE_HOME.
build "--disk_cache=${QUORUM_TOOLS%/*}/quorum-bazel"
TEXT
  mv "${paths}.$$" "${paths}"
fi

# Bazel's Linux sandbox maps only the caller into its user namespace. So root loses its right to
# enter the private folder of another user there, such as a home folder under sudo.
settings=("--bazelrc=${paths}")
if ((EUID == 0)); then
  folders=()
  for folder in "$(pwd -P)" "$(realpath "${cxx}")"; do
    while [[ -n "${folder}" ]]; do folders+=("${folder}") && folder="${folder%/*}"; done
  done
  [[ -z "$(find "${folders[@]}" -maxdepth 0 ! -uid 0 ! -perm -o+x)" ]] ||
    settings+=("--bazelrc=${QUORUM_ROOT}/tools/dev/unsandboxed.bazelrc")
fi

[[ "${caller}/" != "${QUORUM_ROOT}/"* ]] || cd "${caller}"
# The package's own script splits arguments at spaces. Bazel's helper programs find their libraries
# only below the output root that it names.
JAVA_HOME="${bazel}/lib/jvm" exec "${bazel}/bin/bazel-real" --nosystem_rc "${settings[@]}" \
  "--output_user_root=${bazel}/share/bazel" "$@"
