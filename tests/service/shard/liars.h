// Liars: peers and clients that send one shard random messages, with any values that the codecs
// accept. Most values are right, so that the replicas elect leaders, replicate records and bind
// producers. Otherwise the wrong values would never meet an interesting state. `wrong_ppm` is the
// share of wrong values.
//
// Thread: the test's.

#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log_point.h"
#include "base/prng.h"
#include "service/shard/api/peer_messages.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {

class Liars {
 public:
  static constexpr size_t kPartitions = 3;

  // `shard` must outlive this.
  Liars(ShardHarness* shard, uint64_t seed, uint64_t wrong_ppm);

  // Does one random thing: sends a request, answers one, makes a client's call, moves the clock, or
  // lets the disk work.
  void Step();

  // From now on the messages also speak of points, snapshots and refills.
  void MoveStarts() { moves_starts_ = true; }

  // Whether some answer has named this epoch. Requests do not count.
  bool HasAnswered(PartitionId id, Epoch epoch) const { return answered_.count({id, epoch}) > 0; }

 private:
  bool Odds(uint64_t percent) { return prng_.Chance(percent * 10'000); }
  bool Wrong() { return prng_.Chance(wrong_ppm_); }
  int64_t Near(int64_t value);
  Offset OffsetNear(int64_t value);

  const raft::Replica* Find(PartitionId id) const { return shard_.shard().Find(id); }
  int64_t EpochOf(PartitionId id) const;
  int64_t EndOf(PartitionId id) const;
  int64_t LastEpochOf(PartitionId id) const;
  PartitionId AnyPartition();
  ReplicaKey AnyKey();
  raft::ResponseHeader AnyHeader(PartitionId id);
  BatchDraft AnyDraft();
  BatchDraft AnyControlBatch();
  std::vector<RecordBatch> AnyBatches(PartitionId id, int64_t from);

  void Request();
  LaneRequestBody AnyElection();
  FetchBatch AnyFetch(size_t from);
  FetchEntry AnyFetchEntry(PartitionId id);
  void Answer();
  void AnswerFetch(SentRequest* request, const FetchBatch& fetch);
  FetchAnswerEntry AnyAnswer(const FetchEntry& entry, const ReplicaKey& peer);
  HeaderAnswer AnyHeaders(const SentRequest& request);
  void Call();
  void Append(PartitionId id);
  void Replace(PartitionId id);

  // liars_of_starts.cc
  Offset AnyPoint(PartitionId id);
  ImageId AnyImage(Offset end);
  BatchDraft AnyLogPoint(PartitionId id, int64_t offset);
  std::string AnyHead(const OffsetAndEpoch& start);
  void AddReport(FetchEntry* entry);
  void AddOffers(const FetchEntry& asked, FetchAnswerEntry* entry);
  SnapshotBatch AnySnapshotRequest();
  SnapshotAnswer AnyPiece(const SnapshotEntry& asked);
  void CallAboutStart(PartitionId id);

  ShardHarness& shard_;
  Prng prng_;
  const uint64_t wrong_ppm_;
  bool moves_starts_ = false;
  // The sessions that nodes 2 to 4 have opened with the shard: the id, and the number of the last
  // request.
  std::array<uint64_t, 5> sessions_{};
  std::array<uint64_t, 5> requests_{};
  // The last answer of each session of this shard.
  std::map<uint64_t, uint64_t> answers_;
  std::set<std::pair<PartitionId, Epoch>> answered_;
};

}  // namespace quorum::shard
