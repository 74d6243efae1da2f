// Checks the paths that users give to the programs.
//
// Thread: any.

#pragma once

#include <unistd.h>

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace quorum::text {

// Says why `path` is probably not meant as a local path, or returns "". Otherwise s3://bucket would
// silently become a local directory "s3:". A leading "./" names such a file on purpose.
inline std::string FindPathFault(absl::string_view path) {
  if (path == "-") return "standard input and output are not supported here; name a local path";
  const bool url = absl::StrContains(path, "://") && path.find("://") < path.find('/');
  if (url) return "URLs are not supported; name a local path";
  const std::string first(path.substr(0, path.find('/')));
  // An existing "~" or "host:" stays usable, because an earlier release may have written to it.
  if (::access(first.c_str(), F_OK) == 0) return "";
  if (first == "~") return "the shell did not expand ~; write $HOME";
  return absl::EndsWith(first, ":") ? "remote paths are not supported; name a local path" : "";
}

}  // namespace quorum::text
