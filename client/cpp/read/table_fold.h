// TableFold: materializes the events of a tail (a streaming read of a partition) into the last
// value of each key. It gives the guarantees of KeyedTable (keyed_table.h), and does no I/O.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "client/tail_event.h"
#include "client/tail_spec.h"

namespace quorum::client {

struct TableRow {
  std::string value;
  // The offset of the record that has set the value.
  Offset offset;
};

// All that a table needs to continue after a restart. Save the members together.
struct TableState {
  // Empty until a server has reported it.
  std::optional<uint64_t> topic_id = {};
  Offset next_offset = Offset(0);
  std::map<std::string, TableRow> rows = {};
  // The leader epoch at `next_offset`, to detect divergence. Empty until a server has reported it.
  std::optional<Epoch> last_epoch = {};
};

// The tail request that resumes a table from this state.
TailSpec RestOf(const PartitionName& partition, const TableState& state);

class TableFold {
 public:
  // As in TableOptions.
  struct Options {
    size_t bytes_max = 0;
    std::function<void(const std::string& key, const TableRow* row)> on_change = nullptr;
    std::function<bool(const std::string& key)> keeps = nullptr;
  };

  TableFold(PartitionName partition, Options options, TableState saved);

  // The tail request that resumes the table.
  TailSpec Rest() const;
  // Returns true if the event has advanced the table or the snapshot that it loads. After an error
  // the state stays valid, and needs a new tail.
  Result<bool> Handle(TailEvent& next);

  const TableState& state() const { return visible_.state; }
  TableState TakeState() && { return std::move(visible_.state); }
  const TableRow* Find(const std::string& key) const;
  // True while the rows are rebuilt after a TailReset. The old ones stay visible until then.
  bool loading() const { return rebuilding_.has_value(); }

 private:
  struct Version {
    TableState state;
    // The memory of the rows.
    size_t bytes = 0;
    // The rows have not changed since this position. Empty: it is that of `state`.
    std::optional<TailPosition> last_used = {};
  };

  Result<bool> Take(TailRecords& event);
  Result<bool> Take(const TailProgress& event);
  Result<bool> Take(const TailReset& event);
  Result<bool> Take(const TailSnapshotPiece& event);
  Result<bool> Take(const TailSnapshotEnd& event);
  Result<bool> Take(const TailFailure& event) { return event.error; }
  Result<bool> Take(const TailReplayed&) { return false; }
  Result<bool> Take(const TailEnd&) { return false; }
  // Applies `batch_`, and then calls `on_change`. Returns false, and changes no row, if the result
  // does not fit into `bytes_max`.
  bool ApplyBatch();
  bool BatchFits(const Version& version) const;
  // Returns false if the record changes nothing.
  static bool Apply(TailRecord* record, Version* version);
  Error FullError() const;
  void DropBatch();
  // Records that everything below `offset` is applied. Returns true if the position has advanced.
  bool Reach(Offset offset, std::optional<Epoch> epoch);
  // Replaces the visible rows with the rebuilt ones, and calls `on_change` for the differences.
  void Swap();

  const PartitionName partition_;
  const Options options_;
  bool in_snapshot_ = false;
  // The records of the current batch that the table keeps, and their memory.
  std::vector<TailRecord> batch_;
  size_t batch_bytes_ = 0;
  // Set between the parts of a batch that exceeds one message: the end of the last part.
  std::optional<Offset> cut_at_;
  // The rows that readers see, and those that are being rebuilt after a TailReset.
  Version visible_;
  std::optional<Version> rebuilding_;
};

}  // namespace quorum::client
