// One shard with scripted peers: the budgets of downloads, and the content of a start.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "base/log/control_record.h"
#include "base/log/log_start.h"
#include "base/log/snapshot_codec.h"
#include "gtest/gtest.h"
#include "service/shard/api/client_calls.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {

namespace {

const OffsetAndEpoch kStart{Offset(1000), Epoch(1)};

// Node 2 leads twenty partitions, and offers a snapshot for each.
void OfferSnapshots(ShardHarness* shard) {
  std::vector<PartitionId> partitions;
  std::vector<FetchAnswerEntry> offers;
  for (uint64_t topic = 10; topic < 30; ++topic) {
    partitions.push_back(Id(topic));
    offers.push_back(Fetched(Id(topic), 2, 1));
    offers.back().snapshot = kStart;
  }
  shard->Follow(partitions);
  SentRequest fetch = shard->AwaitFetch(Key(2));
  shard->Answer(&fetch, SessionAnswer(fetch, 1, offers));
}

// Answers the open requests for snapshots, and returns how many there were.
size_t ServeSnapshots(ShardHarness* shard) {
  PointState state;
  state.summary = ProducerSummary{kStart.offset, Offset(0), 0, 0, 0};
  state.epoch = kStart.epoch;
  const std::string head = EncodeSnapshotHead({std::make_shared<const PointState>(state), {}});
  size_t served = 0;
  for (SentRequest& request : std::exchange(shard->sent(), {})) {
    const SnapshotBatch* batch = request.As<SnapshotBatch>();
    if (batch == nullptr) continue;
    ++served;
    const SnapshotPiece piece{
        batch->entries.at(0).partition, SnapshotError::kNone, DigestOf(head), head.size(), 0, head};
    shard->Answer(&request, SnapshotAnswer{{piece}});
  }
  shard->Sync();
  return served;
}

TEST(ShardSnapshotsTest, FewDownloadsRunForOnePeerAndAllGetTheirTurn) {
  ShardHarness shard;
  OfferSnapshots(&shard);
  for (int turn = 0; turn < 5; ++turn) {
    shard.Advance(Ms(100));
    EXPECT_EQ(ServeSnapshots(&shard), 4u);
  }
  EXPECT_EQ(shard.start_changes(), std::vector(20, StartChange::kInstalled));
}

TEST(ShardSnapshotsTest, RequestedPiecesFitIntoTheMemoryBudget) {
  ShardConfig config;
  config.snapshots.memory = 2 * config.snapshots.piece_bytes_max;
  config.windows.grant_min = config.snapshots.piece_bytes_max;
  ShardHarness shard(1, config);
  OfferSnapshots(&shard);
  shard.Advance(Ms(100));
  EXPECT_EQ(shard.SentOf<SnapshotBatch>().size(), 2u);
  for (SentRequest& request : std::exchange(shard.sent(), {})) {
    if (request.As<SnapshotBatch>() != nullptr) shard.Fail(&request);
  }
  shard.Advance(Ms(100));
  EXPECT_EQ(ServeSnapshots(&shard), 2u) << "a failed request returns its share";
}

TEST(ShardSnapshotsTest, SmallSnapshotsOfAllPartitionsShareOneRateWhileClientsAppend) {
  ShardConfig config;
  config.snapshots.rate = 10 * config.snapshots.request_cost_min;
  ShardHarness shard(1, config);
  const PartitionId live = Id(5'000);
  shard.Lead(live, VotersOf(1));
  (void)shard.Append(live);
  OfferSnapshots(&shard);
  size_t served = 0;
  for (int i = 0; i < 100; ++i) {
    (void)shard.Append(live);
    served += ServeSnapshots(&shard);
    shard.Advance(Ms(10));
  }
  EXPECT_GE(served, 9u);
  EXPECT_LE(served, 11u);
}

TEST(ShardSnapshotsTest, C124_C165_BUG104_AStartHoldsTheVotersAtItsPoint) {
  const PartitionId id = Id(10);
  ShardHarness shard;
  shard.Follow({id});
  LogPoint adoption;
  adoption.adopt = Adoption{Offset(2), ImageId{ImageKind::kEmpty, Offset(2)}};
  std::vector<RecordBatch> log;
  for (const ControlRecord& record :
       std::vector<ControlRecord>{VotersRecord{VotersOf(4)}, LogPoint{}, VotersRecord{VotersOf(5)},
                                  adoption, VotersRecord{VotersOf(6)}}) {
    const Offset offset(static_cast<int64_t>(log.size()));
    log.push_back(RecordBatch::Seal(id, offset, Epoch(1), EncodeControlBatch({record}, 0)));
  }
  SentRequest fetch = shard.AwaitFetch(Key(2));
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(id, 2, 1, log, 4)}));
  shard.Sync();
  shard.Restart();
  ASSERT_EQ(shard.Replica(id).log().start(), Offset(2));
  EXPECT_EQ(shard.shard().FindStart(id)->state->voters.value().second, VotersOf(4));
  EXPECT_EQ(shard.Replica(id).voters().At(Offset(4)), VotersOf(5));
  EXPECT_EQ(shard.Replica(id).voters().Latest(), VotersOf(6));
}

// The replica lacks the adopted image, so its own start stays.
TEST(ShardSnapshotsTest, SegmentsBelowAnAdoptedStartAreNotDescribedAsOne) {
  const PartitionId id = Id(10);
  ShardHarness shard;
  shard.Follow({id});
  const ImageId image{ImageKind::kUpload, Offset(6), 1, DigestOf("x")};
  std::vector<RecordBatch> log;
  for (int64_t offset = 0; offset < 10; offset += 2) {
    LogPoint point;
    if (offset == 8) point.adopt = Adoption{Offset(6), image};
    log.push_back(RecordBatch::Seal(id, Offset(offset), Epoch(1), DraftOf()));
    log.push_back(
        RecordBatch::Seal(id, Offset(offset + 1), Epoch(1), EncodeControlBatch({point}, 0)));
  }
  SentRequest fetch = shard.AwaitFetch(Key(2));
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(id, 2, 1, log, 10)}));
  shard.Sync();
  ASSERT_EQ(shard.Replica(id).log().start(), Offset(0));
  EXPECT_EQ(shard.Describe(id)->value().oldest_segment_bytes, log[6].size() + log[7].size());
}

}  // namespace

}  // namespace quorum::shard
