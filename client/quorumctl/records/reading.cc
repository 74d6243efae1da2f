#include "client/quorumctl/records/reading.h"

#include <ctime>
#include <limits>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "base/system_clock.h"
#include "base/text/quantities.h"

namespace quorum::client::quorumctl {
namespace {

std::optional<TailStart> ParseStart(const std::string& text) {
  if (absl::EqualsIgnoreCase(text, "earliest")) return TailFromEarliest{};
  if (absl::EqualsIgnoreCase(text, "latest")) return TailFromLatest{};
  int64_t offset = 0;
  if (!absl::SimpleAtoi(text, &offset) || offset < 0 || Offset(offset) >= kOffsetLimit) {
    return std::nullopt;
  }
  return Offset(offset);
}

// A time without a zone is UTC, and scripts rely on that. But a person may have read it from a wall
// clock.
std::string ZoneWarning(const std::string& name, const std::string& value) {
  // Only a date without a zone can be followed by this one.
  const absl::StatusOr<int64_t> time_ms = text::ParseTime(value + " GMT", absl::UnixEpoch());
  if (!time_ms.ok()) return "";
  const absl::Time time = absl::FromUnixMillis(*time_ms);
  // Abseil reads no TZ that is a rule, such as EST5, so the C library converts.
  std::tm fields = absl::ToTM(time, absl::UTCTimeZone());
  fields.tm_isdst = -1;
  if (std::mktime(&fields) == -1 || fields.tm_gmtoff == 0) return "";
  const absl::TimeZone local = absl::FixedTimeZone(static_cast<int>(fields.tm_gmtoff));
  return absl::StrCat(
      name, " has no zone, so it means ", text::FormatTime(*time_ms), " in UTC, which is ",
      absl::FormatTime("%Y-%m-%d %H:%M", time, local), " on this machine; for local time, write ",
      name, "=",
      absl::FormatTime(absl::RFC3339_full, time - absl::Seconds(fields.tm_gmtoff), local));
}

}  // namespace

void RecordReadCommand::DeclareFormat(Options& options) {
  options.Flag("--print-epoch", &print_epoch, "Show each record's leader epoch");
  options.Flag("--print-headers", &print_headers, "Show each record's headers");
  DeclareSeparator(options, &key_separator,
                   "With -o raw: print the key and this before each value");
}

void RecordReadCommand::DeclareShared(Options& options, const std::string& starts) {
  options.Value("--from", &from, ParseStart, starts, starts).Default("earliest");
  options.Number("--max", &max_records, 1, std::numeric_limits<int64_t>::max(),
                 "Stop after this many records");
  DeclareFormat(options);
  options.Flag("--linearizable", &linearizable,
               "Include every append that was acknowledged before the command; needs a leader");
  options.Flag("--stale-ok", &stale_ok, "Accept a replica that may lack new records");
  options.Number("--min-offset", &min_offset, 0, kOffsetMax,
                 "Wait until the replica has all records below this offset");
  options.Number("--last-epoch", &last_epoch, 0, kEpochLimit.value() - 1,
                 "The epoch of the record before --from; fail if a recovery has lost that record");
  options.TopicId("--id", &topic_id);
}

std::string RecordReadCommand::Check(const Globals& globals) {
  if (!target.partition.has_value() && (min_offset.has_value() || last_epoch.has_value())) {
    return "--min-offset and --last-epoch belong to one partition; name it, such as orders:0";
  }
  // A script that has read nothing yet passes zeros.
  if (min_offset == Offset(0)) min_offset.reset();
  if (last_epoch == Epoch(0)) last_epoch.reset();
  if (last_epoch.has_value() && !std::holds_alternative<Offset>(from)) {
    return "--last-epoch belongs to an offset; name it with --from";
  }
  if (key_separator.empty() || globals.format == Format::kRaw) return "";
  return "--key-separator is only for -o raw; the other formats always show keys";
}

void DeclareSeparator(Options& options, std::string* field, const std::string& help) {
  options.Add("-K,--key-separator", help + "; \\t is a tab", [field](const std::string& value) {
    *field = absl::StrReplaceAll(value, {{"\\t", "\t"}});
    return value.empty() ? "a separator must not be empty" : "";
  });
}

Option& DeclareInstant(Options& options, const std::string& name, std::optional<int64_t>* field,
                       const std::string& help) {
  Option& option = options.Add(name, help, [field](const std::string& value) {
    const absl::StatusOr<int64_t> time =
        text::ParseTime(value, absl::FromUnixMillis(SystemClock().WallTimeMs()));
    if (time.ok()) *field = *time;
    return std::string(time.status().message());
  });
  option.warn = [name](const std::string& value) { return ZoneWarning(name, value); };
  return option;
}

std::string TimeRangeFault(std::optional<int64_t> since_ms, std::optional<int64_t> until_ms) {
  if (!until_ms.has_value() || since_ms <= until_ms) return "";
  return "--until lies before --since; an age counts back from now, as in --since=1h --until=10m";
}

}  // namespace quorum::client::quorumctl
