// PartitionFacts: the values of one partition for /metrics. QuarantinedReplica: one replica for the
// health pages. A shard publishes them on a Board, where other threads read them.
//
// Thread: plain values; the board from any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/raft/trace.h"

namespace quorum::server {

struct PartitionFacts {
  PartitionId partition;
  raft::RoleKind role = raft::RoleKind::kUnattached;
  // As far as this replica knows.
  std::optional<NodeId> leader;
  Epoch epoch;
  std::optional<Offset> high_watermark;
  Offset log_end;
  // How long the replica has been behind its leader's high watermark.
  Duration lag = Duration::zero();
  Offset log_start = {};
  // The size of the adopted image.
  uint64_t image_bytes = 0;
  // The size of the latest voter set in this replica's log.
  size_t voters = 0;
  // The size of the assignment; absent while the replica knows no plan.
  std::optional<size_t> assigned = std::nullopt;
};

// A replica that neither votes nor serves.
struct QuarantinedReplica {
  PartitionId partition;
  // The reason, for people.
  std::string reason;
};

// A replica whose snapshot is missing or corrupt.
struct LostSnapshot {
  std::string topic;
  uint32_t index = 0;
  // This process has the partition's key table, which may be the last copy.
  bool has_keys = false;
};

template <typename T>
class Board {
 public:
  void Set(T value) {
    MutexLock lock(&mutex_);
    value_ = std::move(value);
  }
  // `change` gets a pointer to the value.
  template <typename Change>
  void Update(const Change& change) {
    MutexLock lock(&mutex_);
    change(&value_);
  }
  T Get() const {
    MutexLock lock(&mutex_);
    return value_;
  }

 private:
  mutable Mutex mutex_;
  T value_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::server
