#include "client/quorumctl/cluster/assignments.h"

#include <map>
#include <string>

namespace quorum::client::quorumctl {

std::optional<Error> AddAssignments(const Admin& admin, const CallOptions& call, size_t topics_max,
                                    std::vector<StatusRow>* rows) {
  std::map<std::string, Topic> topics;
  for (StatusRow& row : *rows) {
    if (row.state != StatusRow::State::kLeaderless) continue;
    if (topics.size() == topics_max && topics.count(row.partition.topic) == 0) continue;
    const auto [topic, is_new] = topics.try_emplace(row.partition.topic);
    if (is_new) {
      const Result<Topic> described = admin.DescribeTopic(row.partition.topic, call);
      if (!described.ok()) return described.error();
      topic->second = described.value();
    }
    const auto index = static_cast<int>(row.partition.index);
    if (index >= topic->second.partitions_size()) continue;
    *row.quorum.mutable_target_replicas() = topic->second.partitions(index).replicas();
  }
  return std::nullopt;
}

}  // namespace quorum::client::quorumctl
