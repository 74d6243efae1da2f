// The commit from which this program was built, for --version.
//
// Thread: any.

#pragma once

namespace quorum {

// An abbreviated hash, followed by "-dirty" if tracked files had changes. "unknown" if the build
// had no git and no $QUORUM_COMMIT, or ran in the Bazel workspace of another project.
const char* BuildCommit();

}  // namespace quorum
