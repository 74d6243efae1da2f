// The records that the lines of `quorumctl append` stand for.

#include "client/quorumctl/records/append_lines.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/line_reader.h"
#include "client/quorumctl/records/append_json.h"
#include "tests/base/text/string_source.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kUtf8Mark[] = "\xEF\xBB\xBF";
const LineFormat kPlainLines = {};
const LineFormat kKeyLines = {false, "="};
const LineFormat kJsonLines = {true, ""};

// "key|value|name=value|@time". A dash is an absent key or value.
std::string Brief(const v1::Record& record) {
  std::string brief = absl::StrCat(record.has_key() ? record.key() : "-", "|",
                                   record.has_value() ? record.value() : "-");
  for (const v1::Header& header : record.headers()) {
    absl::StrAppend(&brief, "|", header.name(), header.has_value() ? "=" : "", header.value());
  }
  if (record.has_timestamp_ms()) absl::StrAppend(&brief, "|@", record.timestamp_ms());
  return brief;
}

// The warnings and records of the input in their order, and then its fault.
std::vector<std::string> Parsed(const LineFormat& format, const std::string& input) {
  Append command;
  command.lines = format;
  text::StringSource source(input);
  text::LineReader reader(source, ReaderOptionsFor(format));
  LineParser parser(command);
  std::vector<std::string> results;
  while (const std::optional<text::Line> line = reader.Next()) {
    const auto parsed = parser.Parse(*line);
    for (const std::string& warning : parser.TakeWarnings()) results.push_back("! " + warning);
    if (!parsed.ok()) {
      results.emplace_back(parsed.status().message());
      break;
    }
    if (parsed->has_value()) results.push_back(Brief(**parsed));
  }
  if (!reader.status().ok()) results.emplace_back(reader.status().message());
  return results;
}

TEST(LineParserTest, PlainLines_KeepBlanksEmptyLinesAndAnyBytes) {
  EXPECT_THAT(Parsed(kPlainLines, "\xFF\xFD\n a \t\n\n \nlast"),
              ElementsAre("-|\xFF\xFD", "-| a \t", "-|", "-| ", "-|last"));
}

TEST(LineParserTest, FileOfWindows_LosesItsMarkAndReturnsWithOneWarningEach) {
  const std::string file = absl::StrCat(kUtf8Mark, "a=1\r\n\r\n", kUtf8Mark, "b=2\r\n");
  const auto mark = StartsWith("! line 1 begins with a byte order mark; it is removed");
  const auto carriage = StartsWith("! line 1 ends with a carriage return; it is removed");
  EXPECT_THAT(Parsed(kPlainLines, kUtf8Mark), ElementsAre(mark));
  EXPECT_THAT(Parsed(kKeyLines, file), ElementsAre(mark, carriage, "a|1", "b|2"));
  EXPECT_THAT(Parsed(kPlainLines, file), ElementsAre(mark, carriage, "-|a=1", "-|", "-|b=2"));
  EXPECT_THAT(Parsed(kJsonLines, absl::StrCat(kUtf8Mark, "{\"keyText\":\"a\"}\r\n \r\n")),
              ElementsAre("a|-"));
}

TEST(LineParserTest, LaterReturn_StaysOnlyInPlainLines) {
  EXPECT_THAT(
      Parsed(kPlainLines, "a\nb\r\n"),
      ElementsAre("-|a", HasSubstr("line 2 ends with a carriage return; it stays"), "-|b\r"));
  EXPECT_THAT(Parsed(kKeyLines, "a=\nb=\r\n"), ElementsAre("a|", StartsWith("! line 2"), "b|"));
}

TEST(LineParserTest, ReturnsWithoutLineFeeds_AreNamed) {
  EXPECT_THAT(Parsed(kPlainLines, "a\rb\r"), ElementsAre(HasSubstr("no line feed"), "-|a\rb\r"));
}

