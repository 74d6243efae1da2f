// Recovery and reads of logs that begin above zero, and the format level.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/format_level.h"
#include "base/log/control_record.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "storage/layout/dump.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/read_batches.h"
#include "storage/layout/recover.h"
#include "storage/layout/value_codec.h"
#include "storage/layout/write_encoder.h"
#include "tests/sim/disk/memory_image.h"
#include "tests/storage/start_fixtures.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {

namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

// The log has ten batches of one record: [0, 6) of epoch 1 and [6, 10) of epoch 2.
class StartRecoveryTest : public ::testing::Test {
 protected:
  StartRecoveryTest() {
    EncodeFormat(MakePlan(/*join=*/true), &image_);
    Apply(BirthSet(kPartition));
    Apply(ElectionSet(kPartition, 3, 1));
    for (int i = 0; i < 10; ++i) Apply(AppendSet(kPartition, i, i < 6 ? 1 : 2, i % 6 == 0));
    Apply(PutVoters{kPartition, Offset(0), ThreeVoters()});
    Apply(PutBounds{kPartition, Offset(10), Offset(2)});
  }

  void Apply(const WriteSet& set) { EncodeWriteSet(set, &image_); }
  void Apply(Write write) { Apply(WriteSet{{std::move(write)}}); }
  void StoreProducersAt(const LogStart& point) {
    Apply(PutProducers{kPartition, point.state->summary, {}, {}});
  }

  // Returns "sound", "absent", the damage of the replica, or the error of the store.
  std::string Recover() {
    const FatalOr<FoundStore> found = RecoverImage(image_, RecoveryBudget());
    found_ = found.value_or(FoundStore());
    if (!found.has_value()) return found.error().reason + " " + found.error().message;
    return found_.store.replicas.empty() ? "absent" : replica().damage.value_or("sound");
  }
  const RecoveredReplica& replica() const { return found_.store.replicas.at(0); }
  ReadResult Read(int64_t from, int64_t end) const {
    return ReadBatches(image_, {kPartition, Offset(from), Offset(end), 1 << 20});
  }

  MemoryImage image_;
  FoundStore found_;
};

TEST_F(StartRecoveryTest, ATrimInsideAnEpochKeepsWhatThePrefixDecided) {
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(*replica().start.state, *StartAt(4, 1).state);
  EXPECT_EQ(replica().start.image, StartAt(4, 1).image);
  EXPECT_EQ(replica().log_start, Offset(4));
  EXPECT_EQ(replica().log_end, Offset(10));
  EXPECT_THAT(replica().leader_epochs, ElementsAre(Pair(Epoch(2), Offset(6))));
  EXPECT_EQ(replica().voters.LatestOffset(), Offset(0));
  EXPECT_EQ(image_.family(ColumnFamily::kLog).size(), 6u);
}

TEST_F(StartRecoveryTest, AnImageIsAdoptedWhileTheLogStaysWhole) {
  const ImageId image{ImageKind::kEmpty, Offset(3)};
  Apply(TrimLog{kPartition, {nullptr, image}, Offset(0)});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(replica().start.image, image);
  EXPECT_EQ(Read(0, 10).value().size(), 10u);
}

TEST_F(StartRecoveryTest, C165_VoterSetsAtAndAboveTheStartStay) {
  for (const int offset : {4, 8}) Apply(PutVoters{kPartition, Offset(offset), ThreeVoters()});
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  for (const auto& [end, in_force] : {std::pair(9, 8), std::pair(8, 4), std::pair(4, 0)}) {
    Apply(TruncateLog{kPartition, Offset(end)});
    ASSERT_EQ(Recover(), "sound");
    EXPECT_EQ(replica().voters.LatestOffset(), Offset(in_force));
  }
}

TEST_F(StartRecoveryTest, C168_APointIsThereAfterTheProducersHavePassedIt) {
  for (const int point : {2, 3, 4, 5}) Apply(PutPoint{kPartition, StartAt(point, 1).state});
  Apply(TrimSet(kPartition, StartAt(3, 1)));
  Apply(DeletePoint{kPartition, Offset(5)});
  StoreProducersAt(StartAt(8, 2));
  ASSERT_EQ(Recover(), "sound");
  ASSERT_EQ(replica().points.size(), 1u);
  EXPECT_EQ(*replica().points[0], *WithoutProducers(*StartAt(4, 1).state));
  EXPECT_EQ(*ReadStoredPoint(image_, kPartition, Offset(4)).value(), *StartAt(4, 1).state);
  EXPECT_EQ(image_.family(ColumnFamily::kSnapshots).size(), 1u);
}

