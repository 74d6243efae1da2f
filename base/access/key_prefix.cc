#include "base/access/key_prefix.h"

#include <cstddef>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/access/principal.h"
#include "base/text/shown.h"
#include "base/topics/topic_name.h"

namespace quorum::access {
namespace {

std::string ExplainPrefixFault(const PrefixPattern& pattern) {
  if (absl::StrContains(pattern.topic, '*')) return "TOPIC must be one topic, without '*'";
  std::string fault = topics::FindTopicNameFault(std::string(pattern.topic));
  if (!fault.empty()) return fault;
  absl::string_view prefix = pattern.keys;
  // Without the slash, the entry of `acme` would cover `acme2` too.
  if (!absl::ConsumeSuffix(&prefix, "/*")) {
    return "it must end in a prefix and '/*'; for all keys, name only the topic";
  }
  // A script's unset variable must not give all keys that begin with a slash.
  if (IsName(prefix) && !absl::StrContains(prefix, '*')) return "";
  return absl::StrCat("PREFIX needs 1 to ", kNameSizeMax,
                      " printable ASCII characters, without '*'");
}

}  // namespace

std::optional<PrefixPattern> SplitPrefixPattern(absl::string_view pattern) {
  const size_t slash = pattern.find('/');
  if (slash == absl::string_view::npos) return std::nullopt;
  return PrefixPattern{pattern.substr(0, slash), pattern.substr(slash + 1)};
}

std::string FindFault(const PrefixPattern& pattern) {
  const std::string fault = ExplainPrefixFault(pattern);
  if (fault.empty()) return "";
  return absl::StrCat("'", text::Shown(absl::StrCat(pattern.topic, "/", pattern.keys)),
                      "' is no pattern of the form TOPIC/PREFIX/*: ", fault);
}

}  // namespace quorum::access
