// Group T of the conformance list on whole shards: folds, uploads and restored partitions.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/digest.h"
#include "base/generation.h"
#include "base/log/producer.h"
#include "base/log/record_image.h"
#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

using Compaction = StartFixture;

TEST_F(Compaction, C174_BUG114_NobodyMissesATombstone) {
  Begin(Kind::kCompact);
  Create(kObserver);
  const auto fill_to = [&](int64_t offset) {
    while (End(1) < Offset(offset)) Fill(1);
  };
  fill_to(200);
  Put("doomed", "value");
  fill_to(300);
  Reader paused;
  CatchUp(kObserver, &paused);
  ASSERT_EQ(paused.table.count("doomed"), 1u);
  cluster_->Kill(3);
  cluster_->Kill(kObserver);
  fill_to(400);
  Put("doomed", std::nullopt);
  fill_to(540);
  ASSERT_GE(Start(1), Offset(500));
  for (const int32_t node : {3, kObserver}) {
    Restart(node);
    ExpectInStep(node);
    Reader reader = paused;
    CatchUp(node, &reader);
    EXPECT_EQ(reader.resets, paused.resets + 1);
    EXPECT_TRUE(reader.table == table_);
  }
}

TEST_F(Compaction, C125_OldImagesAreDeleted) {
  Begin(Kind::kCompact);
  Fill(100);
  Restart(3);
  Wait(2 * kMinute);
  for (const int32_t node : {1, 2, 3}) {
    EXPECT_TRUE(Images(node).Held(kLog) == std::vector<ImageId>{Image(1)}) << node;
    EXPECT_EQ(Seen(node).downloaded, 0u) << "each replica folds by itself";
  }
  Await(Post<std::optional<ElectionState>>(3, BuryCall{}));
  ASSERT_TRUE(Until([&] { return Images(3).Held(kLog).empty(); }));
}

TEST_F(Compaction, AnOnlyVoterCompactsAndRestarts) {
  voters_ = 1;
  Begin(Kind::kCompact);
  for (int i = 0; i < 5; ++i) {
    Fill(20);
    Restart(1);
  }
  ExpectInStep(1);
  EXPECT_GT(Start(1), Offset(80));
}

TEST_F(Compaction, C170_C173_BUG094_NoStartMovesBeforeAMajorityHoldsTheImage) {
  Begin(Kind::kCompact);
  for (const int32_t node : {2, 3}) Images(node).SetRoom(0);
  Fill(50);
  Wait(10 * kSecond);
  EXPECT_TRUE(Raises(2, Alarm::kFoldFailed));
  int offers = 0;
  for (const RecordBatch& batch : Read(1, Offset(0)).batches) {
    const auto point = HeaderOf(batch)->point;
    if (point != nullptr && point->offer.has_value()) ++offers;
  }
  EXPECT_EQ(offers, 1);
  Images(2).SetRoom(std::nullopt);
  ASSERT_TRUE(Until([&] { return Start(1) > Offset(50); }));
  EXPECT_EQ(Start(3), Offset(0)) << "a replica without the image keeps its log";
  Images(3).SetRoom(std::nullopt);
  ExpectInStep(3);
  EXPECT_TRUE(Seen(3).alarms.empty());
}

TEST_F(Compaction, C173_AFollowerWithAnotherImageLoadsTheAdoptedOne) {
  Begin(Kind::kCompact);
  Images(3).SkewFolds(1);
  Fill(50);
  ExpectInStep(3);
  EXPECT_GT(Seen(3).downloaded, 0u);
  EXPECT_EQ(Replica(1).election().epoch, Epoch(1));
}

TEST_F(Compaction, C173_ALeaderWithAnotherImageHandsOver) {
  Begin(Kind::kCompact);
  Images(1).SkewFolds(1);
  Fill(50);
  ExpectInStep(1);
  EXPECT_NE(Leader(), 1);
  EXPECT_GT(Start(1), Offset(0));
  EXPECT_LE(Replica(1).election().epoch, Epoch(3));
}

