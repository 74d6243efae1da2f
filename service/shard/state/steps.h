// Steps: the steps of replicas that the parts of a shard ask for.
//
// The problem: each step of a replica has effects that reach nearly every part of the shard, and
// nearly every part wants to step replicas. If parts stepped replicas themselves, each part could
// be entered again in the middle of its own work. So a part adds the steps that it wants to this
// list and returns. The router (router.h) runs them afterwards, first in, first out. Nobody else
// steps a replica.
//
// Guarantee: while the effects of one step are carried out, no step is added.
//
// Thread: the shard thread.

#pragma once

#include <deque>
#include <optional>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/record_batch.h"
#include "base/time.h"
#include "service/raft/event.h"

namespace quorum::shard {

// One event for one replica. It owns what the event needs, because the call that added it may have
// returned before it runs. Nothing happens if the partition is not open.
struct StepWanted {
  PartitionId partition;
  raft::Event event;
  // With raft::AppendRequested: the batch. Its timestamps are set by the step.
  BatchDraft draft = {};
  // With raft::FetchResponded: the batches of the answer.
  std::vector<RecordBatch> fetched = {};
  // With raft::FetchResponded: an offset at which a batch of the log is known to end.
  std::optional<Offset> border = std::nullopt;
  // With raft::FetchResponded: the leader has made its answer after this time.
  std::optional<MonoTime> answered_after = std::nullopt;
  // With raft::StartMoved and raft::SnapshotLoaded: the new start.
  LogStart start = {};
};

// A read of records that are in the log has ended. Damage quarantines the replica.
struct ReadEnded {
  PartitionId partition;
  absl::Status status;
  // The first offset of the read. Records that were trimmed meanwhile are not damaged.
  Offset from;
  // For the quarantine.
  const char* reason = "the log cannot be read";
};

class Steps {
 public:
  using Item = std::variant<StepWanted, ReadEnded>;

  void Add(StepWanted step);
  void NoteRead(PartitionId partition, Offset from, absl::Status status);
  // The log is wrong although it can be read.
  void NoteDamage(PartitionId partition, const char* reason, absl::Status status);

  bool empty() const { return items_.empty(); }
  // The oldest item.
  Item Take();

  // While effects are carried out, nothing may be added.
  void Close() { open_ = false; }
  void Open() { open_ = true; }

 private:
  void AddItem(Item item);

  // Bounded by the mailbox item that is being worked on.
  std::deque<Item> items_;
  bool open_ = true;
};

}  // namespace quorum::shard
