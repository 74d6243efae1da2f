#include "base/text/quantities.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "absl/numeric/int128.h"
#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/shown.h"

namespace quorum::text {
namespace {

constexpr int64_t kLargest = std::numeric_limits<int64_t>::max();
constexpr absl::string_view kDurationForms =
    "write numbers with the units ms, s, m, h, d or w, such as 500ms, 1h30m or 7d";
constexpr absl::string_view kSizeForms =
    "write a number of bytes, or add a unit: KiB, MiB, GiB, TiB (powers of 1024) or KB, MB, GB, "
    "TB (powers of 1000)";
constexpr absl::string_view kTimeForms =
    "write an age such as 90m or 7d, a time such as 2026-01-31 or 2026-01-31T12:00:00+01:00 (UTC "
    "if it has no zone), or milliseconds since 1970";

absl::Status NotA(absl::string_view kind, absl::string_view text, absl::string_view advice) {
  return absl::InvalidArgumentError(
      absl::StrCat("\"", Shown(text), "\" is not a ", kind, ": ", advice));
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

// Removes and returns the longest prefix whose bytes pass the test.
template <typename Test>
absl::string_view TakeWhile(absl::string_view* rest, Test test) {
  size_t size = 0;
  while (size < rest->size() && test((*rest)[size])) ++size;
  const absl::string_view taken = rest->substr(0, size);
  rest->remove_prefix(size);
  return taken;
}

// "12", "1.5", ".5" or "1.", with the letters after it.
struct Amount {
  absl::string_view whole;
  absl::string_view fraction;
  absl::string_view unit;
};

std::optional<Amount> TakeAmount(absl::string_view* rest) {
  Amount amount;
  amount.whole = TakeWhile(rest, IsDigit);
  if (absl::ConsumePrefix(rest, ".")) amount.fraction = TakeWhile(rest, IsDigit);
  if (amount.whole.empty() && amount.fraction.empty()) return std::nullopt;
  *rest = absl::StripLeadingAsciiWhitespace(*rest);
  amount.unit =
      TakeWhile(rest, [](char c) { return absl::ascii_isalpha(static_cast<uint8_t>(c)); });
  *rest = absl::StripLeadingAsciiWhitespace(*rest);
  return amount;
}

// The amount times the factor, rounded down. Integers keep it exact where a double would not.
// Returns nothing if the whole part alone is above kLargest.
std::optional<absl::int128> Scaled(const Amount& amount, int64_t factor) {
  int64_t whole = 0;
  if (!amount.whole.empty() && !absl::SimpleAtoi(amount.whole, &whole)) return std::nullopt;
  int64_t part = 0;
  for (auto digit = amount.fraction.rbegin(); digit != amount.fraction.rend(); ++digit) {
    part = (part + (*digit - '0') * factor) / 10;
  }
  return absl::int128(whole) * factor + part;
}

std::optional<int64_t> NanosecondsOfUnit(absl::string_view unit) {
  constexpr int64_t kSecond = 1'000'000'000;
  static constexpr struct {
    absl::string_view names;
    int64_t nanoseconds;
  } kUnits[] = {
      {"ns", 1},
      {"us", 1'000},
      {"ms msec millis millisecond milliseconds", 1'000'000},
      {"s sec secs second seconds", kSecond},
      {"m min mins minute minutes", 60 * kSecond},
      {"h hr hrs hour hours", 3'600 * kSecond},
      {"d day days", 86'400 * kSecond},
      {"w week weeks", 604'800 * kSecond},
  };
  for (const auto& known : kUnits) {
    for (const absl::string_view name : absl::StrSplit(known.names, ' ')) {
      if (absl::EqualsIgnoreCase(name, unit)) return known.nanoseconds;
    }
  }
  return std::nullopt;
}

std::optional<int64_t> BytesOfUnit(absl::string_view unit) {
  const std::string lower = absl::AsciiStrToLower(unit);
  if (lower == "b" || lower == "byte" || lower == "bytes") return 1;
  absl::string_view rest = lower;
  absl::ConsumeSuffix(&rest, "b");
  const int64_t base = absl::ConsumeSuffix(&rest, "i") ? 1024 : 1000;
  int64_t bytes = 1;
  for (const absl::string_view prefix : {"k", "m", "g", "t", "p"}) {
    bytes *= base;
    if (rest == prefix) return bytes;
  }
  return std::nullopt;
}

// A date, then perhaps a time, then perhaps a zone.
std::optional<absl::Time> CalendarTime(absl::string_view text) {
  absl::Time time;
  if (absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) return time;
  // A year of four digits keeps 31-01-26 from being read as a day in the year 31.
  if (text.find('-') != 4) return std::nullopt;
  std::string upper = absl::AsciiStrToUpper(text);
  // ISO 8601 allows a comma before the fraction, and `date -Ins` prints one.
  std::replace(upper.begin(), upper.end(), ',', '.');
  // A blank in a format matches any number of blanks, also none.
  for (const char* clock : {"", "T%H:%M", "T%H:%M:%E*S", " %H:%M", " %H:%M:%E*S"}) {
    for (const char* zone : {"", " %Ez", " UTC", " GMT", " %Ez UTC"}) {
      const std::string format = absl::StrCat("%Y-%m-%d", clock, zone);
      // Without a clock, the "-12" of 2026-01-31-12 would pass as a zone.
      if (*clock == '\0' && absl::StrContains(zone, "%")) continue;
      if (absl::ParseTime(format, upper, &time, nullptr)) return time;
    }
  }
  return std::nullopt;
}

// The milliseconds of a number since 1970, if its mark or its length tells the unit.
std::optional<int64_t> EpochMilliseconds(const Amount& amount, bool marked_as_seconds) {
  const size_t digits = amount.whole.size();
  const bool seconds = marked_as_seconds || digits == 10;
  const std::optional<absl::int128> ms = Scaled(amount, seconds ? 1000 : 1);
  if (!ms.has_value() || *ms > kLargest) return std::nullopt;
  if (!seconds && digits != 12 && digits != 13 && *ms != 0) return std::nullopt;
  return static_cast<int64_t>(*ms);
}

}  // namespace

absl::StatusOr<absl::Duration> ParseDuration(absl::string_view text) {
  const auto refuse = [text](absl::string_view advice) { return NotA("duration", text, advice); };
  absl::string_view rest = absl::StripAsciiWhitespace(text);
  if (absl::StartsWith(rest, "-")) return refuse("it must not be negative");
  absl::ConsumePrefix(&rest, "+");
  if (rest == "0") return absl::ZeroDuration();
  absl::int128 sum = 0;
  bool after_hours = false;
  do {
    const std::optional<Amount> amount = TakeAmount(&rest);
    if (!amount.has_value()) return refuse(kDurationForms);
    if (amount->unit == "M" && !after_hours) {
      return refuse("M may mean minutes or months; write m for minutes, or 30d for a month");
    }
    after_hours = absl::EqualsIgnoreCase(amount->unit, "h");
    const std::optional<int64_t> unit = NanosecondsOfUnit(amount->unit);
    if (!unit.has_value()) return refuse(kDurationForms);
    const std::optional<absl::int128> nanoseconds = Scaled(*amount, *unit);
    sum += nanoseconds.value_or(0);
    if (!nanoseconds.has_value() || sum / 1'000'000 > kLargest) return refuse("it is too long");
  } while (!rest.empty());
  return absl::Milliseconds(static_cast<int64_t>(sum / 1'000'000)) +
         absl::Nanoseconds(static_cast<int64_t>(sum % 1'000'000));
}

absl::StatusOr<int64_t> ParseMilliseconds(absl::string_view text) {
  if (int64_t bare = 0; absl::SimpleAtoi(text, &bare)) return bare;
  const absl::StatusOr<absl::Duration> duration = ParseDuration(text);
  if (!duration.ok()) return duration.status();
  const int64_t ms = absl::ToInt64Milliseconds(*duration);
  if (absl::Milliseconds(ms) != *duration) return NotA("duration", text, "it must be whole ms");
  return ms;
}

absl::StatusOr<int64_t> ParseSize(absl::string_view text) {
  if (int64_t bare = 0; absl::SimpleAtoi(text, &bare)) return bare;
  const auto refuse = [text](absl::string_view advice) { return NotA("size", text, advice); };
  absl::string_view rest = absl::StripAsciiWhitespace(text);
  if (absl::StartsWith(rest, "-")) return refuse("it must not be negative");
  absl::ConsumePrefix(&rest, "+");
  const std::optional<Amount> amount = TakeAmount(&rest);
  if (!amount.has_value() || !rest.empty()) return refuse(kSizeForms);
  if (amount->unit == "m") return refuse("m may mean milli or mega; write MiB or MB");
  const std::optional<int64_t> unit = amount->unit.empty() ? 1 : BytesOfUnit(amount->unit);
  if (!unit.has_value() || (*unit == 1 && !amount->fraction.empty())) return refuse(kSizeForms);
  const std::optional<absl::int128> bytes = Scaled(*amount, *unit);
  if (!bytes.has_value() || *bytes > kLargest) return refuse("it is too large");
  return static_cast<int64_t>(*bytes);
}

absl::StatusOr<int64_t> ParseTime(absl::string_view text, absl::Time now) {
  const auto refuse = [text](absl::string_view advice) { return NotA("time", text, advice); };
  absl::string_view value = absl::StripAsciiWhitespace(text);
  // Abseil's parser of times stops at a NUL, and would ignore the rest.
  if (!IsPrintableUtf8(value)) return refuse(kTimeForms);
  if (absl::EqualsIgnoreCase(value, "now")) return absl::ToUnixMillis(now);
  // Releases took Abseil's name for an endless age.
  if (value == "inf" || value == "+inf") return 0;

  absl::string_view rest = value;
  const bool marked_as_seconds = absl::ConsumePrefix(&rest, "@");
  const std::optional<Amount> number = TakeAmount(&rest);
  if (number.has_value() && number->unit.empty() && rest.empty()) {
    const std::optional<int64_t> ms = EpochMilliseconds(*number, marked_as_seconds);
    if (ms.has_value()) return *ms;
    return refuse(
        "the unit of the number is not clear; write an age with a unit, such as 90s, or the "
        "seconds (10 digits) or milliseconds (13 digits) since 1970");
  }
  if (const std::optional<absl::Time> time = CalendarTime(value); time.has_value()) {
    if (*time < absl::UnixEpoch()) return refuse("it is before 1970");
    return absl::ToUnixMillis(*time);
  }
  if (absl::EndsWithIgnoreCase(value, " ago")) value.remove_suffix(4);
  const absl::StatusOr<absl::Duration> age = ParseDuration(value);
  if (!age.ok() || *age == absl::ZeroDuration()) return refuse(kTimeForms);
  return std::max<int64_t>(0, absl::ToUnixMillis(now - *age));
}

std::string FormatTime(int64_t time_ms) {
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time_ms),
                          absl::UTCTimeZone());
}

absl::StatusOr<std::vector<std::string>> SplitList(absl::string_view text) {
  std::vector<std::string> items;
  for (absl::string_view item : absl::StrSplit(text, ',', absl::SkipWhitespace())) {
    item = absl::StripAsciiWhitespace(item);
    if (item.find_first_of(" \t\r\n") != absl::string_view::npos) {
      return NotA("list", text, absl::StrCat("a comma is missing in \"", Shown(item), "\""));
    }
    items.emplace_back(item);
  }
  return items;
}

}  // namespace quorum::text
