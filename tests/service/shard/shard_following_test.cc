// A follower handles the answers of its leader: it takes batches, asks again for damaged ones, and
// truncates its log where the two logs differ.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

using raft::RoleKind;
using testing::IsEmpty;
using testing::SizeIs;

const PartitionId kA = Id(10);
const PartitionId kB = Id(11);
const PartitionId kLed = Id(12);

ShardConfig Uncached() {
  ShardConfig config;
  config.cache_bytes_max = 0;
  return config;
}

// Makes the replica follow node 2 in epoch 1, with one synced batch of records for each of `sizes`.
// The Fetch at the end of its log is then the only request in sent().
void FollowWith(ShardHarness& shard, const std::vector<uint32_t>& sizes) {
  shard.Follow({kA});
  std::vector<RecordBatch> batches;
  int64_t end = 0;
  for (const uint32_t size : sizes) {
    batches.push_back(BatchAt(kA, end, 1, size));
    end += size;
  }
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(kA, 2, 1, batches, 0)}));
  shard.Sync();
  ASSERT_THAT(shard.sent(), SizeIs(1));
  ASSERT_EQ(shard.sent()[0].As<FetchBatch>()->entries.at(0).fetch_offset, Offset(end));
}

// The leader answers that the two logs differ from `offset` on.
void Diverge(ShardHarness& shard, int64_t offset, uint64_t answer = 2) {
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  FetchAnswerEntry entry = Fetched(kA, 2, 1);
  entry.diverging = OffsetAndEpoch{Offset(offset), Epoch(1)};
  shard.Answer(&fetch, SessionAnswer(fetch, answer, {entry}));
}

TEST(ShardFollowingTest, UnreadableBatchesAreFetchedAgainAfterABackOff) {
  ShardHarness shard;
  shard.Follow({kA});
  BatchDraft draft;
  draft.record_count = 1;
  draft.control = true;
  draft.records = std::string("\x62\x02\x08\x01", 4);  // A control record of no kind.
  const RecordBatch odd = RecordBatch::Seal(kA, Offset(0), Epoch(1), draft);
  for (uint64_t answer = 1; answer <= 3; ++answer) {
    SentRequest fetch = shard.AwaitFetch(Key(2));
    shard.Answer(&fetch, SessionAnswer(fetch, answer, {Fetched(kA, 2, 1, {odd}, 0)}));
    EXPECT_THAT(shard.sent(), IsEmpty()) << "the Fetch must not be repeated at once";
    EXPECT_EQ(shard.Replica(kA).log().end(), Offset(0));
  }
  (void)shard.AwaitFetch(Key(2));
  EXPECT_FALSE(shard.Replica(kA).quarantine().has_value());
}

TEST(ShardFollowingTest, DamagedBatchesAreFetchedAgainAfterABackOff) {
  ShardHarness shard;
  shard.Follow({kA});
  for (uint64_t answer = 1; answer <= 3; ++answer) {
    SentRequest fetch = shard.AwaitFetch(Key(2));
    FetchAnswerEntry entry = Fetched(kA, 2, 1, {}, 0);
    entry.damaged = true;
    shard.Answer(&fetch, SessionAnswer(fetch, answer, {entry}));
    EXPECT_THAT(shard.sent(), IsEmpty()) << "the Fetch must not be repeated at once";
  }
  SentRequest fetch = shard.AwaitFetch(Key(2));
  FetchAnswerEntry entry = Fetched(kA, 2, 1, {BatchAt(kA, 0)}, 0);
  entry.damaged = true;
  shard.Answer(&fetch, SessionAnswer(fetch, 4, {entry}));
  shard.Sync();
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(1))
      << "the batches before the damaged one must be taken";
  EXPECT_THAT(shard.SentOf<FetchBatch>(Key(2)), SizeIs(1));
  EXPECT_EQ(shard.damaged_fetches(), 4);
  EXPECT_FALSE(shard.Replica(kA).quarantine().has_value());
}

