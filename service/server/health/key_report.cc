#include "service/server/health/key_report.h"

#include <algorithm>
#include <tuple>

#include "service/server/health/node_meters.h"

namespace quorum::server {
namespace {

v1::TopicKeyUsage::LimitKind ReportedLimit(KeyLimit::Kind kind) {
  switch (kind) {
    case KeyLimit::Kind::kTableMemory:
      return v1::TopicKeyUsage::LIMIT_KIND_TABLE_MEMORY;
    case KeyLimit::Kind::kPartitionLeases:
      return v1::TopicKeyUsage::LIMIT_KIND_PARTITION_LEASES;
    case KeyLimit::Kind::kNodeLeases:
      return v1::TopicKeyUsage::LIMIT_KIND_NODE_LEASES;
  }
  return v1::TopicKeyUsage::LIMIT_KIND_UNSPECIFIED;
}

}  // namespace

void KeyTotals::Add(const TopicKeyStats& topic) {
  for (const auto& partition : topic.partitions) {
    keys += partition.keys;
    bytes += partition.bytes;
    leases += partition.leases;
  }
  watchers += topic.watchers;
  ratio = std::max(ratio, topic.nearest_limit.ratio());
}

std::vector<const TopicKeyStats*> RankKeyTopics(const KeyStats& keys) {
  const auto rank = [](const TopicKeyStats* topic) {
    KeyTotals totals;
    totals.Add(*topic);
    const bool too_large = std::any_of(topic->partitions.begin(), topic->partitions.end(),
                                       [](const auto& partition) { return partition.too_large; });
    return std::make_tuple(too_large, totals.ratio, totals.bytes);
  };
  std::vector<const TopicKeyStats*> ranked;
  ranked.reserve(keys.topics.size());
  for (const TopicKeyStats& topic : keys.topics) ranked.push_back(&topic);
  std::stable_sort(ranked.begin(), ranked.end(),
                   [&rank](const auto* a, const auto* b) { return rank(a) > rank(b); });
  return ranked;
}

std::vector<KeyTotals> KeyTotalsByTopic(const KeyStats& keys, size_t topics_max) {
  std::vector<KeyTotals> rows;
  KeyTotals others{NodeMeters::kOthers};
  for (const TopicKeyStats* topic : RankKeyTopics(keys)) {
    // The tables of a deleted topic may outlive it, and Prometheus refuses a repeated series.
    const auto is_namesake = [topic](const KeyTotals& row) { return row.name == topic->name; };
    const bool named =
        rows.size() < topics_max && std::none_of(rows.begin(), rows.end(), is_namesake);
    (named ? rows.emplace_back(KeyTotals{topic->name}) : others).Add(*topic);
  }
  rows.push_back(others);
  return rows;
}

void ReportTopicKeys(const TopicKeyStats& topic, const ReplicaKey& self, const LeaderHints& hints,
                     v1::TopicKeyUsage* usage) {
  usage->set_topic(topic.name);
  usage->set_topic_id(topic.id.value());
  usage->set_node_id(self.id.value());
  usage->set_watcher_count(topic.watchers);
  for (const auto& from : topic.partitions) {
    v1::TopicKeyUsage::Partition* partition = usage->add_partitions();
    partition->set_partition(from.index);
    partition->set_key_count(from.keys);
    partition->set_size_bytes(from.bytes);
    partition->set_lease_count(from.leases);
    partition->set_too_large(from.too_large);
    partition->set_leading(hints.Find(PartitionId{topic.id, from.index}).leader == self);
  }
  const KeyLimit& nearest = topic.nearest_limit;
  v1::TopicKeyUsage::Limit* limit = usage->mutable_nearest_limit();
  limit->set_kind(ReportedLimit(nearest.kind));
  limit->set_used_bytes(nearest.used_bytes);
  limit->set_limit_bytes(nearest.limit_bytes);
  if (nearest.partition.has_value()) limit->set_partition(*nearest.partition);
}

}  // namespace quorum::server
