// Text that people type: flag files, durations, sizes, times and lists, and how messages show it.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/check.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "service/server/cli/flag_file.h"
#include "tests/base/text/string_source.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

// No encoder of the product writes these values, so each function compares the value with that of
// its plainest spelling, and returns the input.

Rewritten CheckDuration(absl::string_view input) {
  const auto duration = text::ParseDuration(input);
  const auto whole = text::ParseMilliseconds(input);
  if (!whole.ok()) Refused(whole.status());
  if (!duration.ok()) return Refused(duration.status());
  CHECK_GE(*duration, absl::ZeroDuration());
  absl::Duration rest;
  const int64_t ms = absl::IDivDuration(*duration, absl::Milliseconds(1), &rest);
  const std::string plain = absl::StrCat(ms, "ms", absl::ToInt64Nanoseconds(rest), "ns");
  CHECK_EQ(text::ParseDuration(plain).value(), *duration);
  CHECK_EQ(whole.value_or(-1), rest == absl::ZeroDuration() ? ms : -1);
  return std::string(input);
}

Rewritten CheckSize(absl::string_view input) {
  const auto size = text::ParseSize(input);
  if (!size.ok()) return Refused(size.status());
  CHECK_EQ(text::ParseSize(absl::StrCat(" ", input, " ")).value(), *size);
  if (*size < 0) CHECK(absl::StrContains(input, "-"));
  CHECK_EQ(text::ParseSize(absl::StrCat(*size, *size < 0 ? "" : "B")).value(), *size);
  return std::string(input);
}

Rewritten CheckTime(absl::string_view input) {
  const absl::Time now = absl::FromUnixSeconds(1'800'000'000);
  const auto ms = text::ParseTime(input, now);
  if (!ms.ok()) return Refused(ms.status());
  CHECK_GE(*ms, 0);
  const std::string plain =
      absl::FormatTime(absl::RFC3339_full, absl::FromUnixMillis(*ms), absl::UTCTimeZone());
  CHECK_EQ(text::ParseTime(plain, now).value(), *ms) << plain;
  return std::string(input);
}

std::string WithoutSeparators(absl::string_view list) {
  std::string rest;
  for (const char c : list) {
    if (c != ',' && !absl::ascii_isspace(static_cast<unsigned char>(c))) rest.push_back(c);
  }
  return rest;
}

Rewritten RewriteList(absl::string_view input) {
  const auto items = text::SplitList(input);
  if (!items.ok()) return Refused(items.status());
  for (const std::string& item : *items) CHECK(!item.empty());
  const std::string list = absl::StrJoin(*items, ",");
  CHECK(WithoutSeparators(list) == WithoutSeparators(input));
  return list;
}

// Takes one escape at a time, because Abseil would read all hexadecimal digits after \x.
std::string Unescaped(absl::string_view escaped) {
  std::string bytes;
  while (!escaped.empty()) {
    const size_t size = escaped[0] != '\\' ? 1 : absl::StartsWith(escaped, "\\x") ? 4 : 2;
    std::string one;
    CHECK(absl::CUnescape(escaped.substr(0, size), &one));
    bytes += one;
    escaped.remove_prefix(size);
  }
  return bytes;
}

Rewritten RewriteShown(absl::string_view input) {
  CHECK(text::IsPrintableUtf8(text::Shown(input)));
  const std::string escaped = text::Escaped(input);
  CHECK(text::IsUtf8(escaped) && escaped.find_first_of("\n\r\x1b") == std::string::npos);
  CHECK(Unescaped(escaped) == input);
  return std::string(input);
}

absl::StatusOr<std::vector<server::Setting>> ParseFlags(absl::string_view bytes) {
  text::StringSource source(bytes);
  return server::ParseFlagFile(source);
}

// One flag a line, with each value in quotes. The comment keeps a backslash from ending a line.
std::string Quoted(const std::vector<server::Setting>& settings) {
  std::string file;
  for (const server::Setting& setting : settings) {
    absl::StrAppend(&file, "--", setting.name);
    if (setting.value.has_value()) {
      const std::string value =
          absl::StrReplaceAll(*setting.value, {{"\\", "\\\\"}, {"\"", "\\\""}});
      absl::StrAppend(&file, "=\"", value, "\"");
    }
    absl::StrAppend(&file, " #\n");
  }
  return file;
}

Rewritten CheckFlagFile(absl::string_view input) {
  const auto file = ParseFlags(input);
  if (!file.ok()) return Refused(file.status());
  const std::string quoted = Quoted(*file);
  const auto again = ParseFlags(quoted);
  // The quotes may shift zero bytes so that the file looks like UTF-16.
  if (!absl::IsFailedPrecondition(again.status())) CHECK_EQ(Quoted(again.value()), quoted);
  return std::string(input);
}

}  // namespace

std::vector<Parser> Parsers() {
  return {
      {"duration", CheckDuration, {"500ms", "1h30m", "1w 2d", "1.5 seconds", "0"}},
      {"size", CheckSize, {"1048576", "64MiB", "1.5 GB", "1Pi", "-1"}},
      {"time",
       CheckTime,
       {"2026-01-31T12:00:00.5+01:00", "2026-01-31 12:00 UTC", "2026-01-31", "1700000000000",
        "@1700000000.25", "2 days ago", "now"}},
      {"list", RewriteList, {"a:1,[::1]:2,c"}},
      {"flags",
       CheckFlagFile,
       {"--cluster-id=demo\n-rack=\n#--lanes=4\n--join",
        "\xef\xbb\xbf--id=\"a \\\"b\" # why\r\n--node-id 1 --rack='x'\r\n--bootstrap=a:1, \\\r\n "
        "b:2"}},
      {"shown", RewriteShown, {"gr\xc3\xbc\xc3\x9f \xf0\x9f\x99\x82\\\t\xef\xbb\xbf\xff"}},
  };
}

}  // namespace quorum::fuzz
