// Checks the paths that users give to the programs.
//
// Thread: a pure function.

#pragma once

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace quorum::text {

// Says why `path` is probably not meant as a local path, or returns "". Otherwise s3://bucket would
// silently become a local directory "s3:". A leading "./" names such a file on purpose.
inline std::string FindPathFault(absl::string_view path) {
  if (path == "-") return "standard input and output are not supported here; name a local path";
  const bool url = absl::StrContains(path, "://") && path.find("://") < path.find('/');
  return url ? "URLs are not supported; name a local path" : "";
}

}  // namespace quorum::text
