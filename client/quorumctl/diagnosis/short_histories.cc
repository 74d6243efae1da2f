#include "client/quorumctl/diagnosis/short_histories.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/cleanup_policy.h"
#include "base/topics/topic_config.h"
#include "client/quorumctl/cli/leader_clock.h"

namespace quorum::client::quorumctl {
namespace {

ShortHistory ShortHistoryOf(const Admin& admin, const CleanupPolicy& policy,
                            const std::vector<const StatusRow*>& rows, const CallOptions& call) {
  const int64_t wanted_ms =
      std::min(policy.history_ms, policy.compaction_lag_ms.value_or(INT64_MAX) / 4);
  ShortHistory found{{}, wanted_ms, wanted_ms, policy.leases_keys};
  std::vector<uint32_t> full;
  std::map<uint32_t, int64_t> clocks_ms;
  for (const StatusRow* row : rows) {
    const auto now_ms = LeaderClockMs(row->quorum);
    const auto log_bytes = static_cast<uint64_t>(row->quorum.log_bytes());
    if (!now_ms || log_bytes < policy.HistoryBytesMax(row->quorum.image().size())) continue;
    full.push_back(row->partition.index);
    clocks_ms[row->partition.index] = *now_ms;
  }
  if (full.empty()) return found;
  const std::string& topic = rows.front()->partition.topic;
  const Result<TopicOffsets> offsets = admin.ListOffsets(topic, full, call);
  if (!offsets.ok()) return found;
  for (const PartitionOffsets& entry : offsets.value().partitions()) {
    if (!entry.has_complete_since()) continue;
    const int64_t reach_ms =
        clocks_ms[entry.partition()] -
        google::protobuf::util::TimeUtil::TimestampToMilliseconds(entry.complete_since());
    if (reach_ms >= wanted_ms) continue;
    found.partitions.push_back({topic, entry.partition()});
    found.reach_ms = std::clamp<int64_t>(reach_ms, 0, found.reach_ms);
  }
  return found;
}

}  // namespace

std::vector<ShortHistory> FindShortHistories(const Admin& admin, const std::vector<StatusRow>& rows,
                                             const CallOptions& call) {
  std::map<std::string, std::vector<const StatusRow*>> compacted;
  for (const StatusRow& row : rows) {
    if (row.quorum.compacted() && row.quorum.has_image() && row.partition.topic != "__metadata") {
      compacted[row.partition.topic].push_back(&row);
    }
  }
  std::vector<ShortHistory> all;
  if (compacted.empty()) return all;
  const Result<std::vector<Topic>> listed = admin.ListTopics(/*internal=*/false, call);
  if (!listed.ok()) return all;
  for (const Topic& topic : listed.value()) {
    const auto own = compacted.find(topic.name());
    if (own == compacted.end()) continue;
    const auto policy = topics::ParseTopicConfig({topic.config().begin(), topic.config().end()});
    if (!policy.ok() || !policy->keeps_history()) continue;
    ShortHistory found = ShortHistoryOf(admin, *policy, own->second, call);
    if (!found.partitions.empty()) all.push_back(std::move(found));
  }
  return all;
}

}  // namespace quorum::client::quorumctl
