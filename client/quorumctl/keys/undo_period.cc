#include "client/quorumctl/keys/undo_period.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/text/quantities.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/log_times.h"
#include "client/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kUsualSkewMs = 100;
constexpr int64_t kLogAheadMsMax = 60'000;
// Each check for a jump takes calls, and a jump of a node's clock concerns many partitions.
constexpr size_t kJumpChecksMax = 64;

Result<ScannedPeriod> ScanPeriod(const PastKeys& past, UndoPeriod period,
                                 const LeadersClock& leaders) {
  // By the slowest clock, one wrong leader would empty the period of all partitions.
  period.until_ms = std::max(period.since_ms, std::min(period.until_ms, leaders.fastest_ms()));
  ScannedPeriod scanned{period, UndoScan(period.until_ms), leaders.read_ms()};
  const auto error = past.Read(period.since_ms, std::nullopt, [&](const v1::HistoryResponse& page) {
    for (const v1::KeyEntry& entry : page.entries()) scanned.writes.Add(entry);
    return true;
  });
  if (error.has_value()) return *error;
  return scanned;
}

void WarnOfLogTimes(const PastKeys& past, const ScannedPeriod& scanned) {
  const Session& session = past.session;
  const int64_t since_ms = scanned.period.since_ms;
  if (!scanned.writes.last().empty() && IsBeforeCreation(session, past.target, since_ms)) {
    session.Warn(absl::StrCat("--since lies before the creation of ", past.target.ToString(),
                              ", so no key has an old value, and those of the period are deleted"));
  }
  const std::vector<v1::KeyEntry>& firsts = scanned.writes.firsts();
  for (size_t i = 0; i < std::min(firsts.size(), kJumpChecksMax); ++i) {
    if (!HasInheritedTime(session, past.target.topic, firsts[i], since_ms)) continue;
    return session.Warn(absl::StrCat(
        "writes of ", past.target.topic, ":", firsts[i].partition(), " share the time ",
        text::FormatTime(TimeMsOf(firsts[i])),
        " with an earlier batch, as after a clock jump. They may be older than --since, and good; "
        "see them with quorumctl history"));
  }
}

// `log_ahead_ms` is how far the latest write is ahead of this machine's clock.
void WarnOfClock(const Session& session, const UndoPeriod& asked, const LeadersClock& leaders,
                 int64_t log_ahead_ms) {
  const int64_t behind_ms = std::max(log_ahead_ms, leaders.ahead_ms());
  if (behind_ms > kUsualSkewMs) {
    session.Warn(absl::StrCat("this machine's clock is at least ", behind_ms,
                              " ms behind the log's. If a part of the mistake is kept as later "
                              "work, repeat the command with --since=",
                              text::FormatTime(asked.since_ms), " and a later --until"));
  } else if (-leaders.ahead_ms() > kUsualSkewMs) {
    session.Warn(absl::StrCat("this machine's clock is at least ", -leaders.ahead_ms(),
                              " ms ahead of a leader's, so the period may miss a part of the "
                              "mistake; copy the times from quorumctl history"));
  }
}

}  // namespace

std::string UndoPeriod::ToString() const {
  return absl::StrCat("--since=", text::FormatTime(since_ms),
                      " --until=", text::FormatTime(until_ms));
}

bool IsRelativeTime(const std::string& time) {
  const absl::Time now = absl::FromUnixMillis(SystemClock().WallTimeMs());
  return text::ParseTime(time, now) != text::ParseTime(time, now + absl::Hours(1));
}

std::expected<ScannedPeriod, ExitCode> ReadPeriod(const PastKeys& past, const UndoPeriod& asked,
                                                  const std::string& what) {
  const Session& session = past.session;
  const LeadersClock leaders(session, past.target);
  Result<ScannedPeriod> scanned = ScanPeriod(past, asked, leaders);
  if (!scanned.ok()) return std::unexpected(FailRead(session, what, scanned.error(), past.target));
  const int64_t latest_ms = scanned.value().writes.latest_ms();
  const int64_t log_ahead_ms = latest_ms - SystemClock().WallTimeMs();
  if (log_ahead_ms - std::max<int64_t>(0, leaders.ahead_ms()) > kLogAheadMsMax) {
    return std::unexpected(
        session.Abort(ExitCode::kFailed, what + ": nothing was written",
                      absl::StrCat("the log's time, ", text::FormatTime(latest_ms),
                                   ", is over a minute ahead of this machine's clock; after "
                                   "a clock jump, good and bad writes share one time"),
                      "check the clocks, or take the old values from quorumctl history"));
  }
  if (log_ahead_ms > kLogAheadMsMax && (asked.since_is_relative || asked.until_is_relative)) {
    // By this machine's clock, the period would hold the good writes of another minute.
    UndoPeriod shifted = asked;
    if (asked.since_is_relative) shifted.since_ms += leaders.ahead_ms();
    if (asked.until_is_relative) shifted.until_ms += leaders.ahead_ms();
    session.Warn(absl::StrCat("this machine's clock is ", leaders.ahead_ms(),
                              " ms behind the log's, so ages and now count by the leaders' clock"));
    scanned = ScanPeriod(past, shifted, leaders);
    if (!scanned.ok())
      return std::unexpected(FailRead(session, what, scanned.error(), past.target));
  } else {
    WarnOfClock(session, asked, leaders, log_ahead_ms);
  }
  WarnOfLogTimes(past, scanned.value());
  return std::move(scanned.value());
}

}  // namespace quorum::client::quorumctl
