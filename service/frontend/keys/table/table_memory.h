// TableMemory decides which key tables a node keeps within --table-memory, and whether a topic with
// leases may grow (docs/internals/keys.md, "Memory").
//
// Guarantees:
//   1. A table with leases is never evicted or refused.
//   2. Between their refreshes, the other tables fit what those leave of the limit, or the reserve.
//      Refreshes under way get an eighth more, so that most know their full size before they evict.
//   3. A table that a call has needed within a minute gives way only to leases, or to a topic of at
//      most half the size of its own. It takes its room back if that topic turns out to be larger.
//      Sizes are remembered, so two topics do not evict each other in turn.
//   4. A Get that can scan evicts only idle tables, and its failed load refuses no other call.
//   5. Other topics' leases never take a topic's equal share of a second reserve, for leases.
//   6. A table that no call has used stays only while all tables fit half of the limit. It evicts
//      nothing, and is never reported as too large.
//
// The reserves come on top, because leases can overshoot any limit: a follower must keep what its
// leader has admitted, and each leader knows only its own node, as of the last sweep.
//
// Thread: a plain value, without a clock.

#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/rpc/key_stats.h"

namespace quorum::frontend {

enum class TableNeed {
  // No call waits: the table is loaded in advance.
  kWarming,
  // A scan could serve the call.
  kOptional,
  kRequired,
};

class TableMemory {
 public:
  // A table that is unused for so long is idle. A load that has failed waits as long for room.
  static constexpr Duration kIdleAfter = std::chrono::minutes(1);

  TableMemory(size_t limit, size_t lease_table_bytes_max)
      : limit_(limit), lease_table_bytes_max_(lease_table_bytes_max) {}

  // The other functions take only partitions between these two calls.
  void Add(PartitionId id, bool leases_keys);
  void Remove(PartitionId id);

  void NoteUse(PartitionId id, TableNeed need, MonoTime now);
  bool MayLoad(PartitionId id, TableNeed need, MonoTime now) const;
  // Notes the size of a table during a refresh, or with `complete` at its end. Returns the tables
  // that must go, whose bytes no longer count. `id` is among them if it does not fit.
  std::vector<PartitionId> Resize(PartitionId id, size_t bytes, bool complete, MonoTime now);
  void NoteDropped(PartitionId id);
  // The partition was compacted, so its last failure says nothing about the next load.
  void NoteCompacted(PartitionId id);

  // The limit that refuses a write of so many bytes with a new or larger key, if there is one.
  std::optional<KeyLimit> CheckLeaseQuota(PartitionId id, size_t write_bytes) const;
  // Some topic must have leases.
  TopicId LargestLeaseTopic() const;
  std::map<TopicId, KeyLimit> NearestLimits(MonoTime now) const;

  size_t bytes() const { return total_.current; }
  size_t BytesOf(PartitionId id) const { return tables_.at(id).size.current; }
  MonoTime UsedAt(PartitionId id) const { return tables_.at(id).used_at; }
  bool IsUnused(PartitionId id) const {
    return UsedAt(id) == MonoTime::min() && !tables_.at(id).leases_keys;
  }
  bool IsTooLarge(PartitionId id, MonoTime now) const;
  // About the largest size at which a List could load this table now.
  size_t RoomFor(PartitionId id, MonoTime now) const;

 private:
  struct Size {
    size_t current = 0;
    // As of the last complete refresh.
    size_t settled = 0;
  };
  struct Table {
    bool leases_keys = false;
    Size size = {};
    // Its last full size, or the size at which its last load has failed. It outlives the rows.
    size_t known_bytes = 0;
    MonoTime used_at = MonoTime::min();
    MonoTime required_at = MonoTime::min();
    // The last failed load, and the last one of a required table.
    MonoTime failed_at = MonoTime::min();
    MonoTime refused_at = MonoTime::min();
    // The topic that has evicted it by being smaller.
    std::optional<TopicId> displaced_by = std::nullopt;
  };

  using Measure = size_t Size::*;

  std::optional<PartitionId> FindIdleVictim(PartitionId growing, Measure measure,
                                            MonoTime now) const;
  std::optional<PartitionId> FindBusyVictim(PartitionId growing, Measure measure) const;
  bool MayReclaim(PartitionId id) const;
  size_t KnownBytesOf(TopicId topic) const;
  void SetSize(PartitionId id, Size size);
  // It is small because old topics keep their bytes when a new one shrinks the shares. A thousand
  // topics that fill their shares one after another still take less than a quarter of the limit.
  size_t reserve() const { return limit_ / 32; }
  // What all tables may take together.
  size_t Capacity(Measure measure = &Size::current) const;
  // The node's limit for leases, for a topic with so many bytes.
  KeyLimit NodeLeaseLimit(size_t topic_bytes) const;

  const size_t limit_;
  const size_t lease_table_bytes_max_;
  std::map<PartitionId, Table> tables_;
  Size total_;
  // The bytes of each topic with leases, and their sum.
  std::map<TopicId, size_t> lease_topics_;
  Size leased_;
};

}  // namespace quorum::frontend
