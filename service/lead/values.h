// Types shared by the inputs (events.h) and outputs (effects.h) of the group coordinator.
//
// Thread: plain values.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "base/time.h"

namespace quorum::lead {

inline constexpr size_t kMembersMax = 1000;
inline constexpr size_t kGroupsMax = 100;
// A node treats a stream that closes after a long silence as a keepalive failure, not as closed by
// the member. So heartbeats must be much more frequent than the keepalive timeout.
inline constexpr Duration kHeartbeatIntervalMax = std::chrono::milliseconds(2500);

// The caller numbers the streams of members, and uses no number twice.
using StreamId = uint64_t;

// The topic's `lead.timeout.ms` (session timeout), `lead.grace.ms` (time to reconnect after a
// member closes its stream) and `lead.standbys`.
struct Settings {
  Duration timeout = std::chrono::seconds(10);
  Duration grace = std::chrono::milliseconds(300);
  bool standbys = false;
  // The topic was restored. Its logs may then lack the grants of owners whose leases still run.
  bool restored = false;

  Duration heartbeat_interval() const { return std::min(timeout / 10, kHeartbeatIntervalMax); }
  // True: a partition that was not released gets no owner until the last one's lease has expired.
  bool leases() const { return grace >= timeout; }
};

// A member's ownership of one partition. `token` is the fencing token: the grant record's offset.
struct Holding {
  uint32_t partition = 0;
  Offset token;
  // The grant record's epoch. Compared only when a rejoining member reports what it owns.
  Epoch leader_epoch = {};

  bool operator==(const Holding&) const = default;
};

}  // namespace quorum::lead
