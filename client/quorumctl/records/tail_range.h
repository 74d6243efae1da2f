// The range of `tail --last` and `tail --until` in one partition. FindLast finds its start, and
// TailRangeFilter drops the records outside of it from the stream's events.
//
// The client must filter, because a stream delivers a snapshot only whole, and the offset of a
// future time is not known when it opens.
//
// Thread: FindLast on the main thread; a TailRangeFilter on one at a time.

#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "client/quorumctl/cli/session.h"
#include "client/tail_event.h"

namespace quorum::client::quorumctl {

class TailRangeFilter {
 public:
  // `until_ms` is the time of --until, if one was given.
  explicit TailRangeFilter(std::optional<int64_t> until_ms) : until_ms_(until_ms) {}

  // Leaves out the records below `first` of the snapshot that the stream begins with.
  void SkipInSnapshot(Offset first) { first_ = first; }
  // Leaves out the records from `end` on. Of several ends, the lowest counts.
  void EndAt(Offset end);
  // All records below this offset were appended before --until.
  void NoteOlderBelow(Offset offset) { older_below_ = offset; }
  // The records below this offset belong to a snapshot, even if the stream began inside it.
  void NoteLogStart(Offset offset) { log_start_ = offset; }

  // Take tracks the stream's position, and drops records outside the range. Returns false if the
  // reset must not be printed, because only a part of its snapshot follows.
  bool Take(const TailReset& reset);
  void Take(TailRecords* event);
  void Take(const TailProgress& event);
  void Take(const TailSnapshotEnd& event);

  const std::optional<Offset>& end() const { return end_; }
  // True if the stream has delivered everything below `offset`.
  bool Reached(Offset offset) const;
  bool ended() const { return end_.has_value() && Reached(*end_); }

  // True if the record of a snapshot that ends at `snapshot_end` lies before the end. A snapshot
  // does not keep the times of the appends. So if the end may lie inside it, the timestamp of the
  // record decides.
  bool KeepsOfSnapshot(const TailRecord& record, Offset snapshot_end) const;

 private:
  std::optional<int64_t> until_ms_;
  Offset older_below_;
  Offset log_start_;
  std::optional<Offset> first_;
  std::optional<Offset> end_;
  std::optional<Offset> position_;
  // Set while the stream is inside a snapshot.
  std::optional<Offset> snapshot_end_;
};

struct LastSearch {
  PartitionName partition;
  std::optional<uint64_t> topic_id;
  // The first offset of the log, which is the end of its snapshot if it has one.
  Offset earliest;
  // The records below this offset count. It must be committed.
  Offset end;
  int64_t count = 0;
};

struct LastStart {
  // The first offset to show.
  Offset first;
  // True: that offset lies in the snapshot, which a stream delivers only from its beginning.
  bool in_snapshot = false;
};

// Finds where `tail --last=N` begins, or the first record if the partition has fewer. Records of
// the snapshot count only if `cut` keeps them. Errors: those of ReadLog.
Result<LastStart> FindLast(const LastSearch& search, const TailRangeFilter& cut,
                           const Session& session);

}  // namespace quorum::client::quorumctl