TEST(ShardFollowingTest, ASlowFsyncDelaysTheNextPollOnlyByTheLinger) {
  ShardHarness shard;
  shard.Follow({kA, kB});
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(kA, 2, 1, {BatchAt(kA, 0)}, 0)}));
  EXPECT_THAT(shard.sent(), IsEmpty());
  shard.Advance(shard.config().fetch_linger, Ms(1));
  ASSERT_THAT(shard.sent(), SizeIs(1));
  EXPECT_THAT(shard.sent()[0].As<FetchBatch>()->entries, IsEmpty()) << "nothing is fsynced";
}

// A follower that catches up must not slow down the clients of partitions that are led here.
TEST(ShardFollowingTest, FetchedBytesHaveALimitOfTheirOwn) {
  ShardConfig config;
  config.unsynced_bytes_max = 1000;
  config.fetched_unsynced_bytes_max = 1500;
  ShardHarness shard(1, config);
  shard.Lead(kLed, VotersOf(1));
  shard.Sync();
  shard.Follow({kA, kB});
  EXPECT_EQ(shard.sent()[0].As<FetchBatch>()->max_bytes, 1500u);
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  const RecordBatch large = BatchAt(kA, 0, 1, 1, 2000);
  shard.Answer(&fetch,
               SessionAnswer(fetch, 1, {Fetched(kA, 2, 1, {large}, 0), Fetched(kB, 2, 1, {}, 0)}));
  EXPECT_EQ(shard.shard().unsynced_bytes(), large.size());
  ASSERT_THAT(shard.SentOf<FetchBatch>(Key(2)), SizeIs(1)) << "kB need not wait for a sync";
  EXPECT_EQ(shard.sent()[0].As<FetchBatch>()->max_bytes, 0u)
      << "the Fetch must ask for a single batch";
  const auto append = shard.Append(kLed, DraftOf(1, 600));
  EXPECT_FALSE(append->has_value()) << "the append must be accepted";
  shard.Forget();
  shard.Sync();
  EXPECT_EQ(shard.shard().unsynced_bytes(), 0u);
  EXPECT_EQ((*append)->outcome, AppendResult::Outcome::kCommitted);
  ASSERT_THAT(shard.SentOf<FetchBatch>(Key(2)), SizeIs(1));
  EXPECT_EQ(shard.sent()[0].As<FetchBatch>()->max_bytes, 1500u);
}

TEST(ShardFollowingTest, ATruncationBetweenBatchesWaitsUntilTheDiskHasShownTheBorder) {
  ShardHarness shard(1, Uncached());
  FollowWith(shard, {2, 3});
  Diverge(shard, 2);
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(5))
      << "the log must not be truncated before the disk has shown the border";
  shard.Read();
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(2));
  EXPECT_FALSE(shard.Replica(kA).quarantine().has_value());
  shard.Sync();
  ASSERT_THAT(shard.SentOf<FetchBatch>(Key(2)), SizeIs(1));
  EXPECT_EQ(shard.SentOf<FetchBatch>(Key(2))[0]->As<FetchBatch>()->entries.at(0).fetch_offset,
            Offset(2));
}

TEST(ShardFollowingTest, ATruncationBetweenCachedBatchesNeedsNoRead) {
  ShardHarness shard;
  FollowWith(shard, {2, 3});
  Diverge(shard, 2);
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(2));
  EXPECT_FALSE(shard.disk().HasPendingReads());
}

// The disk stores whole batches, so a batch that was cut in the middle would be complete again
// after a restart.
TEST(ShardFollowingTest, ATruncationInsideABatchQuarantinesTheReplica) {
  for (const bool cached : {true, false}) {
    ShardHarness shard(1, cached ? ShardConfig() : Uncached());
    FollowWith(shard, {2, 3});
    Diverge(shard, 4);
    shard.Read();
    EXPECT_TRUE(shard.Replica(kA).quarantine().has_value()) << cached;
    shard.Sync();
    for (const SentRequest* fetch : shard.SentOf<FetchBatch>()) {
      for (const FetchEntry& entry : fetch->As<FetchBatch>()->entries) {
        EXPECT_TRUE(entry.withdraw) << "a quarantined replica must not acknowledge anything";
      }
    }
    shard.Restart();
    EXPECT_EQ(shard.Replica(kA).log().end(), Offset(5)) << "the stored log must not change";
  }
}

