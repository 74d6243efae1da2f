// A node's keys by topic, as /metrics, DescribeNode and DescribeTopic show them.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "quorum/v1/admin.pb.h"
#include "service/rpc/key_stats.h"
#include "service/rpc/leader_hints.h"

namespace quorum::server {

// The topics nearest to a limit first, and among equals the largest.
std::vector<const TopicKeyStats*> RankKeyTopics(const KeyStats& keys);

struct KeyTotals {
  void Add(const TopicKeyStats& topic);

  std::string name;
  uint64_t keys = 0;
  uint64_t bytes = 0;
  uint64_t leases = 0;
  uint64_t watchers = 0;
  // Of the fullest limit.
  double ratio = 0;
};

// One row for each of the first `topics_max` ranked topics, and a last one for all others.
std::vector<KeyTotals> KeyTotalsByTopic(const KeyStats& keys, size_t topics_max);

void ReportTopicKeys(const TopicKeyStats& topic, const ReplicaKey& self, const LeaderHints& hints,
                     v1::TopicKeyUsage* usage);

}  // namespace quorum::server
