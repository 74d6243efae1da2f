// Group T of the conformance list on whole shards: downloads, digests over replicas, the scrub, and
// refills.

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/digest.h"
#include "base/log/snapshot_codec.h"
#include "base/prng.h"
#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

class Download : public StartFixture {
 protected:
  Download() { config_.snapshots.piece_bytes_max = 200; }

  // Node 3 is down, and its log ends below the start of the others. The image has about twelve
  // pieces.
  void LeaveBehind() {
    Begin(Kind::kCompact);
    Fill(2);
    cluster_->Kill(3);
    Wait(10 * kSecond);
    Fill(60);
  }

  // Asks node 1 for a piece.
  SnapshotPiece Ask(const SnapshotEntry& entry) {
    LaneRequest request;
    request.envelope.lane = Lane(0);
    request.body = SnapshotBatch{AsAnybody{}, 1 << 20, {entry}};
    auto answer = std::make_shared<std::optional<LaneResponse>>();
    EXPECT_TRUE(cluster_->shard(1).Post(
        request, [answer](LaneResponse response) { *answer = std::move(response); }));
    return std::get<SnapshotAnswer>(Await(answer).body).entries.at(0);
  }
};

TEST_F(Download, C118_C126_FetchSnapshotServesTheHeadAndTheImageOrAnError) {
  LeaveBehind();
  const OffsetAndEpoch start = Replica(1).log().StartPoint();
  const std::string whole = EncodeSnapshotHead(*cluster_->shard(1).FindStart(kLog)) + ImageBytes(1);
  std::string bytes;
  while (bytes.size() < whole.size()) {
    const SnapshotPiece piece = Ask({kLog, start, bytes.size()});
    ASSERT_FALSE(piece.bytes.empty());
    EXPECT_EQ(piece.size, whole.size());
    bytes += piece.bytes;
  }
  EXPECT_TRUE(bytes == whole);
  for (const uint64_t position : {whole.size() + 1, uint64_t{1} << 32, UINT64_MAX}) {
    EXPECT_EQ(Ask({kLog, start, position}).error, SnapshotError::kPositionOutOfRange);
    EXPECT_EQ(Ask({kLog, Image(1), position}).error, SnapshotError::kPositionOutOfRange);
  }
  ImageId larger = Image(1);
  ++larger.size;
  EXPECT_EQ(Ask({kLog, larger, 0}).error, SnapshotError::kSnapshotNotFound);
  EXPECT_EQ(Ask({kLog, OffsetAndEpoch{}, 0}).error, SnapshotError::kSnapshotNotFound);
  EXPECT_EQ(Ask({Id(99), start, 0}).error, SnapshotError::kUnknownTopicOrPartition);
}

TEST_F(Download, C119_BUG102_ShortPiecesMakeTheSameImage) {
  LeaveBehind();
  TapPieces([count = size_t{0}](const SnapshotEntry&, SnapshotPiece* piece) mutable {
    piece->bytes = piece->bytes.substr(0, 1 + count++ % 40);
    return true;
  });
  Restart(3);
  ExpectInStep(3);
}

TEST_F(Download, BUG102_EmptyPiecesCauseAPause) {
  LeaveBehind();
  TapPieces([](const SnapshotEntry&, SnapshotPiece* piece) {
    piece->bytes.clear();
    return true;
  });
  Restart(3);
  Wait(10 * kSecond);
  EXPECT_LT(cluster_->TakeTraffic().snapshots, 100u);
  const ReadResult read = Read(3, End(3));
  EXPECT_TRUE(read.loading);
  EXPECT_EQ(read.error, raft::RaftError::kBrokerNotAvailable);
}

TEST_F(Download, C178_C228_ASlowDownloadKeepsItsRateAndItsLeader) {
  config_.snapshots.rate = 4;
  LeaveBehind();
  Restart(3);
  ASSERT_TRUE(Until([&] { return Replica(3).loading().has_value(); }));
  cluster_->Stop(2);
  Wait(8 * kMinute);
  EXPECT_LE(Seen(3).downloaded, 8 * 60 * 4 + 4u);
  ExpectInStep(3, 10 * kMinute);
  EXPECT_EQ(Replica(1).election().epoch, Epoch(1));
}

