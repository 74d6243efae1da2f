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

// The producer to which a binding ties the name of a group.
struct Producer {
  int64_t id = 0;
  int32_t epoch = 0;

  friend bool operator==(const Producer& a, const Producer& b) {
    return a.id == b.id && a.epoch == b.epoch;
  }
};

// The newest committed binding of a group's name in one partition.
struct Binding {
  Producer producer;
  // The instance that it was made for. 0 if no claim can hold: InitProducer has made the binding,
  // or a recovery from a lost majority has come after it. The fields below then mean nothing.
  uint64_t instance = 0;
  // The offset of its record, and the epoch in which that was appended.
  Offset token = {};
  Epoch leader_epoch = {};

  friend bool operator==(const Binding& a, const Binding& b) {
    return a.producer == b.producer && a.instance == b.instance && a.token == b.token &&
           a.leader_epoch == b.leader_epoch;
  }
};

}  // namespace quorum::lead
