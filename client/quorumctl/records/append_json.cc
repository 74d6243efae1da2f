#include "client/quorumctl/records/append_json.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/json/json_check.h"
#include "base/text/base64_names.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/arguments.h"

namespace quorum::client::quorumctl {
namespace {

enum class Member {
  kKey,
  kKeyText,
  kValue,
  kValueText,
  kHeaders,
  kTimestamp,
  kReset,
  // These four tell where `tail` has read the record. They do not change it.
  kTopic,
  kPartition,
  kOffset,
  kLeaderEpoch,
  // From `list`.
  kVersion,
  kTtl,
  // From `get`.
  kNextOffset,
  kTopicId,
  // From grpcurl, with `binary`.
  kBinaryKey,
  kBinaryValue,
  // Only in a header.
  kName,
};

// In the order of Member.
constexpr std::array<absl::string_view, 18> kMemberNames = {
    "key",   "keyText",    "value",     "valueText", "headers",     "timestampMs",
    "reset", "topic",      "partition", "offset",    "leaderEpoch", "version",
    "ttl",   "nextOffset", "topicId",   "binaryKey", "binaryValue", "name"};

// A double holds every whole number up to this one.
constexpr double kExactDoubleMax = 0x1p53;

constexpr char kOneObjectPerLine[] = "each line must be one object";

// Empty if the text is not base64. The bytes are encoded again and compared, because the decoder
// also accepts text that was cut off.
std::optional<std::string> FromBase64(const std::string& wrapped) {
  // The program base64 wraps its output.
  const std::string text = absl::StrReplaceAll(wrapped, {{"\n", ""}, {"\r", ""}});
  if (text.empty() && !wrapped.empty()) return std::nullopt;
  std::string bytes;
  if (!absl::Base64Unescape(text, &bytes) || absl::Base64Escape(bytes) != text) return std::nullopt;
  return bytes;
}

// Takes the events of nlohmann's parser. A handler returns false to end the parse.
class RecordEvents final : public nlohmann::json_sax<nlohmann::json> {
 public:
  absl::StatusOr<JsonRecord> Finish() && {
    if (!fault_.empty()) return absl::InvalidArgumentError(fault_);
    if (has_version_ && !read_.record.has_value()) {
      return absl::InvalidArgumentError(
          "it has a \"version\" or \"nextOffset\" but no value, so it would delete its key; list "
          "the keys with their "
          "values");
    }
    // The bytes of a line that `tail` or `list` has printed are meant, however they look. An entry
    // from grpcurl has the same members, but text in `key`, which precedes its partition.
    const bool is_ours = from_tail_ && (!has_version_ || partition_came_first_);
    if (!is_ours && !word_.empty()) {
      read_.warning =
          absl::StrCat("\"", word_, "\" looks like text, but \"key\" and \"value\" are ",
                       "base64, so it was decoded to other bytes; the members \"keyText\" ",
                       "and \"valueText\" take text");
    }
    return std::move(read_);
  }

  // As in protobuf's JSON, null is an absent member.
  bool null() override { return place_ == Place::kRecord || place_ == Place::kHeader || Other(); }
  bool boolean(bool) override { return Other(); }
  bool binary(binary_t&) override { return Other(); }

  bool number_integer(int64_t number) override {
    if (At(Member::kPartition) && number >= 0) read_.partition = static_cast<uint64_t>(number);
    if (!At(Member::kTimestamp)) return Other();
    read_.record.set_timestamp_ms(number);
    return true;
  }

  bool number_unsigned(uint64_t number) override {
    if (number > uint64_t{std::numeric_limits<int64_t>::max()}) return Other();
    return number_integer(static_cast<int64_t>(number));
  }

  bool number_float(double number, const std::string&) override {
    if (std::abs(number) > kExactDoubleMax || std::trunc(number) != number) return Other();
    return number_integer(static_cast<int64_t>(number));
  }

