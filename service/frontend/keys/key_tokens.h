// The tokens of List and Watch. They are text, so that scripts can pass them on. Each names the
// keys of its call by a hash, because it would silently skip keys in another call.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "service/base/ids.h"

namespace quorum::transport {

// The keys that a call selects.
struct KeyFilter {
  // A prefix, or with `exact` a whole key.
  std::string text;
  bool exact = false;
  // The one that the request names.
  std::optional<uint32_t> partition = std::nullopt;

  bool Matches(absl::string_view key) const;
};

struct PageToken {
  TopicId topic;
  uint32_t partition = 0;
  // The lowest key that the page may have.
  std::string from;
};

struct WatchToken {
  TopicId topic;
  // One for each partition of the watch. Empty between `reset` and `synced`.
  std::vector<OffsetAndEpoch> positions;
};

std::string FormatToken(const PageToken& token, const KeyFilter& filter);
std::string FormatToken(const WatchToken& token, const KeyFilter& filter);

// Accept any text. Return nothing if it is no token of this kind and filter.
std::optional<PageToken> ParsePageToken(absl::string_view text, const KeyFilter& filter);
std::optional<WatchToken> ParseWatchToken(absl::string_view text, const KeyFilter& filter);

}  // namespace quorum::transport