TEST(LineParserTest, KeepBytes_ChangesAndRefusesNothing) {
  const LineFormat format = {false, "", std::nullopt, /*keep_bytes=*/true};
  EXPECT_THAT(Parsed(format, absl::StrCat(kUtf8Mark, "a\r\n")),
              ElementsAre(absl::StrCat("-|", kUtf8Mark, "a\r")));
  const std::string wide("\xFF\xFEx\0\n\0", 6);
  EXPECT_EQ(Parsed(format, wide).size(), 2u);
  EXPECT_THAT(Parsed(kPlainLines, wide), ElementsAre(HasSubstr("UTF-16")));
}

TEST(LineParserTest, BlankLine_IsARecordOnlyIfItHasTheSeparator) {
  EXPECT_THAT(Parsed({false, "\t"}, "\n  \n\t\nx\n"),
              ElementsAre("|", "line 4: it has no key, because the separator \"\\t\" is missing"));
}

TEST(LineParserTest, NullMarker_MakesTombstones) {
  EXPECT_THAT(Parsed({false, "=", "NULL"}, "a=NULL\nb=\nNULL=NULLS\n"),
              ElementsAre("a|-", "b|", "NULL|NULLS"));
  EXPECT_THAT(Parsed({false, "=", ""}, "a=\nb= \n"), ElementsAre("a|-", "b| "));
}

TEST(LineParserTest, Json_TakesTheFormsOfProtobufAndText) {
  const std::vector<std::pair<std::string, std::string>> lines = {
      {"{}", "-|-"},
      {R"({"key":"YQ==","value":"","version":"v"})", "a|"},
      {R"({"key":"","value":""})", "|"},
      {R"({"key":"YQ==","value":null,"headers":null,"timestampMs":null})", "a|-"},
      {R"({"keyText":"\u00e9\n","key":null,"value":"Yg=="})", "\xC3\xA9\n|b"},
      {R"({"valueText":"\u0000"})", std::string("-|\0", 3)},
      {R"({"headers":[{"valueText":"t","name":"a"},{"name":"b","value":"Yg=="},{"name":"c"}],)"
       R"("value":"Yg=="})",
       "-|b|a=t|b=b|c"},
      {R"({"timestampMs":"12"})", "-|-|@12"},
      {R"({"timestampMs":12})", "-|-|@12"},
      {R"({"timestampMs":1.7e12})", "-|-|@1700000000000"},
      {R"({"topic":{"key":[null,{"x":"y"}]},"offset":7,"keyText":"a"})", "a|-"},
      {R"({"key":"YQ==","key":"Yg=="})", "b|-"},
  };
  for (const auto& [line, record] : lines) {
    EXPECT_THAT(Parsed(kJsonLines, line), ElementsAre(record)) << line;
  }
}