TEST_F(Compaction, C173_ALeaderThatCannotFoldHandsOverInTheEnd) {
  config_.snapshots.patience = 30 * kSecond;
  Begin(Kind::kCompact);
  Images(1).SetRoom(0);
  Fill(10);
  Wait(20 * kSecond);
  EXPECT_EQ(Leader(), 1);
  ASSERT_TRUE(Until([&] { return Start(2) > Offset(0); }));
}

TEST_F(Compaction, C173_ThreeDifferentImagesTrimNothing) {
  Begin(Kind::kCompact);
  Images(2).SkewFolds(1);
  Images(3).SkewFolds(2);
  Fill(50);
  Wait(kMinute);
  EXPECT_TRUE(Raises(1, Alarm::kDigestsDiffer));
  for (const int32_t node : {1, 2, 3}) {
    EXPECT_EQ(Start(node), Offset(0));
    const std::string digest = Images(node).Held(kLog).at(0).digest.ToHex().substr(0, 8);
    EXPECT_NE(Describe(1).alarm.find(digest), std::string::npos);
  }
}

// The parameter is the time of the crash, in milliseconds after the record that makes a fold due.
class CrashInFold : public StartFixture, public testing::WithParamInterface<int> {
 protected:
  CrashInFold() {
    Begin(Kind::kCompact);
    Fill(8);
    last_ = Put("large", std::string(3 * kSegmentBytes, 'v'));
    Wait(Ms(GetParam()));
  }

  Offset last_;
};
INSTANTIATE_TEST_SUITE_P(EachStep, CrashInFold, testing::Range(0, 36, 2));

TEST_P(CrashInFold, C232_TheNextLeaderGoesOn) {
  cluster_->Kill(1);
  ASSERT_TRUE(Until([&] { return Start(2) > last_; }));
  Restart(1);
  for (const int32_t node : {1, 2, 3}) ExpectInStep(node);
}

TEST_P(CrashInFold, C231_BUG099_APowerCutOfAllNodesLosesNoImage) {
  for (const int32_t node : {1, 2, 3}) Restart(node);
  ASSERT_TRUE(Until([&] { return Start(2) > last_; }));
  for (const int32_t node : {1, 2, 3}) ExpectInStep(node);
}

TEST_F(Compaction, BUG106_ALateFoldDoesNotReplaceANewerImage) {
  Begin(Kind::kCompact);
  cluster_->HoldReads(3, true);
  Fill(10);
  Starve(3);
  Fill(100);
  Untap();
  ASSERT_TRUE(Until([&] { return Replica(3).loading().has_value(); }));
  cluster_->HoldReads(3, false);
  ExpectInStep(3);
  Restart(3);
  ExpectInStep(3);
}

TEST_F(Compaction, C228_ASlowReaderFinishesItsImageAndFindsTheLogAboveIt) {
  config_.snapshots.patience = kMinute;
  Begin(Kind::kCompact);
  Fill(60);
  const ImageId image = Image(2);
  std::string bytes;
  while (bytes.size() < image.size) {
    const ReadImageResult piece = ReadImage(2, image, bytes.size(), 100);
    ASSERT_EQ(piece.error, SnapshotError::kNone);
    bytes += piece.bytes;
    if (Image(2) == image) Fill(3);
    Wait(5 * kSecond);
  }
  ASSERT_NE(Image(2), image);
  ReadCall call = ReadOf(image.end);
  call.continues = true;
  EXPECT_FALSE(Await(Post<ReadResult>(2, call)).batches.empty());
  Wait(3 * kMinute);
  EXPECT_GT(Start(2), image.end);
  EXPECT_EQ(ReadImage(2, image).error, SnapshotError::kSnapshotNotFound);
}

class Upload : public StartFixture {
 protected:
  void BeginWithRecords() {
    Begin(Kind::kSnapshot);
    stamp_ = Bind();
    Fill(30);
  }