  bool string(std::string& text) override {
    if (At(Member::kKey) || At(Member::kValue)) return TakeBase64(text);
    if (At(Member::kBinaryKey) || At(Member::kBinaryValue)) return TakeBase64(text);
    if (At(Member::kKeyText) || At(Member::kValueText)) return TakeBytes(std::move(text));
    from_tail_ |= At(Member::kLeaderEpoch);
    const bool numeric = At(Member::kTimestamp) || At(Member::kPartition);
    if (int64_t number = 0; numeric && absl::SimpleAtoi(text, &number)) {
      return number_integer(number);
    }
    if (At(Member::kName)) {
      header_->set_name(std::move(text));
    } else if (At(Member::kReset)) {
      read_.reset = true;
    } else if (At(Member::kVersion) || At(Member::kNextOffset) || At(Member::kTopicId)) {
      has_version_ = true;
    } else if (At(Member::kTtl)) {
      read_.ttl = ParseTimeout(text);
      return read_.ttl.has_value() || Other();
    } else {
      return Other();
    }
    return true;
  }

  bool key(std::string& name) override {
    if (skipped_ > 0) return true;
    const auto* found = std::find(kMemberNames.begin(), kMemberNames.end(), name);
    const bool known = found != kMemberNames.end();
    if (known) member_ = static_cast<Member>(found - kMemberNames.begin());
    if (place_ == Place::kHeader) {
      if (known && (At(Member::kName) || At(Member::kValue) || At(Member::kValueText))) return true;
      return Fail(absl::StrCat("a header has no member \"", text::Shown(name),
                               "\", only name, value and valueText"));
    }
    if (known && At(Member::kPartition)) partition_came_first_ = !key_from_.has_value();
    if (known && !At(Member::kName)) return true;
    return Fail(absl::StrCat("a record has no member \"", text::Shown(name),
                             "\", only key, keyText, value, valueText, headers and timestampMs; "
                             "docs/operations/import.md converts the exports of other tools"));
  }

  bool start_object(size_t) override {
    if (place_ == Place::kOutside) return MoveTo(Place::kRecord);
    if (place_ != Place::kHeaders) return Skip();
    if (read_.record.headers_size() == kJsonHeadersMax) {
      return Fail(absl::StrCat("it has more than ", kJsonHeadersMax, " headers"));
    }
    header_ = read_.record.add_headers();
    header_value_from_.reset();
    return MoveTo(Place::kHeader);
  }

  bool end_object() override {
    if (skipped_ > 0) return Unskip();
    if (place_ == Place::kRecord) return MoveTo(Place::kBehind);
    if (header_->name().empty()) return Fail("a header has no \"name\"");
    return MoveTo(Place::kHeaders);
  }

  bool start_array(size_t) override {
    if (place_ == Place::kOutside) {
      return Fail(absl::StrCat("it is not a JSON object, but begins a list; ", kOneObjectPerLine,
                               ", as jq -c '.[]' writes them"));
    }
    if (!At(Member::kHeaders)) return Skip();
    read_.record.clear_headers();
    return MoveTo(Place::kHeaders);
  }

  bool end_array() override { return skipped_ > 0 ? Unskip() : MoveTo(Place::kRecord); }

  // The library's own message is left out, because it quotes the line without a limit.
  bool parse_error(size_t position, const std::string& token,
                   const nlohmann::json::exception&) override {
    if (place_ == Place::kOutside) return Other();
    if (place_ == Place::kBehind) {
      return Fail(absl::StrCat("more text follows the object; ", kOneObjectPerLine,
                               ", and end with a line feed"));
    }
    return Fail(absl::StrCat("it is not a JSON object: the JSON is wrong or ends at byte ",
                             position, ", near '", text::Shown(token), "'; ", kOneObjectPerLine,
                             " in UTF-8, as jq -c . writes it"));
  }

 private:
  enum class Place { kOutside, kRecord, kHeaders, kHeader, kBehind };

  // True if the parser is at the value of this member, in the record or in a header.
  bool At(Member member) const {
    return (place_ == Place::kRecord || place_ == Place::kHeader) && skipped_ == 0 &&
           member_ == member;
  }

  bool MoveTo(Place place) {
    place_ = place;
    return true;
  }

  bool Fail(std::string fault) {
    fault_ = std::move(fault);
    return false;
  }

  bool FailMember(absl::string_view fault) {
    return Fail(absl::StrCat("\"", kMemberNames[static_cast<size_t>(member_)], "\" ", fault));
  }

