#include "client/quorumctl/keys/log_times.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "base/text/quantities.h"
#include "client/admin.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/leader_clock.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/read.h"
#include "client/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

// A check must not use up the patience that the command's own calls need.
CallOptions CheckCall(const Session& session) {
  return {std::min<Duration>(session.timeout, std::chrono::seconds(5)), nullptr};
}

// The entry has the offset of the first batch at or after this time, control batches included.
std::optional<PartitionOffsets> OffsetsAt(const Session& session, const PartitionName& partition,
                                          int64_t time_ms) {
  const Result<TopicOffsets> listed =
      session.admin.ListOffsetsAt(partition.topic, {partition.index}, time_ms, CheckCall(session));
  if (!listed.ok() || !listed.value().partitions(0).has_timestamp_offset()) return std::nullopt;
  return listed.value().partitions(0);
}

}  // namespace

LeadersClock::LeadersClock(const Session& session, const Target& target) {
  const int64_t asked_ms = SystemClock().WallTimeMs();
  const Result<TopicQuorums> quorums = session.admin.DescribeTopicQuorums(
      target.topic, PartitionsOf(target), View::kLeader, CheckCall(session));
  const int64_t answered_ms = SystemClock().WallTimeMs();
  std::optional<int64_t> slowest_ms;
  for (int i = 0; quorums.ok() && i < quorums.value().partitions_size(); ++i) {
    const std::optional<int64_t> clock_ms = LeaderClockMs(quorums.value().partitions(i));
    if (!clock_ms.has_value()) continue;
    slowest_ms = std::min(*clock_ms, slowest_ms.value_or(*clock_ms));
    fastest_ms_ = std::max(fastest_ms_, *clock_ms);
  }
  read_ms_ = slowest_ms.value_or(answered_ms);
  fastest_ms_ = std::max(fastest_ms_, read_ms_);
  ahead_ms_ = read_ms_ - std::max(asked_ms, std::min(read_ms_, answered_ms));
}

std::optional<ExitCode> RefuseFuture(const Session& session, const Target& target,
                                     const std::string& option, int64_t time_ms) {
  if (time_ms <= SystemClock().WallTimeMs()) return std::nullopt;
  if (time_ms <= LeadersClock(session, target).read_ms()) return std::nullopt;
  session.Explain("invalid command line",
                  absl::StrCat(option, ": ", text::FormatTime(time_ms),
                               " lies in the future; a time without a zone is UTC"),
                  absl::StrCat("quorumctl ", session.verb, " --help shows examples"));
  return ExitCode::kUsage;
}

bool IsBeforeCreation(const Session& session, const Target& target, int64_t time_ms) {
  const auto offsets = OffsetsAt(session, {target.topic, target.partition.value_or(0)}, time_ms);
  return offsets.has_value() && offsets->earliest_offset() == 0 && offsets->timestamp_offset() == 0;
}

// In a busy log, many batches share a millisecond by chance. So the earlier batch counts only if it
// belongs to an election or to another leader, or if it is the first one since `since_ms`.
bool HasInheritedTime(const Session& session, const std::string& topic, const v1::KeyEntry& write,
                      int64_t since_ms) {
  const PartitionName partition{topic, write.partition()};
  const auto offsets = OffsetsAt(session, partition, TimeMsOf(write));
  if (!offsets.has_value()) return false;
  const int64_t first = std::max(offsets->timestamp_offset(), offsets->earliest_offset());
  if (first >= write.offset()) return false;
  ReadSpec spec{partition, Offset(first), Offset(write.offset() + 1)};
  spec.min_offset = spec.end;
  const Result<v1::ReadResponse> page = ReadLog(session.client, spec, CheckCall(session));
  if (!page.ok() || page.value().batches().empty()) return false;
  const v1::RecordBatch& batch = page.value().batches(0);
  if (batch.base_offset() > first || batch.leader_epoch() < write.leader_epoch()) return true;
  if (batch.base_offset() + batch.records_size() > write.offset()) return false;
  // A time that was copied from the history is that of its own first batch.
  if (since_ms == TimeMsOf(write)) return false;
  const auto at_since = OffsetsAt(session, partition, since_ms);
  return at_since.has_value() && at_since->timestamp_offset() == first;
}

}  // namespace quorum::client::quorumctl
