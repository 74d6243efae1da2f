// A token has fields with dots between them: its kind with the hash of the filter, the topic id,
// and then its own.

#include "service/frontend/keys/table/key_tokens.h"

#include <array>
#include <cstddef>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/key_hash.h"

namespace quorum::frontend {
namespace {

// Enough for the positions of 256 partitions.
constexpr int kTokenFieldsMax = 1024;

std::string TokenKind(const char* kind, const KeyFilter& filter) {
  const int64_t partition = filter.partition.has_value() ? int64_t{*filter.partition} : -1;
  const std::string text =
      absl::StrCat(filter.exact ? "key " : "prefix ", partition, " ", filter.text);
  return absl::StrCat(kind, absl::Hex(KeyHash(text)));
}

std::string TokenKind(const HistoryFilter& filter) {
  KeyFilter all = filter.keys;
  absl::StrAppend(&all.text, " ", filter.since_ms.value_or(-1), " ", filter.until_ms.value_or(-1));
  return TokenKind("h", all);
}

// Returns false unless the token begins with `kind` and a topic id.
bool SplitToken(absl::string_view text, const std::string& kind, TopicId* topic,
                std::vector<absl::string_view>* own) {
  *own = absl::StrSplit(text, absl::MaxSplits('.', kTokenFieldsMax));
  uint64_t id = 0;
  if (own->size() < 2 || (*own)[0] != kind || !absl::SimpleAtoi((*own)[1], &id)) return false;
  *topic = TopicId(id);
  own->erase(own->begin(), own->begin() + 2);
  return true;
}

}  // namespace

bool KeyFilter::Matches(absl::string_view key) const {
  return exact ? key == text : absl::StartsWith(key, text);
}

std::string FormatToken(const PageToken& token, const KeyFilter& filter) {
  return absl::StrCat(TokenKind("p", filter), ".", token.topic.value(), ".", token.partition, ".",
                      absl::WebSafeBase64Escape(token.from));
}

std::string FormatToken(const WatchToken& token, const KeyFilter& filter) {
  std::string text = absl::StrCat(TokenKind("w", filter), ".", token.topic.value());
  for (const OffsetAndEpoch& position : token.positions) {
    absl::StrAppend(&text, ".", position.offset.value(), ".", position.epoch.value());
  }
  // A token that was cut short must not pass for an earlier position.
  return text + ".";
}

std::string FormatToken(const HistoryToken& token, const HistoryFilter& filter) {
  return absl::StrCat(TokenKind(filter), ".", token.topic.value(), ".", token.complete_since_ms,
                      ".", token.end.offset.value(), ".", token.end.epoch.value(), ".",
                      token.next.value(), ".", token.image_end.value(), ".", token.partition, ".",
                      absl::WebSafeBase64Escape(token.image_token), ".");
}

std::optional<HistoryToken> ParseHistoryToken(absl::string_view text, const HistoryFilter& filter) {
  HistoryToken token;
  std::vector<absl::string_view> fields;
  if (!SplitToken(text, TokenKind(filter), &token.topic, &fields) || fields.size() != 8 ||
      !absl::SimpleAtoi(fields[5], &token.partition) ||
      !absl::WebSafeBase64Unescape(fields[6], &token.image_token) || !fields[7].empty()) {
    return std::nullopt;
  }
  std::array<int64_t, 5> numbers = {};
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (!absl::SimpleAtoi(fields[i], &numbers[i]) || numbers[i] < 0 ||
        numbers[i] >= kOffsetLimit.value())
      return std::nullopt;
  }
  token.complete_since_ms = numbers[0];
  token.end = {Offset(numbers[1]), Epoch(numbers[2])};
  token.next = Offset(numbers[3]);
  token.image_end = Offset(numbers[4]);
  return token;
}

std::optional<PageToken> ParsePageToken(absl::string_view text, const KeyFilter& filter) {
  PageToken token;
  std::vector<absl::string_view> fields;
  if (!SplitToken(text, TokenKind("p", filter), &token.topic, &fields) || fields.size() != 2 ||
      !absl::SimpleAtoi(fields[0], &token.partition) ||
      !absl::WebSafeBase64Unescape(fields[1], &token.from)) {
    return std::nullopt;
  }
  return token;
}

std::optional<WatchToken> ParseWatchToken(absl::string_view text, const KeyFilter& filter) {
  WatchToken token;
  std::vector<absl::string_view> fields;
  if (!SplitToken(text, TokenKind("w", filter), &token.topic, &fields) || fields.size() % 2 == 0 ||
      !fields.back().empty()) {
    return std::nullopt;
  }
  for (size_t i = 0; i + 1 < fields.size(); i += 2) {
    int64_t offset = 0;
    int64_t epoch = 0;
    if (!absl::SimpleAtoi(fields[i], &offset) || !absl::SimpleAtoi(fields[i + 1], &epoch) ||
        offset < 0 || Offset(offset) >= kOffsetLimit || epoch < 0 || Epoch(epoch) >= kEpochLimit) {
      return std::nullopt;
    }
    token.positions.push_back({Offset(offset), Epoch(epoch)});
  }
  return token;
}

}  // namespace quorum::frontend
