// The pattern `TOPIC/PREFIX/*` of an ACL entry, which covers only the keys of one topic that begin
// with `PREFIX/`. Part of the Bazel target `rules`, which quorumctl may use too.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::access {

struct PrefixPattern {
  absl::string_view topic;
  // All behind the first slash, such as `acme/*`.
  absl::string_view keys;
};

// Returns nothing for a pattern of whole topics, because the name of a topic has no slash.
std::optional<PrefixPattern> SplitPrefixPattern(absl::string_view pattern);

// Returns an error message for the user, or an empty string for a valid pattern.
std::string FindFault(const PrefixPattern& pattern);

}  // namespace quorum::access
