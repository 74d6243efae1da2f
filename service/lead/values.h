// The values that the events and the effects of the coordinator share.
//
// Thread: plain values.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "service/base/ids.h"
#include "service/base/time.h"

namespace quorum::lead {

inline constexpr size_t kMembersMax = 1000;
inline constexpr size_t kGroupsMax = 100;
// A node does not take a close after a long silence for the member's own, so a live member must
// never be silent for long.
inline constexpr Duration kHeartbeatIntervalMax = std::chrono::milliseconds(2500);

// The caller numbers the streams of members, and uses no number twice.
using StreamId = uint64_t;

// The topic's `lead.timeout.ms`, `lead.grace.ms` and `lead.standbys`.
struct Settings {
  Duration timeout = std::chrono::seconds(10);
  Duration grace = std::chrono::milliseconds(300);
  bool standbys = false;
  // The topic was restored. Its logs then lack the bindings of owners that may still act.
  bool restored = false;

  Duration heartbeat_interval() const { return std::min(timeout / 10, kHeartbeatIntervalMax); }
  // True: a partition that was not released gets no owner while the last one may still act.
  bool leases() const { return grace >= timeout; }
};

// One grant of one partition.
struct Holding {
  uint32_t partition = 0;
  Offset token;
  // Compared only in claims.
  Epoch leader_epoch = {};

  friend bool operator==(const Holding& a, const Holding& b) {
    return a.partition == b.partition && a.token == b.token && a.leader_epoch == b.leader_epoch;
  }
};

}  // namespace quorum::lead
