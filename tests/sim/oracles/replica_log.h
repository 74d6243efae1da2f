// ReplicaLog: the oracle's own copy of one log, batch by batch. It is built from the writes that
// the product submitted, or read from a simulated disk, and never from the state of the replica,
// because a replica with a bug may be wrong about its log.
//
// The copy is always whole. It keeps the batches that the replica has trimmed, and has the
// committed batches in the place of an installed snapshot. So every check can treat a start as if
// its prefix were there, which is what the product promises.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/record_batch.h"

namespace quorum::sim {

// Whether both have the same base offset, the same epoch and the same bytes.
bool IsSame(const RecordBatch& a, const RecordBatch& b);

// A voter set, and the offset and the epoch of its record.
struct LoggedVoters {
  Offset offset;
  Epoch epoch;
  VoterSet voters;
};

class ReplicaLog {
 public:
  ReplicaLog() = default;
  // The empty log of a restored partition.
  explicit ReplicaLog(const OffsetAndEpoch& origin) : origin_(origin) {}

  const OffsetAndEpoch& origin() const { return origin_; }
  size_t size() const { return batches_.size(); }
  const RecordBatch& operator[](size_t index) const { return batches_[index]; }
  Offset end() const { return batches_.empty() ? origin_.offset : batches_.back().next_offset(); }
  OffsetAndEpoch EndPoint() const {
    return batches_.empty() ? origin_ : OffsetAndEpoch{end(), batches_.back().epoch()};
  }
  // The voter sets in the batches, oldest first.
  const std::vector<LoggedVoters>& voter_sets() const { return voter_sets_; }
  // The batches that end at or below `offset`. For offset 0, a blank log without an origin.
  ReplicaLog Below(Offset offset) const;
  // Whether a record of a client, or a restored one, lies in [from, to).
  bool HasData(Offset from, Offset to) const;

  // Returns false, and adds nothing, if the batch does not start at the end of the log.
  bool Append(const RecordBatch& batch);
  // Removes each batch that reaches beyond `end`. Returns false if the log then ends elsewhere,
  // because `end` lies inside of a batch or beyond the log.
  bool TruncateTo(Offset end);
  // How many batches end at or below `offset`.
  size_t CountBelow(Offset offset) const;
  // The batch that ends exactly at `offset`; null if there is none.
  const RecordBatch* EndingAt(Offset offset) const;
  // The batch that starts exactly at `offset`; null if there is none.
  const RecordBatch* StartingAt(Offset offset) const;

 private:
  // Drops the voter sets at or above the end of the log.
  void CutVoterSets();

  OffsetAndEpoch origin_;
  std::vector<RecordBatch> batches_;
  std::vector<LoggedVoters> voter_sets_;
};

// How many batches the logs have in common, from the beginning on.
size_t CountAgreed(const ReplicaLog& a, const ReplicaLog& b);

}  // namespace quorum::sim
