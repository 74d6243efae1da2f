// KeyTables: a node's tables of keys (key_table.h), within --table-memory.
//
// A request waits for the next *refresh* of its partition: a tail of the local replica from the
// table's position to the end of the log. All requests that wait share it. None joins a running
// one, so each result is at least as new as the replica was when its request arrived. They are
// served one after the other when it ends. So rows need no lock, and nobody sees half a batch.
//
//   * The first refresh loads the table. It outlives its requests, or short ones would never end
//   it.
//   * A refresh needs one of two slots after its first MiB. So loads leave room for all other work,
//     and a small refresh never waits for one.
//   * If a table does not fit, its Gets share a scan that keeps only their keys (key_scan.h), and
//     other requests fail. A load is tried again after a minute.
//   * A table with leases is never evicted, displaces others, and needs no slot.
//
// Lifecycle: owned by shared_ptr. `parts` must live until Stop, and while a Hold exists. Thread:
// any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/keys/key_scan.h"
#include "service/frontend/keys/key_table.h"
#include "service/frontend/read/partition_tail.h"
#include "service/rpc/key_stats.h"

namespace quorum::transport {

struct Refreshed {
  grpc::Status status;
  uint64_t scanned_bytes = 0;
  // With OK, exactly one of the two is set. It is valid until the callback returns.
  KeyTable* table = nullptr;
  const KeyScan* scan = nullptr;
  // With OK: it has all records below this offset. The epoch is 0 if there are none.
  OffsetAndEpoch end = {};
  // With OK, if the replica leads: since when.
  std::optional<MonoTime> leads_since = std::nullopt;
};

struct TableRequest {
  MonoTime deadline;
  std::function<bool()> cancelled;
  // Called once, on any thread.
  std::function<void(const Refreshed&)> done;
  // `done` takes too long for the thread of a shard.
  bool heavy = false;
  // The only key that the request needs, if a scan can serve it.
  std::optional<std::string> scan_key = std::nullopt;
};

// Whether the metadata log gives this node a replica of the partition.
bool HasReplicaHere(const ClientParts& parts, const controller::TopicView& topic, uint32_t index);

class KeyTables : public std::enable_shared_from_this<KeyTables> {
 public:
  // See ReadParts.
  KeyTables(ClientParts& parts, size_t messages_per_second)
      : readers_(parts, messages_per_second), parts_(parts) {}

  void Read(const std::string& topic, const FoundPartition& partition, TableRequest request);

  // Keeps `parts` alive for work that belongs to no call. Null once the node shuts down.
  std::shared_ptr<void> Hold();
  void Stop();

  ReadParts& readers() { return readers_; }
  ClientParts& parts() { return parts_; }
  // The memory of all tables with leases.
  size_t leased_bytes() const;
  // Without the fields about leases.
  KeyStats stats() const;

 private:
  class Refresh;
  using Requests = std::vector<TableRequest>;
  struct Entry {
    std::string topic;
    bool leases_keys = false;
    // While `running`, only the refresh may use it.
    std::shared_ptr<KeyTable> table = nullptr;
    size_t bytes = 0;
    MonoTime used_at = {};
    MonoTime too_large_until = MonoTime::min();
    bool running = false;
    // Another table has taken its bytes while it was running. It goes when its refresh is over.
    bool evicted = false;
    // The requests of the running refresh, and those of the next one.
    Requests serving = {};
    Requests waiting = {};
  };
  // What a refresh leaves of its table.
  enum class Fate {
    kStays,
    kDropped,
    // These two also drop it, and the requests wait for another refresh.
    kOutdated,
    kTooLarge,
  };

  // The entry must be `running`.
  void Start(PartitionId partition);
  void Conclude(PartitionId partition, Fate fate, const Refreshed& result,
                const std::shared_ptr<Refresh>& refresh);
  void StartNext(PartitionId partition);

  // Notes the size of a running table, and evicts others. Returns false if it does not fit.
  bool Resize(PartitionId partition, size_t bytes);
  Entry* ChooseVictim(const Entry& growing) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetBytes(Entry* entry, size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Drop(Entry* entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void FreeLater(std::shared_ptr<void> rows);
  void SweepLater() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Sweep();

  // Runs `resume` when the partition has a slot, which Conclude frees.
  void AwaitSlot(PartitionId partition, std::function<void()> resume);
  // Ends the abandoned requests of the partition, and of those that wait for a slot. Returns
  // whether its running refresh still has one.
  bool EndAbandoned(PartitionId partition, uint64_t scanned_bytes);

  ReadParts readers_;
  ClientParts& parts_;
  mutable Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  bool sweeps_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<PartitionId, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t leased_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<PartitionId> slots_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::pair<PartitionId, std::function<void()>>> parked_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
