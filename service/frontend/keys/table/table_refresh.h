// The two ways to bring a key table to the end of its local replica.
//
// Most refreshes find a few new records or none. ApplyNewRecords applies those on the thread of the
// shard, so that they wait for no other work. TableRefresh is a tail, for loads, scans and all that
// is unusual.
//
// Thread: any, one step at a time.

#pragma once

#include <grpcpp/support/status.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "service/frontend/keys/table/key_scan.h"
#include "service/frontend/keys/table/key_table.h"
#include "service/frontend/read/partition_tail.h"

namespace quorum::frontend {

// Work on more bytes takes too long for the thread of a shard.
inline constexpr size_t kLightBytesMax = 16 << 10;

struct Refreshed {
  grpc::Status status;
  // The bytes of the log that were read.
  uint64_t scanned_bytes = 0;
  // With OK, exactly one of the two is set. They may be used only until the callback returns.
  std::shared_ptr<KeyTable> table = nullptr;
  std::shared_ptr<KeyScan> scan = nullptr;
  // With OK: it has all records below this offset. The epoch is 0 if there are none.
  OffsetAndEpoch end = {};
  // The last answer of the replica. Empty if the table was current, so that it was not asked.
  shard::ReplicaStatus replica = {};

  // The last record of the key, unless that is a tombstone.
  std::optional<RecordView> Find(const std::string& key) const {
    return table != nullptr ? table->Find(key) : scan->Find(key);
  }
};

CallError TableTimedOut();

// `table` must have a position. `done` gets nothing if the table needs a TableRefresh.
void ApplyNewRecords(ClientParts& parts, PartitionId partition,
                     const std::shared_ptr<KeyTable>& table,
                     const std::shared_ptr<ResponseTimer>& timer, MonoTime deadline,
                     std::function<void(std::optional<Refreshed>)> done);

// The sink of one PartitionTail, which owns it. That tail never waits for records, so each of its
// steps soon sends a message or ends.
class TableRefresh final : public TailSink, public std::enable_shared_from_this<TableRefresh> {
 public:
  // What a refresh leaves of its table.
  enum class RefreshResult {
    kKeep,
    kDrop,
    // It is dropped, and the requests wait for another refresh.
    kReload,
  };

  class Owner {
   public:
    virtual ~Owner() = default;
    // Notes the size of the table so far. Returns false if it does not fit.
    virtual bool Resize(PartitionId partition, size_t bytes) = 0;
    // Ends the abandoned requests. Returns whether the refresh still has one.
    virtual bool EndAbandoned(PartitionId partition, const Refreshed& so_far) = 0;
    // Runs `resume` when the partition may go on with a large refresh.
    virtual void AwaitSlot(PartitionId partition, std::function<void()> resume) = 0;
    virtual void Conclude(PartitionId partition, RefreshResult outcome,
                          const Refreshed& result) = 0;
  };

  // `target` has the table or the scan. `deadline` is the latest one of the requests.
  TableRefresh(ReadParts& readers, std::shared_ptr<Owner> owner, std::shared_ptr<void> hold,
               PartitionId partition, Refreshed target, MonoTime deadline)
      : hold_(std::move(hold)),
        owner_(std::move(owner)),
        readers_(readers),
        partition_(partition),
        deadline_(deadline),
        result_(std::move(target)),
        sent_at_(readers.parts.clock.Now()) {}

  void Start(const std::string& topic);

  void Send(std::shared_ptr<const TailMessage> message) override;
  void End(const grpc::Status& status) override;
  bool HasEnded() override;

 private:
  void Finish(const grpc::Status& status, RefreshResult outcome);

  // Keeps the parts alive. Declared first, so that it is released last.
  const std::shared_ptr<void> hold_;
  const std::shared_ptr<Owner> owner_;
  ReadParts& readers_;
  const PartitionId partition_;
  const MonoTime deadline_;
  Refreshed result_;
  std::weak_ptr<PartitionTail> tail_;
  MonoTime sent_at_;
  bool has_asked_for_slot_ = false;
  std::atomic<bool> has_begun_ = false;
  std::atomic<bool> ended_ = false;
};

}  // namespace quorum::frontend
