// KeyStats: what a node reports about its tables of keys and their leases.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace quorum {

// A limit at which calls of a topic fail on this node, and how much of it is in use.
struct KeyLimit {
  enum class Kind {
    // The tables in use share --table-memory. Beyond it, List and conditions fail.
    // Tables without leases keep a reserve of 1/32 of it, however much the leases take.
    kTableMemory,
    // Beyond these two, a topic with leases takes no new or larger key.
    // kNodeLeases spares a topic that stays within its equal share of a second such reserve.
    kPartitionLeases,
    kNodeLeases,
  };
  Kind kind = Kind::kTableMemory;
  uint64_t used_bytes = 0;
  uint64_t limit_bytes = 0;
  // With kPartitionLeases: the fullest one.
  std::optional<uint32_t> partition = std::nullopt;
  // With kNodeLeases: the topic has less than its equal share, so the higher limit applies.
  bool below_fair_share = false;

  double ratio() const {
    return limit_bytes == 0 ? 0
                            : static_cast<double>(used_bytes) / static_cast<double>(limit_bytes);
  }
};

// One topic on this node. The numbers are those of each table's last refresh.
struct TopicKeyStats {
  struct Partition {
    uint32_t index = 0;
    uint64_t keys = 0;
    uint64_t bytes = 0;
    uint64_t leases = 0;
    // The table did not fit within the last minute, so the numbers are 0.
    bool too_large = false;
  };

  TopicId id;
  std::string name;
  // Those whose table is loaded or too large, in rising order.
  std::vector<Partition> partitions = {};
  // The open Watch calls.
  uint64_t watchers = 0;
  KeyLimit nearest_limit = {};
};

struct KeyStats {
  uint64_t tables = 0;
  uint64_t table_bytes = 0;
  uint64_t table_bytes_max = 0;
  // The partitions whose table did not fit within the last minute.
  uint32_t too_large = 0;
  // These three cover the partitions that this node leads, or has led.
  uint64_t leased_keys = 0;
  uint64_t expiries = 0;
  // Since when the oldest key that still exists should be gone.
  Duration overdue = Duration::zero();
  // The calls of AwaitTurn that wait in this node's queues.
  uint64_t lock_waiters = 0;
  // The watches that were ended because their clients had stopped reading.
  uint64_t stalled_watches = 0;
  // The attempts of writes that were repeated after an unknown outcome.
  uint64_t repeated_writes = 0;
  // The writes that could not be repeated, for lack of a stamp: those that have succeeded, and
  // those whose outcome is unknown.
  uint64_t unstamped_writes = 0;
  uint64_t unknown_unstamped_writes = 0;
  // The topics with a table or a watcher, by id.
  std::vector<TopicKeyStats> topics;
};

}  // namespace quorum
