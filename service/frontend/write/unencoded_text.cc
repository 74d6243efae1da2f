#include "service/frontend/write/unencoded_text.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/text/base64_names.h"
#include "base/text/shown.h"

namespace quorum::frontend {
namespace {

// People do not type more records than this.
constexpr int kRecordsMax = 16;
// Shorter values are text by chance too often to prove anything.
constexpr size_t kProofMin = 3;
// How many of the bytes a warning shows.
constexpr size_t kShownMax = 16;

bool IsShortBinary(const std::string& bytes) {
  return bytes.size() <= text::kNameBytesMax &&
         !std::all_of(bytes.begin(), bytes.end(), absl::ascii_isascii);
}

bool IsPlainText(const std::string& bytes) {
  return text::IsUtf8(bytes) && std::all_of(bytes.begin(), bytes.end(), [](char c) {
           const auto byte = static_cast<unsigned char>(c);
           return byte >= 0x20 || absl::ascii_isspace(byte);
         });
}

bool ProvesEncoding(const std::string& bytes) {
  if (bytes.empty()) return false;
  return IsPlainText(bytes) ? bytes.size() >= kProofMin : !text::LooksLikeBase64Words(bytes);
}

}  // namespace

bool LooksUnencoded(absl::string_view bytes) {
  return !text::IsUtf8(bytes) && text::LooksLikeBase64Words(bytes);
}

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

bool WantsWarnings(const ServerCall& context) {
  const absl::string_view agent = context.Header("user-agent").value_or("");
  const bool takes_json = absl::StrContains(agent, "grpcurl/") ||
                          absl::StrContains(agent, "grpcui/") || absl::StrContains(agent, "buf/");
  return takes_json && context.Header("quorum-bytes") != "base64";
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

}  // namespace quorum::frontend
