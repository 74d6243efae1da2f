#include "base/text/quantities.h"

#include <initializer_list>
#include <string>
#include <utility>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace quorum::text {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Values = std::initializer_list<std::pair<const char*, int64_t>>;
using Refusals = std::initializer_list<std::pair<const char*, const char*>>;

template <typename Parse>
void ExpectValues(Parse parse, Values values) {
  for (const auto& [typed, value] : values) {
    const absl::StatusOr<int64_t> parsed = parse(typed);
    EXPECT_EQ(parsed.value_or(-99), value) << typed << ": " << parsed.status();
  }
}

template <typename Parse>
void ExpectRefusals(Parse parse, Refusals refusals) {
  for (const auto& [typed, advice] : refusals) {
    EXPECT_THAT(std::string(parse(typed).status().message()), HasSubstr(advice)) << typed;
  }
}

// 2026-01-31T12:00:00Z.
constexpr int64_t kNoon = 1'769'860'800'000;
constexpr int64_t kHour = 3'600'000;

absl::StatusOr<int64_t> TimeAtNoon(absl::string_view typed) {
  return ParseTime(typed, absl::FromUnixMillis(kNoon));
}

TEST(ParseDuration, FormsOfAbseil_KeepTheirMeaning) {
  for (const char* typed : {"0", "+5s", ".5s", "1.s", "1h30m", "30m1h", "1.25h", "7us", "3ns"}) {
    absl::Duration expected;
    ASSERT_TRUE(absl::ParseDuration(typed, &expected));
    EXPECT_EQ(ParseDuration(typed).value_or(absl::InfiniteDuration()), expected) << typed;
  }
}

TEST(ParseDuration, Mistakes_AreNamed) {
  ExpectRefusals(ParseDuration, {{"", "such as 500ms"},
                                 {"5", "the units ms, s, m, h, d or w"},
                                 {"1h30", "the units"},
                                 {"1y", "the units"},
                                 {"1,5h", "the units"},
                                 {"inf", "the units"},
                                 {"1M", "minutes or months"},
                                 {"-1s", "negative"},
                                 {"99999999999999w", "too long"},
                                 {"99999999999999999999ns", "too long"},
                                 {"1\x1b[2J", R"("1\x1b[2J" is not a duration)"}});
}

TEST(ParseMilliseconds, TakesNumbersAndDurations) {
  ExpectValues(ParseMilliseconds, {{"250", 250},
                                   {"-1", -1},
                                   {" 2 S\r", 2000},
                                   {"7d", 168 * kHour},
                                   {"1w 2d3h", 219 * kHour},
                                   {"0.1d", 8'640'000},
                                   {"1H30M", 5'400'000},
                                   {"10 Minutes", 600'000},
                                   {"9223372036854775807ms", INT64_MAX}});
  ExpectRefusals(ParseMilliseconds,
                 {{"1500us", "whole ms"}, {"1.5", "units"}, {"9223372036854775807ms1ms", "long"}});
}

TEST(ParseSize, TakesNumbersAndUnits) {
  ExpectValues(ParseSize, {{"4096", 4096},
                           {"-1", -1},
                           {"12B", 12},
                           {"64MiB", 64 << 20},
                           {" 64 mib ", 64 << 20},
                           {"1Gi", 1 << 30},
                           {"1.5GiB", 3 << 29},
                           {"1.1KiB", 1126},
                           {"1GB", 1'000'000'000},
                           {"64M", 64'000'000},
                           {"2k", 2000},
                           {"8191PiB", int64_t{8191} << 50}});
  ExpectRefusals(ParseSize, {{"", "KiB, MiB"},
                             {"MiB", "KiB, MiB"},
                             {"1.5", "KiB, MiB"},
                             {"1iB", "KiB, MiB"},
                             {"1,000", "KiB, MiB"},
                             {"1GiB2MiB", "KiB, MiB"},
                             {"64m", "MiB or MB"},
                             {"-1KiB", "negative"},
                             {"8192PiB", "too large"},
                             {"9223372036854775808", "too large"}});
}

TEST(ParseTime, TakesDatesAsToolsPrintThem) {
  for (const char* typed :
       {"2026-01-31T12:00:00Z", "2026-01-31t12:00z", "2026-01-31 12:00:00Z", "2026-01-31 12:00",
        "2026-01-31T12:00:00", "2026-01-31T13:00+01:00", "2026-01-31 07:00:00 -0500",
        "2026-01-31 13:00:00+01", "2026-01-31 12:00:00 utc", "2026-01-31 12:00:00 +0000 UTC",
        "2026-01-31T12:00:00,000000000+00:00", " 1769860800000\r", "1769860800", "@1769860800",
        "Now"}) {
    ExpectValues(TimeAtNoon, {{typed, kNoon}});
  }
  ExpectValues(TimeAtNoon, {{"2026-01-31", kNoon - 12 * kHour},
                            {"2026-01-31 12:00:00.25", kNoon + 250},
                            {"1769860800.25", kNoon + 250},
                            {"0", 0}});
}

TEST(ParseTime, TakesAges) {
  ExpectValues(
      TimeAtNoon,
      {{"1h", kNoon - kHour}, {"2 days ago", kNoon - 48 * kHour}, {"9999w", 0}, {"inf", 0}});
}

TEST(ParseTime, RefusesGuesses) {
  ExpectRefusals(TimeAtNoon, {{"60", "unit of the number"},
                              {"20260131", "unit of the number"},
                              {"1769860800000000", "unit of the number"},
                              {"1969-12-31", "before 1970"}});
  for (const char* typed : {"", "0s", "-1h", "1M", "yesterday", "12:00", "31-01-26", "01/02/2026",
                            "2026-02-30", "2026-01-31-12", "2026-01-31 12:00 CET"}) {
    ExpectRefusals(TimeAtNoon, {{typed, "UTC if it has no zone"}});
  }
}

TEST(SplitList, DropsBlanksAndEmptyItems) {
  EXPECT_THAT(SplitList(" 1, 2 ,\t3,\r").value(), ElementsAre("1", "2", "3"));
  EXPECT_THAT(SplitList("").value(), ElementsAre());
  ExpectRefusals(SplitList, {{"a:1, b:2 c:3", "a comma is missing in \"b:2 c:3\""}});
}

}  // namespace
}  // namespace quorum::text
