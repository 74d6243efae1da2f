// The tokens of List, Watch and History. They are text, so that scripts can pass them on. Each
// names the keys of its call by a hash, because it would silently skip keys in another call.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/ids.h"

namespace quorum::frontend {

// The keys that a call selects.
struct KeyFilter {
  // A prefix, or with `exact` a whole key.
  std::string text;
  bool exact = false;
  // The one that the request names.
  std::optional<uint32_t> partition = std::nullopt;

  bool Matches(absl::string_view key) const;
};

// For a request with `key`, `prefix` and their binary forms, of which at most one is set.
template <typename Request>
KeyFilter FilterAskedBy(const Request& request) {
  KeyFilter filter{
      request.key() + request.binary_key() + request.prefix() + request.binary_prefix(),
      request.has_key() || request.has_binary_key()};
  if (request.has_partition()) filter.partition = request.partition();
  return filter;
}

// The writes that History selects: those of the keys, from one time up to another.
struct HistoryFilter {
  KeyFilter keys;
  std::optional<int64_t> since_ms = std::nullopt;
  std::optional<int64_t> until_ms = std::nullopt;
};

struct HistoryToken {
  TopicId topic;
  // As in the last response; 0 stands for none.
  int64_t complete_since_ms = 0;
  uint32_t partition = 0;
  // The end of the partition when its scan began, with its leader's epoch. That is 0 before.
  OffsetAndEpoch end = {};
  // The records below this offset are done.
  Offset next = {};
  // The end of the snapshot with which the scan began, and a ReadResponse.resume_token inside it.
  Offset image_end = {};
  std::string image_token = {};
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
std::string FormatToken(const HistoryToken& token, const HistoryFilter& filter);

// Accept any text. Return nothing if it is no token of this kind and filter.
std::optional<PageToken> ParsePageToken(absl::string_view text, const KeyFilter& filter);
std::optional<WatchToken> ParseWatchToken(absl::string_view text, const KeyFilter& filter);
std::optional<HistoryToken> ParseHistoryToken(absl::string_view text, const HistoryFilter& filter);

}  // namespace quorum::frontend
