// Leases: the deadlines of one table's keys that have a TTL, by this node's monotonic clock.
//
// A deadline is the time at which this node first applied the record, plus its TTL. The record was
// sent before that, so no node's deadline is early, whichever of them leads.
//
// Thread: a plain value.

#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/record_image.h"
#include "base/time.h"

namespace quorum::frontend {

class Leases {
 public:
  // A record that was added before a Reset keeps its deadline. Otherwise a partition that is often
  // compacted would never expire anything.
  void Add(const RecordView& record, Duration ttl, MonoTime now);
  void Remove(Offset offset);
  // The table is loaded again. EndLoad removes the leases that were not added since.
  void Reset();
  void EndLoad();

  // Holders could not renew before these times: the election of the leader or the end of its
  // stalled fsync, and the end of a full disk.
  using Outages = std::array<MonoTime, 2>;
  // Returns up to `count` keys whose deadlines have passed, the oldest first. Each lease is
  // extended once for each kind of outage, to `grace_max` or its TTL after its end.
  std::vector<std::string> Overdue(MonoTime now, const Outages& outages, Duration grace_max,
                                   size_t count);
  // kNever if there is none.
  MonoTime next_deadline() const { return order_.empty() ? kNever : order_.begin()->first; }
  size_t size() const { return leases_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Lease {
    std::string key;
    Epoch epoch;
    Duration ttl;
    MonoTime deadline;
    std::array<bool, std::tuple_size_v<Outages>> extended = {};
    bool loaded = true;
  };
  // The memory of a lease, without its key.
  static constexpr size_t kLeaseBytes = 160;

  // By the offset of their records.
  std::map<Offset, Lease> leases_;
  std::set<std::pair<MonoTime, Offset>> order_;
  size_t bytes_ = 0;
  bool loading_ = false;
};

}  // namespace quorum::frontend