TEST(ShardFollowingTest, ATruncationIsDroppedIfTheRoleChangesFirst) {
  for (const int64_t offset : {2, 4}) {
    ShardHarness shard(1, Uncached());
    FollowWith(shard, {2, 3});
    Diverge(shard, offset);
    (void)shard.Request(3, BeginBatch{{BeginEntry{kA, Epoch(2)}}});
    shard.Read();
    EXPECT_EQ(shard.Replica(kA).log().end(), Offset(5));
    EXPECT_FALSE(shard.Replica(kA).quarantine().has_value());
  }
}

TEST(ShardFollowingTest, AfterAReadOnABusyDiskTheFetchIsRepeated) {
  ShardHarness shard(1, Uncached());
  FollowWith(shard, {2, 3});
  shard.FailReads(absl::ResourceExhaustedError("busy"));
  Diverge(shard, 2);
  EXPECT_FALSE(shard.Replica(kA).quarantine().has_value());
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(5));
  shard.Advance(Ms(100));
  EXPECT_FALSE(shard.SentOf<FetchBatch>().empty());
}

// --- the stored high watermark

// The leader answers with a new watermark, and without records.
void NameWatermark(ShardHarness& shard, int64_t high_watermark, uint64_t answer) {
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  shard.Answer(&fetch, SessionAnswer(fetch, answer, {Fetched(kA, 2, 1, {}, high_watermark)}));
}

// Restarts the process. Then its leader asks for a truncation of committed records, which the
// replica must refuse.
void ExpectDefendedAfterRestart(ShardHarness& shard) {
  shard.Restart();
  EXPECT_EQ(shard.Replica(kA).committed(), Offset(3));
  shard.Sync();
  ASSERT_THAT(shard.SentOf<FetchBatch>(Key(2)), SizeIs(1));
  Diverge(shard, 1, 1);
  shard.Read();
  EXPECT_TRUE(shard.Replica(kA).quarantine().has_value());
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(3));
}

// A restart must not make a quarantined replica forget why it was quarantined.
TEST(ShardFollowingTest, ATruncationOfCommittedRecordsIsRefusedAlsoAfterARestart) {
  ShardHarness shard;
  FollowWith(shard, {1, 1, 1});
  NameWatermark(shard, 3, 2);
  Diverge(shard, 1, 3);
  EXPECT_TRUE(shard.Replica(kA).quarantine().has_value());
  shard.Sync();
  for (int start = 1; start <= 3; ++start) {
    SCOPED_TRACE(start);
    ExpectDefendedAfterRestart(shard);
  }
}

// The process ends 30 ms after it has learned of the commit. No record has followed in that time.
TEST(ShardFollowingTest, ARecentWatermarkSurvivesACrash) {
  ShardHarness shard;
  FollowWith(shard, {1, 1, 1});
  NameWatermark(shard, 3, 2);
  shard.Advance(Ms(30));
  shard.Sync();
  ExpectDefendedAfterRestart(shard);
}

// Everything happens within one millisecond, because the stored watermark must not depend on the
// clock.
TEST(ShardFollowingTest, EachWriteOfTheLogStoresTheKnownWatermark) {
  ShardHarness shard;
  shard.Lead(kLed, VotersOf(1));
  for (int i = 0; i < 5; ++i) {
    const Offset committed = shard.Replica(kLed).committed();
    (void)shard.Append(kLed);
    shard.Sync();
    shard.Restart();
    shard.Sync();
    EXPECT_GE(shard.recovered().replicas.at(0).high_watermark_bound, committed) << "append " << i;
    ASSERT_EQ(shard.Replica(kLed).role(), RoleKind::kLeader);
  }
}