TEST_F(StartRecoveryTest, APointAboveTheProducersIsLeftOutAndAboveTheLogIsDamage) {
  Apply(PutPoint{kPartition, StartAt(4, 1).state});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_TRUE(replica().points.empty());
  Apply(PutPoint{kPartition, StartAt(11, 2).state});
  EXPECT_THAT(Recover(), HasSubstr("had a point at 11"));
}

TEST_F(StartRecoveryTest, HeadersAreMergedOnlyBelowTheFirstPoint) {
  Apply(AppendBatch{kPartition, RecordBatch::Seal(kPartition, Offset(10), Epoch(2),
                                                  EncodeControlBatch({LogPoint()}, 1000))});
  for (const int offset : {11, 12}) Apply(AppendSet(kPartition, offset, 2, false));
  Apply(PutBounds{kPartition, Offset(13), Offset(13)});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(replica().batches_above.size(), 4u);
  StoreProducersAt(StartAt(11, 2));
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(replica().batches_above.size(), 2u);
}

TEST_F(StartRecoveryTest, C181_AnInstallationOverALongerLogIsSound) {
  Apply(ReplaceLog{kPartition, StartAt(5, 3)});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(replica().log_end, Offset(5));
  EXPECT_EQ(replica().high_watermark_bound, Offset(5));
  EXPECT_EQ(replica().last_timestamp_ms, 950);
  EXPECT_EQ(replica().producers.producers, StartAt(5, 3).state->producers);
  EXPECT_EQ(replica().election, ElectionOf(3, 1));
  Apply(AppendSet(kPartition, 5, 3, false));
  EXPECT_EQ(Recover(), "sound");
}

TEST_F(StartRecoveryTest, AnInstallationKeepsTheInitialVotersAndARefillDoesNot) {
  PointState origin;
  origin.summary.offset = origin.summary.data_end = Offset(500);
  origin.summary.digest = 0;
  origin.epoch = Epoch(3);
  Apply(ReplaceLog{
      kPartition,
      {std::make_shared<const PointState>(origin), {ImageKind::kRestored, Offset(500)}}});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(replica().voters.Latest(), ThreeVoters());
  EXPECT_EQ(replica().voters.LatestOffset(), std::nullopt);
  Apply(ReplaceLog{kPartition, LogStart()});
  ASSERT_EQ(Recover(), "sound");
  EXPECT_TRUE(replica().voters.Latest().empty());
  EXPECT_EQ(replica().log_end, Offset(0));
}

TEST_F(StartRecoveryTest, EachContradictionOfTheStartIsDamage) {
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  const MemoryImage sound = image_;
  const auto expect = [&](const char* damage) {
    EXPECT_THAT(Recover(), HasSubstr(damage));
    image_ = sound;
  };
  image_.Delete(ColumnFamily::kLog, OffsetKey(kPartition, Offset(4)));
  expect("starts at 4");
  image_.Delete(ColumnFamily::kDefault, ReplicaKeyOf(kPartition, ReplicaField::kLogStart));
  expect("log start is missing");
  StoreProducersAt(StartAt(3, 1));
  expect("not in the log");
  Apply(PutVoters{kPartition, Offset(0), ThreeVoters()});
  expect("voter set lies below");
  Apply(PutLeaderEpoch{kPartition, Epoch(1), Offset(4)});
  expect("epoch 1 lies below");
}

TEST_F(StartRecoveryTest, AfterAnyDamagedValueTheReplicaIsConsistentAndCanBeRefilled) {
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  Apply(PutPoint{kPartition, StartAt(8, 2).state});
  Apply(PutVoters{kPartition, Offset(7), ThreeVoters()});
  const MemoryImage sound = image_;
  int refilled = 0;
  for (const ColumnFamily family : kColumnFamilies) {
    for (size_t value = 0; value < sound.family(family).size(); ++value) {
      image_ = sound;
      ASSERT_TRUE(image_.FlipBit(family, value, 20));
      ASSERT_NE(Recover(), "sound");
      if (found_.store.replicas.empty()) continue;
      EXPECT_FALSE(replica().election_damaged);
      EXPECT_LE(replica().log_start, replica().high_watermark_bound);
      EXPECT_LE(replica().high_watermark_bound, replica().log_end);
      EXPECT_EQ(replica().producers.summary.offset, replica().log_start);
      for (const auto& epoch : replica().leader_epochs) EXPECT_LT(epoch.second, replica().log_end);
      Apply(ReplaceLog{kPartition, LogStart()});
      EXPECT_EQ(Recover(), "sound");
      ++refilled;
    }
  }
  EXPECT_EQ(refilled, 14);
}