  UploadCall Whole(const std::string& bytes, int64_t end = 25) const {
    UploadCall call;
    const ImageKind kind = stamp_.has_value() ? ImageKind::kUpload : ImageKind::kRestored;
    call.image = ImageId{kind, Offset(end), bytes.size(), DigestOf(bytes)};
    call.producer = stamp_;
    call.bytes = bytes;
    call.deadline = cluster_->now() + 30 * kSecond;
    return call;
  }

  StartResult Send(const UploadCall& call) { return Await(Post<StartResult>(Leader(), call)); }

  // Returns when the offer is committed. The followers cannot load the image until Untap.
  Pending<StartResult> Offer(const UploadCall& call) {
    TapPieces([](const SnapshotEntry&, SnapshotPiece*) { return false; });
    const Offset end = End(1);
    auto result = Post<StartResult>(1, call);
    EXPECT_TRUE(Until([&] { return Replica(2).exposed() > end; }));
    return result;
  }

  void ExpectEverywhere(const std::string& bytes) {
    for (const int32_t node : {1, 2, 3}) {
      ExpectInStep(node);
      EXPECT_EQ(ImageBytes(node), bytes);
    }
  }

  std::optional<ProducerStamp> stamp_;
};

TEST_F(Upload, C177_AnUploadInPiecesReplacesTheLogBelowIt) {
  BeginWithRecords();
  UploadCall call = Whole("first second");
  call.bytes = "first ";
  EXPECT_EQ(Send(call).position, 6u);
  EXPECT_EQ(Send(call).position, 6u) << "a repeated piece is ignored";
  call.position = 6;
  call.bytes = "second";
  EXPECT_TRUE(Send(call).adopted);
  ExpectEverywhere("first second");
  Wait(10 * kSecond);
  EXPECT_GT(Start(3), Offset(15));
  EXPECT_EQ(Read(3, Offset(24)).next, Offset(25));
  EXPECT_TRUE(Send(Whole("first second")).adopted);
  EXPECT_EQ(Send(Whole("other")).refusal, StartRefusal::kNotNewer);
  EXPECT_EQ(Send(Whole("older", 20)).refusal, StartRefusal::kNotNewer);
  EXPECT_TRUE(Send(Whole("", 26)).adopted);
  ExpectEverywhere("");
}

TEST_F(Upload, C123_BUG098_AnUploadThatCannotBeRightIsRefused) {
  BeginWithRecords();
  AppendCall three;
  three.draft = DraftOf(3);
  const int64_t inside = Append(three).base_offset.value() + 1;
  EXPECT_EQ(Send(Whole("state", inside)).refusal, StartRefusal::kInsideBatch);
  EXPECT_EQ(Send(Whole("state", 1000)).refusal, StartRefusal::kAboveWatermark);
  UploadCall call = Whole("state");
  call.bytes = "stale";
  EXPECT_EQ(Send(call).refusal, StartRefusal::kWrongDigest);
  call.bytes = "state and more";
  EXPECT_EQ(Send(call).refusal, StartRefusal::kWrongDigest);
  ++stamp_->id;
  EXPECT_EQ(Send(Whole("state")).refusal, StartRefusal::kUnknownProducer);
  stamp_.reset();
  EXPECT_EQ(Send(Whole("state")).refusal, StartRefusal::kWrongPolicy);
  EXPECT_EQ(Image(1), ImageId{});
}

TEST_F(Upload, C177_AFencedProducerIsRefusedBeforeAndAfterTheTransfer) {
  BeginWithRecords();
  const auto offered = Offer(Whole("state"));
  Bind();
  Untap();
  EXPECT_EQ(Await(offered).error, raft::RaftError::kThrottled) << "the fence was not committed yet";
  EXPECT_EQ(Send(Whole("state")).refusal, StartRefusal::kProducerFenced);
  UploadCall header = Whole("other");
  header.bytes.clear();
  EXPECT_EQ(Send(header).refusal, StartRefusal::kProducerFenced);
  Wait(30 * kSecond);
  EXPECT_EQ(Image(1), ImageId{});
}

