// CompactionTrigger is the way out for a partition whose key table does not fit. A load must hold
// each value until it meets the next record of its key. So deletions and smaller values help only
// after a compaction, and they are too small to cause one.
//
// On the leader, this asks for a compaction whenever there are records above the snapshot. The
// pause between two requests doubles, and a full disk gets none. On every replica, it reports each
// new snapshot.
//
// Such a compaction costs a topic its history. So there the leader first scans the log, and asks
// only if the table would then fit.
//
// Lifecycle: owned by shared_ptr, and ends when that is dropped. Thread: any, one step at a time.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

class CompactionTrigger : public std::enable_shared_from_this<CompactionTrigger> {
 public:
  struct Owner {
    // KeyTables::Hold.
    std::function<std::shared_ptr<void>()> hold;
    std::function<void()> on_compacted;
    // TableMemory::RoomFor.
    std::function<size_t()> room;
  };

  // The load has read the snapshot that ends at `image_end`.
  CompactionTrigger(ReadParts& readers, PartitionId partition, Offset image_end, Owner owner)
      : readers_(readers), partition_(partition), owner_(std::move(owner)), image_end_(image_end) {}

  void Start() { LookAfter(Duration::zero()); }

 private:
  struct Scan;

  void LookAfter(Duration wait);
  void Look();
  void OnDescribed(const shard::ReplicaStatus& replica);
  void ReadNext(const std::shared_ptr<Scan>& scan);
  void OnRead(const std::shared_ptr<Scan>& scan, const v1::ReadResponse& page);
  void Ask(Offset below);
  // Returns a callback that does nothing once this object or the node has ended.
  template <typename Step>
  auto WhileAlive(Step step);

  ReadParts& readers_;
  ClientParts& parts_ = readers_.parts;
  const PartitionId partition_;
  const Owner owner_;
  Offset image_end_;
  bool is_restored_ = false;
  // The end of the last whole scan, and the size of the table there. SIZE_MAX if the old values
  // were not to blame.
  Offset scanned_end_;
  size_t scanned_size_ = 0;
  MonoTime asks_from_ = MonoTime::min();
  Duration backoff_ = std::chrono::seconds(2);
};

}  // namespace quorum::frontend