TEST_F(Download, C228_ADownloadThatOutlastsThePatienceEndsWhileWritesAreSlower) {
  config_.snapshots.rate = 20;
  config_.snapshots.patience = 30 * kSecond;
  LeaveBehind();
  const ImageId image = Image(1);
  Restart(3);
  ASSERT_TRUE(Until([&] { return Seen(3).downloaded > 0; }));
  for (int i = 0; i < 30 && Image(1) == image; ++i) Fill(1);
  ASSERT_TRUE(Until([&] { return End(3) == End(1); }, 4 * kMinute));
  EXPECT_EQ(Seen(3).installations, 1);
  ExpectInStep(3, 5 * kMinute);
}

TEST_F(Download, C179_ADownloadGoesOnAfterARestartAndUnderANewLeader) {
  config_.snapshots.rate = 200;
  LeaveBehind();
  int beginnings = 0;
  TapPieces([&](const SnapshotEntry& asked, SnapshotPiece*) {
    if (std::holds_alternative<ImageId>(asked.wanted) && asked.position == 0) ++beginnings;
    return true;
  });
  Restart(3);
  ASSERT_TRUE(Until([&] { return Seen(3).downloaded > 1'200; }));
  Restart(3);
  ASSERT_TRUE(Until([&] { return Seen(3).downloaded > 2'000; }));
  HandOver(2);
  ExpectInStep(3);
  EXPECT_EQ(beginnings, 1);
}

TEST_F(Download, C121_C179_ASupersededDownloadIsReplaced) {
  config_.snapshots.rate = 200;
  LeaveBehind();
  Restart(3);
  ASSERT_TRUE(Until([&] { return Seen(3).downloaded > 800; }));
  Fill(100);
  ExpectInStep(3);
  Wait(3 * kMinute);
  EXPECT_EQ(Images(3).bytes(), Images(2).bytes());
}

class CrashInDownload : public Download, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(EachPiece, CrashInDownload, testing::Range(0, 80, 4));

TEST_P(CrashInDownload, C179_TheImageArrivesWhole) {
  LeaveBehind();
  Restart(3);
  ASSERT_TRUE(Until([&] { return Replica(3).loading().has_value(); }));
  Wait(Ms(GetParam()));
  Restart(3);
  ExpectInStep(3);
}

TEST_F(Download, C180_BUG109_ARestartFindsTheOldLogOrTheNewStart) {
  LeaveBehind();
  Restart(3);
  const Offset old_end = End(3);
  ASSERT_TRUE(Until([&] { return Seen(3).installations == 1; }));
  Restart(3);
  EXPECT_EQ(End(3), old_end);
  ASSERT_TRUE(Until([&] { return Seen(3).installations == 2; }));
  Wait(Ms(1));
  Restart(3);
  EXPECT_EQ(Replica(3).log().EndPoint(), Replica(1).log().StartPoint());
  ExpectInStep(3);
}

TEST_F(Download, C181_ASnapshotReplacesALongerLogThatDiffers) {
  Begin(Kind::kCompact);
  for (const int32_t node : {2, 3}) cluster_->Stop(node);
  for (int i = 0; i < 200; ++i) Post<AppendResult>(1, AppendOf("lost", "value"));
  Wait(Ms(100));
  cluster_->Stop(1);
  for (const int32_t node : {2, 3}) Restart(node);
  Fill(60);
  Wait(10 * kSecond);
  Restart(1);
  ASSERT_GT(End(1), End(2));
  ASSERT_TRUE(Until([&] { return Seen(1).installations == 1; }));
  Wait(Ms(1));
  Restart(1);
  ExpectInStep(1);
}

TEST_F(Download, C179_WrongPiecesAreNeverInstalled) {
  LeaveBehind();
  Restart(3);
  const std::vector<void (*)(SnapshotPiece*)> lies = {
      [](SnapshotPiece* piece) { piece->bytes.back() ^= 1; },
      [](SnapshotPiece* piece) { piece->bytes.append(5'000, 'x'); },
      [](SnapshotPiece* piece) { piece->digest.value[0] ^= 1; },
      [](SnapshotPiece* piece) { piece->size = UINT64_MAX; },
      [](SnapshotPiece* piece) { piece->position -= 200; },
      [](SnapshotPiece* piece) { piece->partition = Id(99); },
  };
  for (const bool in_image : {false, true}) {
    for (size_t lie = 0; lie < lies.size(); ++lie) {
      TapPieces([&](const SnapshotEntry& asked, SnapshotPiece* piece) {
        const bool meant = std::holds_alternative<ImageId>(asked.wanted) == in_image;
        if (meant && !piece->bytes.empty()) lies[lie](piece);
        return true;
      });
      Wait(5 * kSecond);
      Untap();
      ASSERT_EQ(Seen(3).installations, 0) << "lie " << lie << ", in the image: " << in_image;
      Restart(3);
    }
  }
  ExpectInStep(3);
}

TEST_F(Download, ADownloadWaitsForRoomVisibly) {
  LeaveBehind();
  Images(3).SetRoom(100);
  Restart(3);
  ASSERT_TRUE(Until([&] { return Raises(3, Alarm::kNoRoom); }));
  Images(3).SetRoom(std::nullopt);
  ExpectInStep(3);
  EXPECT_TRUE(Seen(3).alarms.empty());
}

class Repair : public StartFixture {
 protected:
  // Commits a record of which these nodes get another value, with a sound checksum.
  void PutForged(const std::map<int32_t, std::string>& values) {
    damages_ = true;
    TapFetches([values](int32_t to, FetchAnswerEntry* entry) {
      for (RecordBatch& batch : entry->batches) {
        if (batch.control() || values.count(to) == 0) continue;
        BatchDraft draft = AppendOf("disputed", values.at(to)).draft;
        draft.base_timestamp_ms = batch.base_timestamp_ms();
        draft.max_timestamp_ms = batch.max_timestamp_ms();
        batch = RecordBatch::Seal(kLog, batch.base_offset(), batch.epoch(), draft);
      }
    });
    Put("disputed", "a");
    Wait(Ms(100));
    Untap();
  }

  // Flips a bit of the batch that is so many places before the last one.
  void RestartDamaged(int32_t node, size_t before_last = 0) {
    const auto family = storage::ColumnFamily::kLog;
    damages_ = true;
    cluster_->Kill(node);
    storage::MemoryImage database = cluster_->disk(node).SaveDatabase();
    ASSERT_TRUE(database.FlipBit(family, database.family(family).size() - 1 - before_last, 20));
    cluster_->disk(node).RestoreDatabase(std::move(database));
    Restart(node);
    ASSERT_TRUE(Replica(node).quarantine().has_value());
  }

  RefillVerdict Demand(int32_t node) { return Await(Post<RefillVerdict>(node, RefillCall{})); }
};

TEST_F(Repair, AFollowerWithAnotherLogIsRefilled) {
  Begin(Kind::kCompact);
  PutForged({{3, "b"}});
  Fill(8);
  ASSERT_TRUE(Until([&] { return Seen(3).refills == 1; }));
  ExpectInStep(3);
  EXPECT_EQ(Seen(1).quarantines + Seen(2).quarantines, 0);
}

TEST_F(Repair, AFollowerWithAnotherLogIsFoundInAPartitionThatFallsIdle) {
  Begin(Kind::kDelete);
  PutForged({{2, "b"}});
  Put("large", std::string(kSegmentBytes, 'v'));
  ASSERT_TRUE(Until([&] { return Seen(2).refills == 1; }));
  ExpectInStep(2);
}

TEST_F(Repair, ALeaderWithAnotherLogHandsOverAndIsRefilled) {
  Begin(Kind::kCompact);
  PutForged({{2, "b"}, {3, "b"}});
  table_["disputed"] = "b";
  Fill(8);
  ASSERT_TRUE(Until([&] { return Seen(1).refills == 1; }));
  ExpectInStep(1);
  EXPECT_EQ(Seen(2).quarantines + Seen(3).quarantines, 0);
}

TEST_F(Repair, WithoutAMajorityForOneLogNothingIsDeleted) {
  policy_.retention_bytes = kSegmentBytes;
  Begin(Kind::kDelete);
  Create(kObserver);
  PutForged({{2, "b"}, {3, "c"}});
  Fill(50);
  EXPECT_FALSE(Trim(Offset(30)).adopted);
  EXPECT_TRUE(Raises(1, Alarm::kDigestsDiffer));
  for (const int32_t node : {1, 2, 3}) {
    EXPECT_EQ(Image(node).end, Offset(0));
    EXPECT_EQ(Seen(node).quarantines, 0);
  }
}

class RepairOfNode : public Repair, public testing::WithParamInterface<int32_t> {};
INSTANTIATE_TEST_SUITE_P(LeaderAndFollower, RepairOfNode, testing::Values(1, 2));

TEST_P(RepairOfNode, C183_TheScrubFindsAFlippedBitAndTheReplicaIsRefilled) {
  config_.snapshots.scrub_period = 30 * kSecond;
  damages_ = true;
  Begin(Kind::kNone);
  Fill(30);
  Prng prng(1);
  ASSERT_TRUE(cluster_->disk(GetParam()).FlipBitOfLog(kLog, &prng));
  ASSERT_TRUE(Until([&] { return Seen(GetParam()).refills == 1; }));
  ExpectInStep(GetParam());
  HandOver(GetParam());
  Wait(2 * kMinute);
  EXPECT_EQ(Seen(GetParam()).quarantines, 1);
}

TEST_P(RepairOfNode, TheScrubFindsADamagedImageAndItIsLoadedAgain) {
  config_.snapshots.scrub_period = 30 * kSecond;
  Begin(Kind::kCompact);
  Fill(30);
  ASSERT_TRUE(Images(GetParam()).Damage(kLog, Image(1)));
  ASSERT_TRUE(Until([&] { return Seen(GetParam()).downloaded >= Image(1).size; }));
  ExpectInStep(GetParam());
  EXPECT_EQ(Replica(1).election().epoch, Epoch(1));
}

TEST_P(RepairOfNode, AFoldFindsThatItsBaseIsLost) {
  Begin(Kind::kCompact);
  Fill(30);
  ASSERT_TRUE(Images(GetParam()).Lose(kLog, Image(1)));
  Fill(30);
  ASSERT_TRUE(Until([&] { return Start(GetParam()) > Offset(45); }));
  ExpectInStep(GetParam());
}

TEST_P(RepairOfNode, C229_AReplicaWhoseLastBatchIsDamagedIsRefilled) {
  Begin(Kind::kCompact);
  Fill(30);
  RestartDamaged(GetParam());
  ASSERT_TRUE(Until([&] { return Seen(GetParam()).refills == 1; }));
  Wait(Ms(1));
  Restart(GetParam());
  EXPECT_EQ(Replica(GetParam()).election().promised_end, Replica(Leader()).log().EndPoint());
  ExpectInStep(GetParam());
}

TEST_P(RepairOfNode, OneOfTwoVotersIsRefilledOnlyOnDemand) {
  voters_ = 2;
  Begin(Kind::kCompact);
  Fill(30);
  EXPECT_EQ(Demand(GetParam()), RefillVerdict::kNotQuarantined);
  RestartDamaged(GetParam());
  Wait(kMinute);
  EXPECT_EQ(Seen(GetParam()).refills, 0);
  EXPECT_EQ(Demand(GetParam()), RefillVerdict::kBegun);
  ExpectInStep(GetParam());
}

TEST_F(Repair, C014_BUG110_AReplicaWithoutItsImageKeepsAndServesItsLog) {
  Begin(Kind::kCompact);
  Fill(30);
  Wait(10 * kSecond);
  const ImageId image = Image(1);
  for (const int32_t node : {2, 3}) cluster_->Stop(node);
  ASSERT_TRUE(Images(1).Lose(kLog, image));
  Restart(1);
  Wait(kMinute);
  EXPECT_EQ(ReadImage(1, image).error, SnapshotError::kSnapshotNotFound);
  EXPECT_FALSE(Read(1, image.end).batches.empty());
  ASSERT_TRUE(Until([&] { return Raises(1, Alarm::kImageMissing); }));
  Restart(3);
  ASSERT_TRUE(Until([&] { return Seen(1).alarms.empty(); }));
  ExpectInStep(1);
}

TEST_F(Repair, TheOnlyCopyOfAnImageStaysIfItIsDamaged) {
  voters_ = 1;
  Begin(Kind::kCompact);
  Fill(30);
  const uint64_t bytes = Images(1).bytes();
  ASSERT_GT(bytes, 0u);
  ASSERT_TRUE(Images(1).Damage(kLog, Image(1)));
  EXPECT_EQ(ReadImage(1, Image(1)).error, SnapshotError::kSnapshotNotFound);
  Wait(20 * kMinute);
  EXPECT_TRUE(Raises(1, Alarm::kImageMissing));
  EXPECT_EQ(Images(1).bytes(), bytes);
}

TEST_F(Repair, C229_ABuriedReplicaReturnsWithItsPromise) {
  Begin(Kind::kCompact);
  Fill(30);
  cluster_->Kill(2);
  RestartDamaged(3);
  const auto election = Await(Post<std::optional<ElectionState>>(3, BuryCall{}));
  EXPECT_EQ(election.value().promised_end, (OffsetAndEpoch{kOffsetLimit, Epoch(1)}));
  Restart(2);
  Restart(3);
  EXPECT_EQ(cluster_->recovered(3).replicas.at(0).election, election);
  Create(3, *election);
  ExpectInStep(3);
}

TEST_F(Repair, C230_TwoDamagedReplicasOfThreeDoNotBothGiveUpTheirLogs) {
  Begin(Kind::kCompact);
  Fill(30);
  RestartDamaged(2);
  RestartDamaged(3);
  ASSERT_TRUE(Until(
      [&] { return Seen(2).refills + Seen(3).refills > 0 || cluster_->LeaderOf(kLog) == 0; }));
  Wait(Ms(2));
  EXPECT_LE(Seen(2).refills + Seen(3).refills, 1);
}

TEST_F(Repair, TwoReplicasWithDamageBelowTheirEndsHealOneAfterTheOther) {
  Begin(Kind::kNone);
  Fill(30);
  Wait(kSecond);
  cluster_->Kill(3);
  RestartDamaged(2, 5);
  RestartDamaged(3, 9);
  Restart(1);
  ASSERT_TRUE(Until([&] { return Seen(2).refills + Seen(3).refills == 2; }));
  const int32_t earlier = End(2) > End(3) ? 2 : 3;
  EXPECT_GT(End(earlier), Offset(30)) << "the last damaged copy stays until a majority has the log";
  ExpectInStep(2);
  ExpectInStep(3);
}

TEST_F(Repair, ADamagedReplicaKeepsItsLogWhileASoundVoterIsOnlyDown) {
  Begin(Kind::kNone);
  Fill(30);
  cluster_->Kill(3);
  Wait(10 * kSecond);
  RestartDamaged(2, 5);
  Wait(kMinute);
  EXPECT_EQ(Seen(2).refills, 0);
  EXPECT_EQ(Demand(2), RefillVerdict::kBegun);
  EXPECT_EQ(Seen(2).refills, 1);
  ExpectInStep(2);
}

TEST_F(Repair, ARefillIsRefusedIfTheSoundReplicaLacksRecords) {
  Begin(Kind::kNone);
  cluster_->Kill(3);
  Fill(30);
  RestartDamaged(1, 5);
  RestartDamaged(2, 9);
  Restart(3);
  Wait(kMinute);
  EXPECT_EQ(Demand(1), RefillVerdict::kNoSource);
  EXPECT_EQ(Seen(1).refills + Seen(2).refills, 0);
}

TEST_F(Repair, ARefillWithoutALeaderIsRefusedIfTheEndOfTheLogIsDamaged) {
  Begin(Kind::kNone);
  Fill(30);
  RestartDamaged(2);
  RestartDamaged(3);
  Restart(1);
  EXPECT_EQ(Demand(2), RefillVerdict::kEndUnknown);
  EXPECT_EQ(Seen(2).refills + Seen(3).refills, 0);
}

TEST_F(Repair, AReplicaThatMayHaveForgottenAVoteIsNeverRefilled) {
  Begin(Kind::kNone);
  damages_ = true;
  const storage::MemoryImage old = cluster_->disk(3).SaveDatabase();
  HandOver(2);
  Fill(1);
  cluster_->Kill(3);
  storage::MemoryImage database = cluster_->disk(3).SaveDatabase();
  for (const auto family :
       {storage::ColumnFamily::kQuorumState, storage::ColumnFamily::kLeaderEpochs}) {
    database.DeleteRange(family, "", "\xff");
    for (const auto& [key, value] : old.family(family)) database.Put(family, key, value);
  }
  cluster_->disk(3).RestoreDatabase(std::move(database));
  Restart(3);
  Wait(kSecond);
  Restart(3);
  EXPECT_EQ(Demand(3), RefillVerdict::kElectionDamaged);
  Wait(30 * kSecond);
  EXPECT_EQ(Seen(3).refills, 0);
}

TEST_F(Repair, AScrubThatIsTooSlowKeepsItsRateAndSaysSo) {
  config_.snapshots.scrub_period = 10 * kSecond;
  config_.snapshots.scrub_rate = 100;
  Begin(Kind::kDelete);
  Fill(100);
  Wait(kMinute);
  EXPECT_GT(Seen(2).scrub_behind, 10 * kSecond);
  EXPECT_LT(Seen(2).scrubbed, 2 * Describe(2).log_bytes.value());
}

}  // namespace

}  // namespace quorum::shard
