#include "service/transport/log/unencoded_text.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "service/base/record_check.h"

namespace quorum::transport {
namespace {

// People do not type more records than this, or longer words.
constexpr int kRecordsMax = 16;
constexpr size_t kBytesMax = 96;
// Shorter values are text by chance too often to prove anything.
constexpr size_t kProofMin = 3;
// The shortest later part of a name such as orderCreated. In random letters the parts are shorter.
constexpr size_t kHumpMin = 4;
constexpr size_t kHexMin = 4;
// How many of the bytes a warning shows.
constexpr size_t kShownMax = 16;

constexpr char kAlphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

// Returns how many characters from `at` on are of that kind.
template <typename IsKind>
size_t Run(absl::string_view text, size_t at, IsKind is_kind) {
  const auto* const begin = text.begin() + at;
  return static_cast<size_t>(std::find_if_not(begin, text.end(), is_kind) - begin);
}

bool IsHexDigit(unsigned char c) { return absl::ascii_isdigit(c) || (c >= 'a' && c <= 'f'); }

// True for "word", "Word", "WORD", "word17", "17", "orderCreated" and "0a1b2c".
bool IsName(absl::string_view text) {
  if (text.empty()) return false;
  if (Run(text, 0, absl::ascii_isupper) == text.size()) return true;
  if (text.size() >= kHexMin && Run(text, 0, IsHexDigit) == text.size()) return true;
  size_t at = Run(text, 0, absl::ascii_isupper);
  if (at > 1) return false;
  at += Run(text, at, absl::ascii_islower);
  while (at > 0 && at < text.size() && absl::ascii_isupper(static_cast<unsigned char>(text[at]))) {
    const size_t hump = 1 + Run(text, at + 1, absl::ascii_islower);
    if (hump < kHumpMin) return false;
    at += hump;
  }
  return at + Run(text, at, absl::ascii_isdigit) == text.size();
}

bool AreNames(absl::string_view text) {
  const std::vector<absl::string_view> names = absl::StrSplit(text, absl::ByAnyChar("-_"));
  return std::all_of(names.begin(), names.end(), IsName);
}

bool IsAscii(absl::string_view bytes) {
  return std::all_of(bytes.begin(), bytes.end(),
                     [](char c) { return static_cast<unsigned char>(c) < 0x80; });
}

bool IsShortBinary(const std::string& bytes) {
  return bytes.size() <= kBytesMax && !IsAscii(bytes);
}

bool IsPlainText(const std::string& bytes) {
  return IsUtf8(bytes) && std::all_of(bytes.begin(), bytes.end(), [](char c) {
           const auto byte = static_cast<unsigned char>(c);
           return byte >= 0x20 || absl::ascii_isspace(byte);
         });
}

// Whether the base64 form of the bytes consists of names.
bool EncodeNames(absl::string_view bytes) {
  if (bytes.empty() || bytes.size() > kBytesMax) return false;
  // Binary numbers usually contain zero bytes. Lower-case letters never decode to one.
  if (absl::StrContains(bytes, '\0')) return false;
  std::string text;
  absl::WebSafeBase64Escape(bytes, &text);
  // A character of base64 has 6 bits. If the text ended in the middle of a byte, some bits of its
  // last character were dropped. So each character that begins with the bits that are left is
  // tried.
  const size_t rest = bytes.size() % 3;
  const size_t spellings = rest == 0 ? 1 : (rest == 1 ? 16 : 4);
  const char* const last = std::find(std::begin(kAlphabet), std::end(kAlphabet), text.back());
  for (size_t i = 0; i < spellings; ++i) {
    text.back() = last[i];
    if (AreNames(text)) return true;
  }
  return false;
}

bool ProvesEncoding(const std::string& bytes) {
  if (bytes.empty()) return false;
  return IsPlainText(bytes) ? bytes.size() >= kProofMin : !EncodeNames(bytes);
}

// Whether the caller is a tool that takes messages as JSON, according to its user agent.
bool TakesJson(const grpc::CallbackServerContext& context) {
  const auto agent = context.client_metadata().find("user-agent");
  if (agent == context.client_metadata().end()) return false;
  const absl::string_view name(agent->second.data(), agent->second.size());
  return absl::StrContains(name, "grpcurl/") || absl::StrContains(name, "grpcui/") ||
         absl::StrContains(name, "buf/");
}

bool SaysBase64(const grpc::CallbackServerContext& context) {
  const auto bytes = context.client_metadata().find("quorum-bytes");
  return bytes != context.client_metadata().end() && bytes->second == "base64";
}

}  // namespace

bool LooksUnencoded(absl::string_view bytes) { return !IsUtf8(bytes) && EncodeNames(bytes); }

std::optional<UnencodedText> FindUnencodedText(
    const google::protobuf::RepeatedPtrField<v1::Record>& records) {
  if (records.size() > kRecordsMax) return std::nullopt;
  std::optional<UnencodedText> found;
  // A cheap test comes first. Most appends are ASCII or long, and need no further test.
  for (const v1::Record& record : records) {
    if (IsShortBinary(record.key())) found = UnencodedText{"records.key", record.key()};
    if (!found.has_value() && IsShortBinary(record.value())) {
      found = UnencodedText{"records.value", record.value()};
    }
    if (found.has_value()) break;
  }
  if (!found.has_value() || !LooksUnencoded(found->bytes)) return std::nullopt;
  for (const v1::Record& record : records) {
    if (ProvesEncoding(record.key()) || ProvesEncoding(record.value())) return std::nullopt;
  }
  return found;
}

bool WantsWarnings(const grpc::CallbackServerContext& context) {
  return TakesJson(context) && !SaysBase64(context);
}

std::optional<std::string> WarnOfUnencodedText(
    const google::protobuf::RepeatedPtrField<v1::Record>& records) {
  const std::optional<UnencodedText> found = FindUnencodedText(records);
  if (!found.has_value()) return std::nullopt;
  return absl::StrCat("text may have been taken for base64: ", found->field, " became the bytes ",
                      absl::BytesToHexString(found->bytes.substr(0, kShownMax)),
                      found->bytes.size() > kShownMax ? "..." : "",
                      ". Use text_records instead of records to append text as it is written. "
                      "The metadata quorum-bytes: base64 turns this warning off");
}

}  // namespace quorum::transport