TEST_F(Upload, C124_AnAbandonedUploadLeavesNothing) {
  BeginWithRecords();
  UploadCall call = Whole(std::string(5'000, 's'));
  call.bytes.resize(3'000);
  Send(call);
  EXPECT_GT(Images(1).bytes(), 0u);
  Wait(11 * kMinute);
  EXPECT_EQ(Images(1).bytes(), 0u);
}

TEST_F(Upload, ManyAbandonedUploadsTakeBoundedRoom) {
  BeginWithRecords();
  for (size_t i = 0; i < 50; ++i) {
    UploadCall call = Whole(std::string(1'001 + i, 's'));
    call.bytes.resize(1'000);
    EXPECT_EQ(Send(call).position, 1'000u);
  }
  Wait(kSecond);
  EXPECT_LT(Images(1).bytes(), 10'000u);
}

TEST_F(Upload, C232_ANewUploadReplacesAnOpenOffer) {
  BeginWithRecords();
  const auto first = Offer(Whole("first"));
  const auto second = Offer(Whole("second"));
  Untap();
  EXPECT_EQ(Await(first).refusal, StartRefusal::kSuperseded);
  EXPECT_TRUE(Await(second).adopted);
  ExpectEverywhere("second");
}

TEST_F(Upload, AStateFromAnotherGenerationIsRefused) {
  BeginWithRecords();
  for (const int64_t end : {25, 1'000}) {
    UploadCall call = Whole("state", end);
    call.last_epoch = Epoch(kEpochsPerGeneration + 1);
    EXPECT_EQ(Send(call).refusal, StartRefusal::kRecordsLost);
  }
  UploadCall call = Whole("state");
  call.last_epoch = Replica(1).election().epoch;
  EXPECT_TRUE(Send(call).adopted);
}

TEST_F(Upload, AReaderWithAPositionKeepsTheLogForAShortTime) {
  BeginWithRecords();
  const Offset last = Put("last", "record");
  ReadCall resumed = ReadOf(last);
  resumed.position = {last, Replica(1).election().epoch};
  ASSERT_TRUE(Send(Whole("state", last.value() + 1)).adopted);
  Wait(5 * kSecond);
  for (const int32_t node : {1, 2, 3}) {
    EXPECT_FALSE(Await(Post<ReadResult>(node, resumed)).batches.empty());
    EXPECT_TRUE(Read(node, Offset(0)).below_log_start);
  }
  Wait(10 * kSecond);
  for (const int32_t node : {1, 2, 3}) {
    EXPECT_TRUE(Await(Post<ReadResult>(node, resumed)).below_log_start);
  }
}

class RivalUploads : public Upload {
 protected:
  void SetUp() override {
    BeginWithRecords();
    BindProducerCall call;
    call.name = "rival";
    const auto bound = Await(Post<BindProducerResult>(1, call));
    rival_ = ProducerStamp{bound.producer_id, bound.producer_epoch, 0};
  }

  StartResult SendByte(uint64_t position) {
    UploadCall call = Whole("first");
    call.position = position;
    call.bytes = call.bytes.substr(position, 1);
    return Send(call);
  }

  StartResult SendRival() {
    UploadCall call = Whole("second", 26);
    call.producer = rival_;
    return Send(call);
  }

  ProducerStamp rival_;
};

TEST_F(RivalUploads, AnUploadThatMakesProgressWins) {
  for (uint64_t position = 0; position < 4; ++position) {
    EXPECT_EQ(SendByte(position).position, position + 1);
    Wait(8 * kSecond);
    EXPECT_EQ(SendRival().refusal, StartRefusal::kSuperseded);
  }
  EXPECT_TRUE(SendByte(4).adopted);
  EXPECT_TRUE(SendRival().adopted);
}

TEST_F(RivalUploads, AnUploadThatWaitsForTheFollowersWins) {
  const auto first = Offer(Whole("first"));
  Wait(20 * kSecond);
  EXPECT_EQ(SendRival().refusal, StartRefusal::kSuperseded);
  EXPECT_EQ(Await(first).error, raft::RaftError::kRequestTimedOut);
  EXPECT_EQ(SendRival().refusal, StartRefusal::kSuperseded);
  Untap();
  EXPECT_TRUE(Send(Whole("first")).adopted);
}

TEST_F(RivalUploads, AnUploadWithoutProgressYields) {
  for (int i = 0; i < 3; ++i) {
    SendByte(0);
    Wait(4 * kSecond);
  }
  EXPECT_TRUE(SendRival().adopted);
}

TEST_F(RivalUploads, AFencedUploadYieldsAtOnce) {
  SendByte(0);
  Bind();
  EXPECT_TRUE(SendRival().adopted);
}

TEST_F(Upload, C232_AnOfferEndsWithItsLeader) {
  BeginWithRecords();
  Offer(Whole("first"));
  cluster_->Kill(1);
  Untap();
  Wait(30 * kSecond);
  (void)cluster_->TakeTraffic();
  Wait(30 * kSecond);
  EXPECT_EQ(cluster_->TakeTraffic().snapshots, 0u) << "nobody needs that image";
  EXPECT_EQ(Image(2), ImageId{});
  EXPECT_TRUE(Send(Whole("second")).adopted);
  Restart(1);
  ExpectEverywhere("second");
}

TEST_F(Upload, C232_TheNextLeaderCommitsAnAdoption) {
  BeginWithRecords();
  const Offset adoption_end = End(1) + 2;
  Post<StartResult>(1, Whole("state"));
  ASSERT_TRUE(Until([&] { return Replica(2).log().durable_end() >= adoption_end; }));
  ASSERT_LT(Replica(2).committed(), adoption_end);
  cluster_->Kill(1);
  cluster_->Kill(3);
  Restart(2);
  Wait(3 * kMinute);
  Restart(3);
  ExpectInStep(3);
  EXPECT_EQ(ImageBytes(3), "state");
}

class CrashInUpload : public Upload, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(EachStep, CrashInUpload, testing::Range(0, 36, 2));

TEST_P(CrashInUpload, C232_TheSameUploadSucceedsAfterwards) {
  BeginWithRecords();
  Post<StartResult>(1, Whole("state"));
  Wait(Ms(GetParam()));
  Restart(1);
  EXPECT_TRUE(Send(Whole("state")).adopted);
  ExpectEverywhere("state");
}

TEST_P(CrashInUpload, C189_ARestoredPartitionTakesAppendsOnlyAfterItsImage) {
  origin_ = OffsetAndEpoch{Offset(500), Epoch(7)};
  Begin(Kind::kCompact);
  EXPECT_EQ(Append(AppendOf("a", "b")).refusal, AppendRefusal::kRestoring);
  EXPECT_TRUE(Read(2, Offset(0)).loading);
  const RecordBatch old =
      RecordBatch::Seal(kLog, Offset(100), Epoch(7), AppendOf("old", "value").draft);
  table_["old"] = "value";
  std::vector<RecordView> records;
  ASSERT_TRUE(ViewRecords(old.bytes(), &records).ok());
  RecordImageBuilder builder;
  ASSERT_TRUE(builder.Add(records.at(0)).ok());
  const std::string backup = builder.Finish();
  EXPECT_FALSE(Send(Whole(backup, 501)).adopted);
  Post<StartResult>(1, Whole(backup, 500));
  Wait(Ms(GetParam()));
  for (const int32_t node : {1, 2, 3}) Restart(node);
  ASSERT_TRUE(Send(Whole(backup, 500)).adopted);
  AppendCall stale = AppendOf("a", "b");
  stale.leader_epoch = Epoch(7);
  EXPECT_EQ(Append(stale).outcome, AppendResult::Outcome::kRefused);
  Create(kObserver);
  ExpectInStep(kObserver);
  Fill(20);
  ExpectInStep(3);
  EXPECT_EQ(Image(3).kind, ImageKind::kFold);
}

}  // namespace

}  // namespace quorum::shard
