// The input of `quorumctl append`: lines of text, and lines of JSON. The file of `access apply`.

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/text/line_reader.h"
#include "base/text/shown.h"
#include "client/quorumctl/records/append_json.h"
#include "client/quorumctl/records/append_lines.h"
#include "client/quorumctl/security/access_file.h"
#include "google/protobuf/util/json_util.h"
#include "quorum/v1/record.pb.h"
#include "tests/base/text/string_source.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

namespace ctl = client::quorumctl;

// The lines hold all bytes of the input, in whichever pieces it comes.
Rewritten RejoinLines(absl::string_view input) {
  constexpr size_t kLineBytesMax = 64;
  text::StringSource source(input, 1 + input.size() % 5);
  text::LineReader reader(source, {kLineBytesMax});
  std::string joined;
  int64_t number = 0;
  while (const std::optional<text::Line> line = reader.Next()) {
    CHECK_EQ(line->number, ++number);
    CHECK(line->raw.size() <= kLineBytesMax && !absl::StrContains(line->raw, '\n'));
    CHECK(line->raw ==
          absl::StrCat(line->marked ? "\xef\xbb\xbf" : "", line->text, line->crlf ? "\r" : ""));
    absl::StrAppend(&joined, line->raw, line->terminated ? "\n" : "");
  }
  CHECK(reader.ended() && absl::StartsWith(input, joined));
  if (absl::IsOutOfRange(reader.status())) {
    const absl::string_view rest = input.substr(joined.size());
    CHECK_GT(rest.substr(0, rest.find('\n')).size(), kLineBytesMax);
  }
  if (!reader.status().ok()) return Refused(reader.status());
  CHECK(joined == input);
  return joined;
}

// A record holds all bytes of its line. Only a mark and a carriage return may be dropped, and not
// without a warning.
void CheckTextRecord(const ctl::LineFormat& format, const text::Line& line,
                     const v1::Record& record, bool warned) {
  CHECK_EQ(record.has_key(), !format.key_separator.empty());
  CHECK(!record.has_value() || record.value() != format.null_marker);
  const std::string kept =
      absl::StrCat(record.key(), format.key_separator,
                   record.has_value() ? record.value() : format.null_marker.value());
  if (kept == line.raw) return;
  CHECK(warned && !format.keep_bytes);
  CHECK(absl::StrContains(line.raw, kept) && absl::StrContains(kept, line.text));
}

// `object` is the JSON of a record or of a header.
void CheckMember(const nlohmann::json& object, const std::string& name, const std::string& bytes) {
  if (const auto base64 = object.find(name); base64 != object.end() && !base64->is_null()) {
    CHECK(*base64 == absl::Base64Escape(bytes)) << name;
  }
  if (const auto text = object.find(name + "Text"); text != object.end() && !text->is_null()) {
    CHECK(*text == bytes) << name;
  }
}

// The record equals the tree that nlohmann makes of the line, and survives protobuf's JSON.
void CheckJsonRecord(const text::Line& line, const v1::Record& record) {
  const auto tree = nlohmann::json::parse(line.text.begin(), line.text.end(), nullptr, false);
  CHECK(tree.is_object());
  CheckMember(tree, "key", record.key());
  CheckMember(tree, "value", record.value());
  if (const auto headers = tree.find("headers"); headers != tree.end() && !headers->is_null()) {
    CHECK_EQ(headers->size(), static_cast<size_t>(record.headers_size()));
    auto object = headers->begin();
    for (const v1::Header& header : record.headers())
      CheckMember(*object++, "value", header.value());
  }
  std::string json;
  CHECK(google::protobuf::util::MessageToJsonString(record, &json).ok());
  CHECK(ctl::ParseJsonRecord(json).value().record.SerializeAsString() ==
        record.SerializeAsString());
}

Rewritten CheckRecords(const ctl::LineFormat& format, absl::string_view input) {
  text::StringSource source(input);
  text::LineReader reader(source, ctl::ReaderOptionsFor(format));
  ctl::Append command;
  command.lines = format;
  ctl::LineParser parser(command);
  bool warned = false;
  while (const std::optional<text::Line> line = reader.Next()) {
    const auto record = parser.Parse(*line);
    for (const std::string& warning : parser.TakeWarnings()) {
      CHECK(text::IsPrintableUtf8(warning));
      warned = true;
    }
    if (!record.ok()) {
      CHECK(absl::StartsWith(record.status().message(), absl::StrCat("line ", line->number, ":")));
      return Refused(record.status());
    }
    if (!record->has_value()) {
      CHECK(absl::StripAsciiWhitespace(line->text).empty() ||
            (format.json && ctl::ParseJsonRecord(line->text).value().reset));
    } else if (format.json) {
      CheckJsonRecord(*line, **record);
    } else {
      CheckTextRecord(format, *line, **record, warned);
    }
  }
  return reader.status().ok() ? std::string(input) : Refused(reader.status());
}

Parser ParserOf(const std::string& name, const ctl::LineFormat& format,
                const std::vector<std::string>& seeds) {
  return {name, [format](absl::string_view input) { return CheckRecords(format, input); }, seeds};
}

// A file that is applied to its own state changes nothing.
Rewritten CheckAccessFile(absl::string_view input) {
  text::StringSource source(input, 1 + input.size() % 5);
  const auto file = ctl::ReadAccessFile(source);
  if (!file.ok()) return Refused(file.status());
  CHECK(ctl::PlanAccess(file->lists, file->lists, /*prune=*/true).empty());
  CHECK(file->lists_tokens || file->lists.tokens().empty());
  return std::string(input);
}

}  // namespace

std::vector<Parser> Parsers() {
  const std::vector<std::string> lines = {"a=1\nb=NULL\n\n=\nlast=x",
                                          "\xef\xbb\xbfk=gr\xc3\xbc\xc3\x9f\r\nl=2\r\n"};
  const std::vector<std::string> objects = {
      R"({"keyText":"k\u00fc\ud83d\ude42","valueText":"v\n","timestampMs":1.7e12})",
      R"({"reset":"TRIMMED","partition":1})"
      "\r\n\r\n"
      R"({"topic":"t","partition":1,"offset":"7","leaderEpoch":[{}],"key":"aw==","value":null,)"
      R"("timestampMs":"5","headers":[{"name":"a","value":"AP8="},{"name":"b","valueText":""}]})"};
  return {
      {"lines", RejoinLines, lines},
      ParserOf("plain", {false, ""}, lines),
      ParserOf("keyed", {false, "=", "NULL"}, lines),
      ParserOf("bytes", {false, "", std::nullopt, true}, lines),
      ParserOf("json", {true, ""}, objects),
      {"access",
       CheckAccessFile,
       {R"({"tokens":null})",
        R"({"grants":[{"principal":"cn:a","role":"write","topic":"t*"}],"tokens":[{"name":"ci"}],)"
        R"("quotas":[{"principal":"anyone","readBytesPerSecond":"1MiB","callsMax":9}],)"
        R"("topicQuotas":[{"topic":"t*","partitionsMax":4}]})"}},
  };
}

}  // namespace quorum::fuzz
