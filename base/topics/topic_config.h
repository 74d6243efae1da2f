// The settings of a topic as text, in which clients give and get them.
//
//   cleanup.policy   none (default), delete, compact or snapshot
//   retention.ms     only with delete; -1 (default) means no limit
//   retention.bytes  the same
//   segment.bytes    64 MiB by default
//   max.compaction.lag.ms  only with compact; -1 (default) means no deadline
//   history.ms       only with compact; 0 (default) lets a compaction end at the log's end
//   history.bytes    only with compact; 32 MiB, or as AlterPolicy implies
//   lead.timeout.ms, lead.grace.ms, lead.standbys  see lead_settings.h
//   key.partitioner  only with compact; none (default), murmur2 or prefix
//   key.leases       only with a partitioner; false (default) or true
//   tenant.bytes     only with the prefix partitioner; -1 (default) means no limit
//   deletion.protection  false (default) or true
//
// Numbers are decimal and have no unit. An empty value stands for the default.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/cleanup_policy.h"
#include "base/format_level.h"

namespace quorum::topics {

using TopicConfig = std::map<std::string, std::string>;

// The lowest segment.bytes that a server accepts.
inline constexpr uint64_t kSegmentBytesMin = 4 << 10;

// The settings that `quorumctl topic create --keys` implies. Short segments keep the load of a
// table short.
inline const TopicConfig& KeyTopicConfig() {
  static const auto* const config = new TopicConfig{
      {"cleanup.policy", "compact"}, {"key.partitioner", "murmur2"}, {"segment.bytes", "4194304"}};
  return *config;
}

// Returns `base` with the settings of `config`, as they are stored or described. A change away from
// `delete` drops the retention of `base`. INVALID_ARGUMENT names the wrong setting and its legal
// values, for people.
absl::StatusOr<CleanupPolicy> ParseTopicConfig(const TopicConfig& config, CleanupPolicy base = {},
                                               uint64_t segment_bytes_min = kSegmentBytesMin);

// The settings of a new topic that names none.
CleanupPolicy NewTopicPolicy();

// Like ParseTopicConfig, for the settings that a user gives. Unless they name it, the grace follows
// a timeout that it equals, so that no two members act at once. A history without leases gets
// 256 MiB. The policy stores both, because the catalog and backups omit the defaults of
// CleanupPolicy, which therefore can never change.
absl::StatusOr<CleanupPolicy> AlterPolicy(const TopicConfig& config, const CleanupPolicy& before,
                                          uint64_t segment_bytes_min = kSegmentBytesMin);

// Fails if a topic cannot get from one policy to the other.
absl::Status CheckPolicyChange(const CleanupPolicy& before, const CleanupPolicy& after);

// The settings that apply to the policy, defaults included. Parsing them gives `policy` again.
// max.compaction.lag.ms, history.*, lead.*, key.*, tenant.bytes and deletion.protection are named
// only if they differ from the defaults of CleanupPolicy.
TopicConfig FormatTopicConfig(const CleanupPolicy& policy);

}  // namespace quorum::topics