TEST_F(StartRecoveryTest, AnEpochAboveTheQuorumStateIsNeverRefilled) {
  Apply(AppendSet(kPartition, 10, 4, false));
  EXPECT_NE(Recover(), "sound");
  EXPECT_TRUE(replica().election_damaged);
  Apply(ReplaceLog{kPartition, StartAt(20, 4)});
  EXPECT_THAT(Recover(), HasSubstr(kQuorumStateBehindLog));
}

TEST_F(StartRecoveryTest, AReadBelowTheStartIsDataLoss) {
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  EXPECT_TRUE(absl::IsDataLoss(Read(3, 10).status()));
  EXPECT_TRUE(absl::IsDataLoss(Read(0, 2).status()));
  EXPECT_EQ(Read(4, 10).value().size(), 6u);
  Apply(ReplaceLog{kPartition, StartAt(20, 3)});
  EXPECT_TRUE(absl::IsDataLoss(Read(4, 30).status()));
  EXPECT_TRUE(Read(20, 30).value().empty());
}

TEST_F(StartRecoveryTest, OnlyTheManifestsOutliveAForgottenReplica) {
  const ImageId image{ImageKind::kFold, Offset(4), 1, DigestOf("x")};
  Apply(PutManifest{kPartition, image, "manifest"});
  Apply(PutPoint{kPartition, StartAt(4, 1).state});
  Apply(BuryReplica{kPartition});
  Apply(ForgetReplica{kPartition});
  EXPECT_EQ(Recover(), "absent");
  const MemoryImage::Family& snapshots = image_.family(ColumnFamily::kSnapshots);
  ASSERT_EQ(snapshots.size(), 1u);
  EXPECT_EQ(ParseManifestKey(snapshots.begin()->first).value().image, image);
  Apply(PutManifest{kPartition, image, std::nullopt});
  EXPECT_TRUE(snapshots.empty());
}

TEST_F(StartRecoveryTest, AProgramRefusesAHigherFormatLevel) {
  // A program of level 0 reads the record as an identity.
  const auto older_program = [this] {
    return DecodeIdentity({ColumnFamily::kDefault, kFormattedKey},
                          image_.family(ColumnFamily::kDefault).at(kFormattedKey))
        .status();
  };
  Apply(PutFormatLevel{0});
  EXPECT_TRUE(older_program().ok());
  Apply(PutFormatLevel{kFormatLevelMax});
  EXPECT_TRUE(absl::IsUnimplemented(older_program()));
  ASSERT_EQ(Recover(), "sound");
  EXPECT_EQ(found_.store.format_level, kFormatLevelMax);
  Apply(PutFormatLevel{9});
  EXPECT_THAT(Recover(), HasSubstr("UNKNOWN_VERSION The directory has format level 9"));
}

TEST_F(StartRecoveryTest, DumpAndVerifyShowLevelPromiseAndStart) {
  ElectionState election = ElectionOf(3, 1);
  election.promised_end = OffsetAndEpoch{Offset(50), Epoch(3)};
  Apply(PutFormatLevel{1});
  Apply(PutElectionState{kPartition, election});
  Apply(TrimSet(kPartition, StartAt(4, 1)));
  std::string text;
  const LineSink sink = [&text](const std::string& line) { text += line; };
  EXPECT_FALSE(DumpNode(image_, DumpFormat::kText, sink));
  EXPECT_FALSE(DumpQuorumState(image_, kPartition, DumpFormat::kText, sink));
  EXPECT_FALSE(VerifyImage(image_, DumpFormat::kText, sink));
  EXPECT_THAT(text, HasSubstr("format_level=1"));
  EXPECT_THAT(text, HasSubstr("promised_epoch=3 promised_offset=50"));
  EXPECT_THAT(text, HasSubstr("start_epoch=1 image_end=4"));
}

}  // namespace

}  // namespace quorum::storage