TEST(LineParserTest, Json_NamesItsFault) {
  const std::vector<std::pair<std::string, std::string>> lines = {
      {"[", "jq -c '.[]'"},
      {"{", "jq -c ."},
      {"null", "it is not a JSON object"},
      {R"({"key":"YQ==","version":"v"})", "would delete its key"},
      {R"({"key":"YQ==","value":"","version":1})", "import.md"},
      {R"({"key":"YQ==","value":"","ttl":"15s"})", "permanent"},
      {R"({"key":"YQ==","value":"","ttl":"soon"})", "is not a time"},
      {"{}{}", "more text follows"},
      {std::string("{}\0{}", 5), "byte 3 is a zero byte"},
      {"{\"valueText\":\"caf\xE9\"}", "UTF-8"},
      {R"({"\u001b[0m":1})", R"(no member "\x1b[0m")"},
      {R"({"name":"a"})", "a record has no member \"name\""},
      {R"({"headers":[{"name":"a","vaule":"YQ=="}]})", "a header has no member \"vaule\""},
      {R"({"headers":[{"name":"a","key":"YQ=="}]})", "a header has no member \"key\""},
      {R"({"headers":[{"name":""}]})", "a header has no \"name\""},
      {R"({"headers":[null]})", "a header is not an object"},
      {R"({"headers":{"a":"b"}})", "\"headers\" is not a list"},
      {R"({"value":"two words"})", "\"valueText\" takes text"},
      {R"({"valueText":{"a":1}})", "\"valueText\" is not a string"},
      {R"({"key":"YQ==","keyText":"a"})", "give only one"},
      {R"({"timestampMs":1.5})", "\"timestampMs\" is not a number"},
      {R"({"timestampMs":9223372036854775808})", "\"timestampMs\" is not a number"},
      {R"({"reset":"start","value":"YQ=="})", "no member \"reset\""},
      {"{\"headers\":" + std::string(200'000, '['), "a header is not an object"},
      {"{\"topic\":" + std::string(200'000, '['), "nested more than 64 deep"},
  };
  for (const auto& [line, why] : lines) {
    EXPECT_THAT(Parsed(kJsonLines, line + "\n"),
                ElementsAre(AllOf(StartsWith("line 1: "), HasSubstr(why))));
  }
}

TEST(LineParserTest, Json_TabsAndReturnsAreBlanksOnlyOutsideOfStrings) {
  EXPECT_THAT(Parsed(kJsonLines, "{\t\"valueText\":\r\"a\\\\\"\t}"), ElementsAre("-|a\\"));
  EXPECT_THAT(Parsed(kJsonLines, "{\"valueText\":\"a\\\"\t\"}"),
              ElementsAre(HasSubstr("the JSON is wrong")));
  EXPECT_THAT(Parsed(kJsonLines, "{\"valueText\":\"a\",\t\rx"),
              ElementsAre(HasSubstr("near '\"a\",  x'")));
}

TEST(LineParserTest, Json_LimitsTheHeaders) {
  std::string line = R"({"headers":[)";
  for (int i = 0; i <= kJsonHeadersMax; ++i) line += R"({"name":"h"},)";
  EXPECT_THAT(Parsed(kJsonLines, line), ElementsAre(HasSubstr("more than 1000000 headers")));
}

TEST(LineParserTest, WordAsBase64_IsAppendedWithAWarningUnlessTailHasPrintedIt) {
  EXPECT_THAT(
      Parsed(kJsonLines, R"({"value":"name"})"),
      ElementsAre(AllOf(StartsWith("! line 1"), HasSubstr("base64"), HasSubstr("valueText")),
                  "-|\x9D\xA9\x9E"));
  for (const char* line :
       {R"({"value":"name","offset":"1"})", R"({"value":"name","offset":1,"leaderEpoch":1})"}) {
    EXPECT_THAT(Parsed(kJsonLines, line), ElementsAre(HasSubstr("base64"), StartsWith("-|")));
  }
  for (const char* line :
       {R"({"value":"name","offset":"1","leaderEpoch":"1"})", R"({"value":"YWJj"})",
        R"({"value":"/w=="})", R"({"value":"x9Qz7KpL"})"}) {
    EXPECT_THAT(Parsed(kJsonLines, line), ElementsAre(StartsWith("-|"))) << line;
  }
}

TEST(LineParserTest, Reset_IsSkippedOnlyBeforeTheRecordsOfItsPartition) {
  const auto reset = [](int partition) {
    return absl::StrCat(R"({"partition":)", partition, R"(,"reset":"start","offset":"9"})", "\n");
  };
  const std::string record = "{\"partition\":0,\"keyText\":\"a\"}\n";
  EXPECT_THAT(Parsed(kJsonLines, reset(0) + record + reset(1) + reset(0)),
              ElementsAre("a|-", StartsWith("line 4: it is a reset: the log was trimmed")));
  EXPECT_THAT(Parsed(kJsonLines, "{}\n" + reset(1)), ElementsAre("-|-", StartsWith("line 2: ")));
}

}  // namespace
}  // namespace quorum::client::quorumctl
