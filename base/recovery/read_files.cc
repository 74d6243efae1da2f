#include "base/recovery/read_files.h"

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/recovery/recovery_files.h"
#include "base/text/line_reader.h"
#include "base/text/shown.h"

namespace quorum {
namespace {

// Returns the text as its encoder wrote it. The first line begins with `head`, and the others
// with `item` or the digest.
absl::StatusOr<std::string> ReadAsEncoded(text::ByteSource& source, absl::string_view head,
                                          absl::string_view item) {
  text::LineReader reader(source, {kRecoveryLineBytesMax});
  std::string encoded;
  size_t bytes = 0;
  bool complete = false;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    bytes += line->raw.size() + 1;
    if (bytes > kRecoveryFileBytesMax) {
      return absl::OutOfRangeError(
          absl::StrCat("line ", line->number, " exceeds the limit of 128 MiB for the file"));
    }
    const absl::string_view words = absl::StripAsciiWhitespace(line->text);
    if (words.empty()) continue;
    const auto refuse = [&](absl::string_view why) {
      return absl::InvalidArgumentError(
          absl::StrCat(why, "; line ", line->number, " is: ", text::Shown(words)));
    };
    if (complete) return refuse("it goes on after its digest");
    complete = absl::StartsWith(words, "sha256=");
    if (encoded.empty()) {
      if (!absl::StartsWith(words, head)) {
        return refuse(absl::StrCat("it does not begin with \"", head, "\""));
      }
    } else if (!complete && !absl::StartsWith(words, item)) {
      return refuse("it was cut short or changed");
    }
    absl::StrAppend(&encoded, words, "\n");
  }
  if (!reader.status().ok()) return reader.status();
  if (encoded.empty()) return absl::InvalidArgumentError("it is empty");
  return encoded;
}

}  // namespace

absl::StatusOr<Inspection> ReadInspection(text::ByteSource& source) {
  const absl::StatusOr<std::string> encoded =
      ReadAsEncoded(source, "inspection version=", "replica ");
  if (!encoded.ok()) return encoded.status();
  return DecodeInspection(*encoded);
}

absl::StatusOr<RecoveryPlan> ReadRecoveryPlan(text::ByteSource& source) {
  const absl::StatusOr<std::string> encoded = ReadAsEncoded(source, "plan version=", "recover ");
  if (!encoded.ok()) return encoded.status();
  return DecodeRecoveryPlan(*encoded);
}

}  // namespace quorum
