// TemporaryDirectory: the data directory of a `quorumd dev` that was given none.
//
// Tests often end their servers with SIGKILL, which leaves the directory behind. So each new one
// removes those of the same user whose process has ended.
//
// Thread: main's.

#pragma once

#include <optional>
#include <string>

#include "base/fatal_error.h"

namespace quorum::server {

class TemporaryDirectory {
 public:
  // Makes an empty directory in $TMPDIR, or else in /tmp.
  std::optional<FatalError> Make();

  TemporaryDirectory() = default;
  // Removes it.
  ~TemporaryDirectory();
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
  // A descriptor of the directory, locked with flock to mark it as in use. The database's own lock
  // would not do, because it is released between format and start.
  int held_ = -1;
};

}  // namespace quorum::server
