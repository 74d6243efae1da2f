// TailCut: removes the records outside of `tail --last` and `tail --until` from the events of one
// partition.
//
// A stream cannot make these cuts itself. It delivers a snapshot only whole, and the offset of a
// future time is not known when it opens.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <optional>

#include "client/tail_event.h"
#include "service/base/ids.h"

namespace quorum::client::quorumctl {

class TailCut {
 public:
  // `until_ms` is the time that the end stands for, if there is one.
  explicit TailCut(std::optional<int64_t> until_ms) : until_ms_(until_ms) {}

  // Leaves out the records below `first` of the snapshot that the stream begins with.
  void SkipInSnapshot(Offset first) { first_ = first; }
  // Leaves out the records from `end` on. Of several ends, the lowest counts.
  void EndAt(Offset end);

  // Returns false if the reset must not be shown, because only a part of its snapshot follows.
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
  std::optional<Offset> first_;
  std::optional<Offset> end_;
  std::optional<Offset> position_;
  // Set while the stream is inside a snapshot.
  std::optional<Offset> snapshot_end_;
};

}  // namespace quorum::client::quorumctl