  // Judges a value of a kind that its place does not take.
  bool Other() {
    if (place_ == Place::kOutside) {
      return Fail(absl::StrCat("it is not a JSON object; ", kOneObjectPerLine));
    }
    if (place_ == Place::kHeaders) return Fail("a header is not an object with a \"name\"");
    switch (member_) {
      case Member::kKey:
      case Member::kBinaryKey:
        return FailMember("is not base64; the member \"keyText\" takes text");
      case Member::kValue:
      case Member::kBinaryValue:
        return FailMember("is not base64; the member \"valueText\" takes text");
      case Member::kKeyText:
      case Member::kValueText:
      case Member::kName:
      case Member::kReset:
        return FailMember("is not a string; jq makes one with tojson");
      case Member::kVersion:
      case Member::kNextOffset:
      case Member::kTopicId:
        return FailMember(
            "is not one of quorumctl list; docs/operations/import.md converts the exports of other "
            "tools");
      case Member::kTtl:
        return FailMember("is not a time of at most 24h, such as \"15s\"");
      case Member::kHeaders:
        return FailMember("is not a list");
      case Member::kTimestamp:
        return FailMember("is not a number of whole milliseconds since 1970");
      case Member::kTopic:
      case Member::kPartition:
      case Member::kOffset:
      case Member::kLeaderEpoch:
        break;
    }
    return true;
  }

  // Enters a list or an object, if it is the value of a member that does not count.
  bool Skip() {
    if (++skipped_ < kJsonDepthMax) return Other();
    return Fail(absl::StrCat("it is nested more than ", kJsonDepthMax, " deep"));
  }

  bool Unskip() {
    --skipped_;
    return true;
  }

  bool TakeBase64(const std::string& encoded) {
    std::optional<std::string> bytes = FromBase64(encoded);
    if (!bytes.has_value()) return Other();
    // Padding shows that the writer has encoded the bytes.
    if ((At(Member::kKey) || At(Member::kValue)) && word_.empty() &&
        !absl::StrContains(encoded, '=') && text::LooksLikeBase64Words(*bytes) &&
        !text::IsPrintableUtf8(*bytes)) {
      word_ = encoded;
    }
    return TakeBytes(*std::move(bytes));
  }

  bool TakeBytes(std::string bytes) {
    const bool is_key = At(Member::kKey) || At(Member::kBinaryKey) || At(Member::kKeyText);
    const bool in_header = place_ == Place::kHeader;
    std::optional<Member>& from = is_key ? key_from_ : in_header ? header_value_from_ : value_from_;
    if (from.value_or(member_) != member_) {
      return FailMember(absl::StrCat("and \"", kMemberNames[static_cast<size_t>(*from)],
                                     "\" are two forms of the same bytes; give only one"));
    }
    from = member_;
    if (is_key) {
      read_.record.set_key(std::move(bytes));
    } else if (in_header) {
      header_->set_value(std::move(bytes));
    } else {
      read_.record.set_value(std::move(bytes));
    }
    return true;
  }

  JsonRecord read_;
  std::string fault_;
  Place place_ = Place::kOutside;
  // The member whose name came last.
  Member member_ = Member::kKey;
  // The depth inside of a value that is skipped.
  int skipped_ = 0;
  v1::Header* header_ = nullptr;
  // The members that have given these bytes.
  std::optional<Member> key_from_;
  std::optional<Member> value_from_;
  std::optional<Member> header_value_from_;
  // Other tools print offsets too, but only `tail` prints a leader epoch as a string.
  bool from_tail_ = false;
  bool has_version_ = false;
  bool partition_came_first_ = false;
  // The first base64 that looks like a word.
  std::string word_;
};

}  // namespace

absl::StatusOr<JsonRecord> ParseJsonRecord(absl::string_view line) {
  // The parser takes a zero byte for the end, and would drop the rest of the line.
  const size_t zero = line.find('\0');
  if (line.find_first_not_of(absl::string_view("\0 \t\r", 4), zero) != absl::string_view::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("byte ", zero + 1, " is a zero byte (NUL); ", kOneObjectPerLine));
  }
  std::string plain;
  if (absl::StrContains(line, '\t') || absl::StrContains(line, '\r')) {
    plain = NormalizeJsonWhitespace(line);
    line = plain;
  }
  RecordEvents events;
  nlohmann::json::sax_parse(line.begin(), line.end(), &events);
  return std::move(events).Finish();
}

}  // namespace quorum::client::quorumctl
