// The disk reserve, and a store that opens on a full disk.

#include "storage/directory/disk_reserve.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "tests/storage/rocksdb/store_harness.h"
#include "tests/storage/small_disk.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

class DiskReserveTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { may_mount_ = EnterMountNamespace(); }

  void SetUp() override {
    if (!may_mount_) {
      GTEST_SKIP() << "the test fills a small file system of its own, but may not mount one here: "
                      "it needs user namespaces or CAP_SYS_ADMIN";
    }
    disk_ = std::make_unique<SmallDisk>(FreshPath("disk"), 100 * kMiB);
  }

  static bool may_mount_;
  std::unique_ptr<SmallDisk> disk_;
};

bool DiskReserveTest::may_mount_ = false;

TEST_F(DiskReserveTest, TakesAndGivesItsSpaceAndLooksEmpty) {
  const uint64_t before = disk_->free();
  DiskReserve reserve(disk_->folder(), 10 * kMiB);
  reserve.Restore();
  EXPECT_EQ(reserve.held(), 10 * kMiB);
  EXPECT_LE(disk_->free(), before - 10 * kMiB);
  EXPECT_EQ(fs::file_size(ReservePath(disk_->folder())), 0u)
      << "a copy of the directory must not contain the blocks";
  reserve.Release();
  EXPECT_EQ(reserve.held(), 0u);
  EXPECT_EQ(disk_->free(), before);
}

TEST_F(DiskReserveTest, GrowsAsFarAsThereIsRoom) {
  DiskReserve reserve(disk_->folder(), 20 * kMiB);
  disk_->Fill(10 * kMiB);
  reserve.Restore();
  EXPECT_EQ(reserve.held(), 0u) << "the free space must stay for the running node";
  disk_->Fill(15 * kMiB);
  reserve.Restore();
  EXPECT_GT(reserve.held(), 4 * kMiB);
  EXPECT_LT(reserve.held(), 6 * kMiB);
  disk_->Empty();
  reserve.Restore();
  EXPECT_EQ(reserve.held(), 20 * kMiB);
}

TEST_F(DiskReserveTest, AWalTakesTheLastBytesIfItsNextStepDoesNotFit) {
  const std::string directory = disk_->folder() + "/data";
  const std::string killed = FreshPath("killed");
  FormatOrDie(directory);
  StoreOptions options = MakeOptions(directory);
  options.tuning.wal_step_bytes = kMiB;
  options.tuning.log_memtable_bytes = 4 * kMiB;
  const auto store = OpenOrDie(options);
  WriteAndWait(store.get(), BirthSet(kPartition));
  disk_->Fill(kMiB / 2);
  for (int i = 0; i < 12; ++i) {
    WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0, 1, 100'000));
  }
  CopyKilled(directory, killed);
  const std::string wal = NewestFile(killed, ".log");
  EXPECT_EQ(fs::file_size(wal), ReadWal(wal).size());
  const auto again = OpenOrDie(MakeOptions(killed));
  EXPECT_EQ(FindReplica(again->recovered(), kPartition)->log_end, Offset(12));
}

TEST_F(DiskReserveTest, AStoreOpensWithNoByteFree) {
  const std::string directory = disk_->folder() + "/data";
  FormatOrDie(directory);
  StoreOptions options = MakeOptions(directory);
  options.tuning.log_memtable_bytes = 2 * kMiB;
  options.tuning.wal_step_bytes = RocksTuning().wal_step_bytes;
  {
    const auto store = OpenOrDie(options);
    WriteAndWait(store.get(), BirthSet(kPartition));
    for (int i = 0; i < 40; ++i) {
      WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0, 1, 100'000));
    }
  }
  disk_->Fill(0);
  ASSERT_EQ(disk_->free(), 0u);
  // Each start keeps enough space for the next one.
  for (int start = 0; start < 3; ++start) {
    const auto store = OpenOrDie(options);
    EXPECT_EQ(FindReplica(store->recovered(), kPartition)->log_end, Offset(40 + start));
    WriteAndWait(store.get(), AppendSet(kPartition, 40 + start, 1, false));
  }
}

}  // namespace
}  // namespace quorum::storage
