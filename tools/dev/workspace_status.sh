#!/bin/bash
# Tells Bazel the commit that --version prints (base/stamp). A build without git, such as
# that of a release, may name the commit in $QUORUM_COMMIT.
set -euo pipefail

commit="${QUORUM_COMMIT:-}"
# Without the test for .git, git would answer for another repository around an unpacked archive.
if [[ -z "${commit}" && -e .git ]]; then
  git=(git -c safe.directory="*" --no-optional-locks)
  commit="$("${git[@]}" rev-parse --short=7 HEAD 2>/dev/null)" || commit=""
  if [[ -n "${commit}" && -n "$("${git[@]}" status --porcelain --untracked-files=no)" ]]; then
    commit+=-dirty
  fi
fi
# The text becomes a string in C++.
if [[ ! "${commit}" =~ ^[A-Za-z0-9._+-]*$ ]]; then
  echo "QUORUM_COMMIT may hold only letters, digits and ._+-" >&2
  exit 1
fi
echo "STABLE_QUORUM_COMMIT ${commit:-unknown}"
