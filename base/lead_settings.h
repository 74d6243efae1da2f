// LeadSettings: a topic's settings for Lead, the service that assigns each partition to one
// exclusive writer among the members of a group, much like a consumer group.
//
// Thread: a plain value.

#pragma once

#include <cstdint>

namespace quorum {

inline constexpr uint32_t kLeadTimeoutMsMin = 500;
inline constexpr uint32_t kLeadTimeoutMsMax = 3'600'000;
inline constexpr uint32_t kLeadStandbysMax = 1;

struct LeadSettings {
  // The session timeout: a member loses its partitions after this time without a heartbeat.
  uint32_t timeout_ms = 10'000;
  // A member whose connection has closed has this time to reconnect.
  uint32_t grace_ms = 300;
  // The number of standbys per partition: members that preload its state, for a fast failover.
  uint32_t standbys = 0;

  bool IsLegal() const {
    return timeout_ms >= kLeadTimeoutMsMin && timeout_ms <= kLeadTimeoutMsMax &&
           grace_ms <= timeout_ms && standbys <= kLeadStandbysMax;
  }

  bool operator==(const LeadSettings&) const = default;
};

}  // namespace quorum
