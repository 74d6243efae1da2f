// The planted bugs of the simulated disk have the effects that their names describe. Other tests
// check that the simulator finds them.

#include <gtest/gtest.h>

#include "base/plant_testing.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/storage/start_fixtures.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {
namespace {

class MemoryDiskPlantTest : public ::testing::Test {
 protected:
  MemoryDiskPlantTest() : disk_(&clock_) {
    EXPECT_FALSE(disk_.Format(MakePlan()).has_value());
    EXPECT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  }
  ~MemoryDiskPlantTest() override { plants::SetPlant(Plant::kNone); }

  ManualClock clock_;
  MemoryDisk disk_;
  RecoveredStore store_;
};

TEST_F(MemoryDiskPlantTest, AFloorThatRisesBeforeTheSyncIsAboveTheDatabase) {
  plants::SetPlant(Plant::kFloorRisesBeforeSync);
  disk_.Submit(BirthSet(kPartition), [] {});
  disk_.Crash({0, 0});
  const auto error = disk_.Recover(MakeExpected(), &store_);
  ASSERT_TRUE(error.has_value());
  EXPECT_EQ(error->reason, kBehindAckedFloor);
}

TEST_F(MemoryDiskPlantTest, ARecoveredTailThatIsNotSyncedIsLostInAPowerCut) {
  plants::SetPlant(Plant::kRecoveredTailCountsAsSynced);
  disk_.Submit(BirthSet(kPartition), [] {});
  disk_.CompleteWrites(1);
  disk_.Submit(AppendSet(kPartition, 0, 1, true), [] {});
  disk_.Crash({0, 1});
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  ASSERT_EQ(FindReplica(store_, kPartition)->log_end, Offset(1));
  disk_.Crash({0, 0});
  disk_.PowerCut();
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  EXPECT_EQ(FindReplica(store_, kPartition)->log_end, Offset(0));
}

TEST_F(MemoryDiskPlantTest, ARecoveredTailIsDurableAfterTheNextSync) {
  plants::SetPlant(Plant::kRecoveredTailCountsAsSynced);
  disk_.Submit(BirthSet(kPartition), [] {});
  disk_.Crash({0, 1});
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  disk_.Submit(AppendSet(kPartition, 0, 1, true), [] {});
  disk_.CompleteWrites(1);
  disk_.Crash({0, 0});
  disk_.PowerCut();
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  EXPECT_EQ(FindReplica(store_, kPartition)->log_end, Offset(1));
}

TEST_F(MemoryDiskPlantTest, AnInstallationWithTheOldEndBoundLooksDamaged) {
  plants::SetPlant(Plant::kInstallForgetsEndBound);
  disk_.Submit(BirthSet(kPartition), [] {});
  disk_.Submit(
      {{PutBounds{kPartition, Offset(9), Offset(0)}, ReplaceLog{kPartition, StartAt(5, 1)}}},
      [] {});
  disk_.Crash({2, 2});
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  EXPECT_EQ(FindReplica(store_, kPartition)->damage, "The log ends at 5 but once reached 9.");
}

TEST_F(MemoryDiskPlantTest, ATrimLosesTheVoterSet) {
  plants::SetPlant(Plant::kTrimDeletesVoterSet);
  disk_.Submit(BirthSet(kPartition), [] {});
  disk_.Submit(TrimSet(kPartition, StartAt(5, 1)), [] {});
  disk_.Crash({2, 2});
  ASSERT_FALSE(disk_.Recover(MakeExpected(), &store_).has_value());
  EXPECT_EQ(FindReplica(store_, kPartition)->log_start, Offset(5));
  EXPECT_EQ(FindReplica(store_, kPartition)->voters.LatestOffset(), std::nullopt);
}

}  // namespace
}  // namespace quorum::storage