TEST(ShardFollowingTest, TheWatermarkIsStoredEvenIfNoRecordFollows) {
  ShardHarness shard;
  shard.Lead(kLed, VotersOf(1));
  for (int i = 0; i < 3; ++i) {
    (void)shard.Append(kLed);
    shard.Sync();
  }
  const Offset committed = shard.Replica(kLed).committed();
  EXPECT_EQ(committed, shard.Replica(kLed).log().end());
  shard.Advance(Ms(1'500));
  EXPECT_EQ(shard.disk().PendingWriteSets(), 2u) << "the watermark, and later the producers";
  shard.Sync();
  shard.Advance(Ms(10'000));
  EXPECT_EQ(shard.disk().PendingWriteSets(), 0u) << "the watermark has not changed";
  shard.Restart();
  EXPECT_EQ(shard.recovered().replicas.at(0).high_watermark_bound, committed);
}

TEST(ShardFollowingTest, WatermarksOfManyIdleLogsAreStoredTogether) {
  ShardHarness shard;
  for (uint64_t topic = 1; topic <= 100; ++topic) shard.Lead(Id(topic), VotersOf(1));
  for (uint64_t topic = 1; topic <= 100; ++topic) (void)shard.Append(Id(topic));
  shard.Sync();
  shard.Advance(Ms(3'000));
  EXPECT_EQ(shard.disk().PendingWriteSets(), 2u) << "all watermarks, and later all producers";
}

// The batches of kA come first in the answer, and evict those of kB before kB is truncated.
TEST(ShardFollowingTest, ATruncationThatTheCacheHasConfirmedSurvivesAnEviction) {
  ShardConfig config;
  config.cache_bytes_max = 1'000;
  ShardHarness shard(1, config);
  shard.Follow({kA, kB});
  SentRequest first = shard.AwaitFetch(Key(2));
  const std::vector<RecordBatch> batches = {BatchAt(kB, 0, 1, 2), BatchAt(kB, 2, 1, 3)};
  shard.Answer(&first, SessionAnswer(first, 1, {Fetched(kB, 2, 1, batches, 0)}));
  shard.Sync();
  SentRequest second = shard.AwaitFetch(Key(2));
  FetchAnswerEntry cut = Fetched(kB, 2, 1);
  cut.diverging = OffsetAndEpoch{Offset(2), Epoch(1)};
  const FetchAnswerEntry large = Fetched(kA, 2, 1, {BatchAt(kA, 0, 1, 1, 2'000)}, 0);
  shard.Answer(&second, SessionAnswer(second, 2, {large, cut}));
  EXPECT_EQ(shard.Replica(kA).log().end(), Offset(1));
  EXPECT_EQ(shard.Replica(kB).log().end(), Offset(2));
  EXPECT_FALSE(shard.Replica(kB).quarantine().has_value());
}

// A session has at most two requests in flight.
TEST(ShardFollowingTest, AFullDiskIsReportedAsSoonAsARequestCanLeave) {
  ShardHarness shard;
  shard.Follow({kA});
  shard.Call(DiskRoomCall{DiskRoom::kLow});
  shard.Call(DiskRoomCall{DiskRoom::kNone});
  ASSERT_THAT(shard.sent(), SizeIs(2));
  SentRequest first = std::move(shard.sent()[0]);
  shard.Answer(&first, SessionAnswer(first, 1, {}));
  ASSERT_THAT(shard.sent(), SizeIs(3));
  EXPECT_EQ(shard.sent()[2].As<FetchBatch>()->session->disk_room, DiskRoom::kNone);
}

// A new leader that has committed nothing yet sends an observer no records, although an earlier
// leader may have committed some.
TEST(ShardFollowingTest, TheSilenceOfANewLeaderDoesNotConfirmALogOfAnOlderEpoch) {
  ShardHarness shard;
  shard.Follow({kA});
  SentRequest fetch = shard.AwaitFetch(Key(2));
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(kA, 2, 1, {BatchAt(kA, 0)}, 1)}));
  shard.Sync();
  shard.Advance(Ms(500));
  BeginBatch begin;
  begin.entries.push_back(BeginEntry{kA, Epoch(2)});
  (void)shard.Request(3, begin);
  shard.Sync();
  fetch = shard.AwaitFetch(Key(3));
  shard.Answer(&fetch, SessionAnswer(fetch, 1, {Fetched(kA, 3, 2)}));
  for (uint64_t answer = 2; answer <= 3; ++answer) {
    fetch = shard.AwaitFetch(Key(3));
    shard.Answer(&fetch, SessionAnswer(fetch, answer, {}));
  }
  ASSERT_EQ(shard.Replica(kA).election().leader, Key(3));
  EXPECT_GE(shard.ReadFrom(kA, 0, shard.now())->value().as_of.value(), Ms(500));
}

}  // namespace
}  // namespace quorum::shard
