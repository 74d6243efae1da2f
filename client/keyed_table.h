// KeyedTable: the last value of each key of a partition, in memory. It is made for topics with
// `cleanup.policy=compact`: it loads the snapshot, and then follows the log.
//
//   TableOptions options;
//   options.on_change = [](const std::string& key, const TableRow* row) { ... };
//   KeyedTable table(client, {"orders", 0}, options, /*saved=*/Load());
//   if (auto synced = table.Sync(std::chrono::seconds(30)); !synced.ok()) return synced.error();
//   const TableRow* row = table.Find("k1");
//   while (table.Poll(std::chrono::seconds(1)).ok()) Save(table.state());
//
// Guarantees:
//   1. state() is always the result of all records below its `next_offset`. That falls only if a
//      recovery gives up records that changed no row. The records of one append appear together. A
//      snapshot is loaded aside, and replaces the rows in one step.
//   2. `on_change` tells every difference. After a snapshot that includes the keys that vanished,
//      although their tombstones are gone.
//   3. All rows belong to one topic id. After TOPIC_REPLACED, make a table without a saved state.
//   4. If a recovery from a lost majority gives up records that the table has applied, the table
//      fails with RECORDS_LOST, or loads a snapshot. After that error, make a new table too.
// Records without a key are ignored. If retention deletes records that the table has not read, the
// table drops all rows, because it may have missed tombstones.
//
// Thread: one at a time, and not in a callback of the client. The table changes only inside Poll,
// WaitFor and Sync, so its rows can be read between these calls without a lock. Ownership: the
// client must outlive the table.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "client/consumer.h"
#include "client/cpp/read/table_fold.h"
#include "client/error.h"
#include "client/partition_name.h"

namespace quorum::client {

class QuorumClient;

struct TableOptions {
  // Called after a key has got a new row, or with null after it was deleted. The function may read
  // the table, which has the whole batch by then, but must not call Poll, WaitFor or Sync. May be
  // empty.
  std::function<void(const std::string& key, const TableRow* row)> on_change = nullptr;
  // The table keeps only the keys for which this function returns true. Empty: all keys.
  std::function<bool(const std::string& key)> keeps = nullptr;
  // Memory for the rows, in bytes. A snapshot that is being loaded may take as much again.
  size_t bytes_max = size_t{4} << 30;
  ConsumerOptions consumer = {};
  // See TailSpec::stale_ok.
  bool stale_ok = false;
};

class KeyedTable {
 public:
  // Sends nothing to the cluster. `saved` is an earlier state() of the same partition.
  KeyedTable(const QuorumClient& client, PartitionName partition, TableOptions options = {},
             TableState saved = {});

  // Applies the next event of the log, and waits for it at most for `time_max`. Returns true if
  // that brought the table or its snapshot further. Errors: those of a Consumer, RESOURCE_EXHAUSTED
  // at `bytes_max`, and FAILED_PRECONDITION for an uploaded snapshot, which has no keys. After an
  // error the state stays valid, and the next call tries again from there. Only TOPIC_REPLACED and
  // RECORDS_LOST are final: each later Poll, WaitFor and Sync returns them.
  Result<bool> Poll(Duration time_max);

  // Polls until the table has all records below `offset`, and returns its next offset. To see your
  // own append, name the offset after its last record. Errors: those of Poll, DEADLINE_EXCEEDED.
  // After a recovery from a lost majority, the table may be beyond `offset` with lost records. The
  // call then fails only if the table's stream has been told of the loss already.
  Result<Offset> WaitFor(Offset offset, Duration time_max);

  // Like WaitFor, with the `leader_epoch` of your append. This one is never satisfied by lost
  // records, because the table reads on until it has that epoch, or is told of the loss.
  Result<Offset> WaitFor(Offset offset, Epoch epoch, Duration time_max);

  // Like WaitFor, for every append that was acknowledged before this call. Needs a leader.
  Result<Offset> Sync(Duration time_max);

  const TableState& state() const { return fold_.state(); }
  // Null if the key has no value. Valid until the table changes.
  const TableRow* Find(const std::string& key) const;
  // True while a snapshot is loaded aside. The rows are then known to be old.
  bool loading() const { return fold_.loading(); }

 private:
  // Applies one event. After an error, the next Poll opens another stream.
  Result<bool> Handle(TailEvent& next);

  const QuorumClient& client_;
  const PartitionName partition_;
  const TableOptions options_;
  Consumer consumer_;
  bool reading_ = false;
  // Set once the rows are known to be wrong.
  std::optional<Error> final_error_;
  TableFold fold_;
};

}  // namespace quorum::client
