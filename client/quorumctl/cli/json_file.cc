#include "client/quorumctl/cli/json_file.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/json/json_check.h"
#include "base/text/line_reader.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/messages.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kJsonDepthMax = 16;
// A value of two bytes takes up to 200 once parsed. A cluster's longest ACL has under half as many.
constexpr size_t kJsonValuesMax = 500'000;

absl::Status ExplainDefect(const JsonDefect& defect, absl::string_view text) {
  if (defect.kind == JsonDefect::Kind::kRepeatedMember) {
    return BadInput("an object has the member \"", text::Shown(defect.member), "\" twice");
  }
  if (defect.kind == JsonDefect::Kind::kTooDeep) {
    return BadInput("it nests deeper than ", kJsonDepthMax, " levels");
  }
  if (defect.kind == JsonDefect::Kind::kTooManyValues) {
    return BadInput(defect.member.empty() ? "it" : "\"" + text::Shown(defect.member) + "\"",
                    " has too many entries: a file may hold ", kJsonValuesMax, " JSON values");
  }
  const absl::string_view before = text.substr(0, std::min(defect.position, text.size()) - 1);
  const size_t begin = before.rfind('\n') + 1;
  return BadInput("it is not JSON at line ", std::count(before.begin(), before.end(), '\n') + 1,
                  ", column ", before.size() - begin + 1, ": ",
                  text::Shown(text.substr(begin, text.find('\n', begin) - begin)));
}

}  // namespace

absl::StatusOr<FileJson> ReadJsonFile(text::ByteSource& source, size_t bytes_max) {
  text::LineReader reader(source, {bytes_max});
  std::string text;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    // The parser would take a zero byte for the end of the text.
    if (line->text.find('\0') != absl::string_view::npos) {
      return BadInput("line ", line->number, " has a zero byte");
    }
    absl::StrAppend(&text, line->text, "\n");
    if (text.size() > bytes_max) return BadInput("it is larger than ", bytes_max >> 20, " MiB");
  }
  if (!reader.status().ok()) return reader.status();
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return BadInput("it is empty");
  const std::optional<JsonDefect> defect = CheckJson(text, kJsonDepthMax, kJsonValuesMax);
  if (defect.has_value()) return ExplainDefect(*defect, text);
  return FileJson::parse(text, nullptr, /*allow_exceptions=*/false);
}

std::string PlainText(const FileJson& value) {
  if (value.is_string()) return value.get<std::string>();
  if (!value.is_number_float()) return value.dump();
  const double number = value.get<double>();
  const bool whole = std::abs(number) < 0x1p53 && number == std::floor(number);
  return whole ? absl::StrCat(static_cast<int64_t>(number)) : value.dump();
}

std::optional<uint64_t> PositiveNumber(const FileJson& value, uint64_t max) {
  const int64_t number = text::ParseSize(PlainText(value)).value_or(0);
  if (number < 1 || static_cast<uint64_t>(number) > max) return std::nullopt;
  return static_cast<uint64_t>(number);
}

}  // namespace quorum::client::quorumctl
