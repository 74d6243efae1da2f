// KeyTables: a node's key tables (key_table.h), and the requests that wait for them.
//
// A request waits for the next *refresh* of its partition (table_refresh.h). All requests that wait
// share it. None joins a running one, so each result is at least as new as the replica was when its
// request arrived. They are served one after the other when it ends. So rows need no lock, and
// nobody sees half a batch.
//
//   * A request whose ReadIndex an idle table has reached is served at once.
//   * The first refresh loads the table. It outlives its requests, or short ones would never end
//   it.
//   * A refresh needs one of two slots after its first MiB, unless its table has leases. So loads
//     leave room for all other work, and a small refresh never waits for one. Tables that no call
//     has used get only one of them.
//   * If a table does not fit (table_memory.h), its Gets share a scan that keeps only their keys
//     (key_scan.h), and other requests fail.
//
// Lifecycle: owned by shared_ptr. `parts` must live until Stop, and while a Hold exists. Thread:
// any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/keys/table/table_memory.h"
#include "service/frontend/keys/table/table_refresh.h"
#include "service/frontend/keys/table/tenants.h"
#include "service/rpc/key_stats.h"

namespace quorum::frontend {

class CompactionTrigger;

struct TableRequest {
  MonoTime deadline;
  std::function<bool()> cancelled;
  // Called once, on any thread.
  std::function<void(const Refreshed&)> done;
  // `done` takes too long for the thread of a shard.
  bool heavy = false;
  // The only key that the request needs, if a scan can serve it.
  std::optional<std::string> scan_key = std::nullopt;
  // A table that has reached this offset needs no refresh.
  Offset read_index = kOffsetLimit;
  // Another replica may serve the request, so it gets REPLICA_BEHIND instead of a long load.
  bool skips_load = false;
  // The request is no use of the table.
  bool only_warms = false;
};

// Whether the metadata log gives this node a replica of the partition.
bool HasReplicaHere(const ClientParts& parts, const controller::TopicView& topic, uint32_t index);

class KeyTables final : public TableRefresh::Owner, public std::enable_shared_from_this<KeyTables> {
 public:
  // See ReadParts.
  KeyTables(ClientParts& parts, size_t messages_per_second)
      : readers_(parts, messages_per_second),
        parts_(parts),
        memory_(parts.limits.table_memory, parts.limits.lease_table_bytes_max) {}

  void Read(const std::string& topic, const FoundPartition& partition, TableRequest request);
  // Whether the table is loaded, or being loaded.
  bool Has(PartitionId partition) const;
  // Whether the table is loaded.
  bool IsLoaded(PartitionId partition) const;
  // Whether a large load is under way.
  bool IsLoading(PartitionId partition) const;
  // The error for a new or larger key in a partition with leases, if it has no room. Call this from
  // the `done` of a request.
  std::optional<CallError> CheckLeaseQuota(PartitionId partition, size_t write_bytes,
                                           const Caller* caller) const;

  // Keeps `parts` alive for work that belongs to no call. Null once the node shuts down.
  std::shared_ptr<void> Hold();
  void Stop();

  ReadParts& readers() { return readers_; }
  ClientParts& parts() { return parts_; }
  // Only the fields about tables.
  KeyStats stats() const;
  // As of the last refresh. For a table that is too large, those of the part that did fit.
  std::vector<TenantSize> LargestTenants(PartitionId partition) const;

 private:
  using RefreshResult = TableRefresh::RefreshResult;
  using Requests = std::vector<TableRequest>;
  struct Entry {
    std::string topic;
    bool leases_keys = false;
    std::shared_ptr<ResponseTimer> timer;
    // While `running`, only the refresh and its requests may use it.
    std::shared_ptr<KeyTable> table = nullptr;
    bool running = false;
    // The table has had a complete refresh.
    bool loaded = false;
    // See IsLoading.
    bool loading = false;
    // The table stays although it is idle.
    bool warmed = false;
    // It has lost its memory while it was running, and goes when that is over.
    bool evicted = false;
    // The partition has more bytes than a scan may read, so Gets need the table too.
    bool exceeds_scan = false;
    // From a failed load to the next successful one.
    std::shared_ptr<CompactionTrigger> trigger = nullptr;
    // As of the last refresh.
    size_t keys = 0;
    size_t leases = 0;
    // They outlive the table, to show who has made it too large.
    std::vector<TenantSize> largest_tenants = {};
    // The requests of the running refresh, and those of the next one.
    Requests serving = {};
    Requests waiting = {};

    TableNeed NeedOf(const TableRequest& request) const {
      if (request.only_warms) return TableNeed::kWarming;
      return request.scan_key.has_value() && !exceeds_scan ? TableNeed::kOptional
                                                           : TableNeed::kRequired;
    }
  };

  // The entry must be `running` for these five.
  void Start(PartitionId partition, bool incremental);
  void Serve(PartitionId partition, Requests requests, const Refreshed& result);
  void ServeHeavy(PartitionId partition, const std::shared_ptr<Requests>& requests,
                  const Refreshed& result);
  void GiveWay(PartitionId partition, Requests* rest);
  void StartNext(PartitionId partition);

  bool Resize(PartitionId partition, size_t bytes) override;
  // Fails the expired and cancelled requests of this partition, and of those queued for its slot.
  // Returns whether its refresh still has a caller.
  bool EndAbandoned(PartitionId partition, const Refreshed& so_far) override;
  void AwaitSlot(PartitionId partition, std::function<void()> resume) override;
  void Conclude(PartitionId partition, RefreshResult outcome, const Refreshed& result) override;

  // Returns false if the table has lost its memory.
  bool Fit(PartitionId partition, size_t bytes, bool complete)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if a load may serve the Gets of a scan that was too long.
  bool NoteScanSize(PartitionId partition, const Refreshed& result)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void StartTrigger(PartitionId partition, Offset image_end) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void GiveSlots() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Drop(PartitionId partition) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SweepLater() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Sweep();

  ReadParts readers_;
  ClientParts& parts_;
  mutable Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  bool sweeps_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<PartitionId, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  TableMemory memory_ ABSL_GUARDED_BY(mutex_);
  std::set<PartitionId> slots_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::pair<PartitionId, std::function<void()>>> parked_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
