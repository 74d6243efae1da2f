// The size of a data directory after logs were deleted or trimmed, with the real database.

#include "storage/rocksdb/garbage_collector.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "base/check.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"
#include "tests/storage/start_fixtures.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr size_t kValueSize = 100'000;

uint64_t SizeOf(const std::string& directory, const std::string& suffix = "") {
  uint64_t size = 0;
  std::error_code gone;
  for (const auto& entry : fs::recursive_directory_iterator(DatabasePath(directory))) {
    // The database may remove the file meanwhile.
    const uint64_t bytes = entry.is_regular_file(gone) ? entry.file_size(gone) : 0;
    if (!gone && absl::EndsWith(entry.path().string(), suffix)) size += bytes;
  }
  return size;
}

class GarbageCollectorTest : public ::testing::Test {
 protected:
  GarbageCollectorTest() : directory_(FreshPath("data")) {
    FormatOrDie(directory_);
    options_ = MakeOptions(directory_);
    options_.tuning.log_memtable_bytes = kMiB;
    options_.collector.delay = std::chrono::milliseconds(10);
    options_.collector.move_bytes = 4 * kMiB;
    store_ = OpenOrDie(options_);
  }

  void Restart() {
    store_.reset();
    store_ = OpenOrDie(options_);
  }

  void Append(PartitionId partition, int from, int count) {
    for (int i = from; i < from + count; ++i) {
      WriteAndWait(store_.get(), AppendSet(partition, i, 1, i == 0, 1, kValueSize));
    }
  }

  void Bury(PartitionId partition) {
    WriteSet set;
    set.writes.push_back(BuryReplica{partition});
    set.exact_floor = true;
    WriteAndWait(store_.get(), std::move(set));
  }

  // Fills both partitions with 2,000 small batches, and flips a bit in the first batch of
  // kOtherPartition, which lies in a file with `extension`.
  void FillAndDamage(const std::string& extension) {
    options_.tuning.log_memtable_bytes = 8 * kMiB;
    Restart();
    for (const PartitionId partition : {kPartition, kOtherPartition}) {
      WriteSet set = BirthSet(partition);
      set.writes.push_back(PutLeaderEpoch{partition, Epoch(1), Offset(0)});
      for (int i = 0; i < 2000; ++i) {
        set.writes.push_back(AppendBatch{partition, MakeBatch(partition, i, 1, 1, 300)});
      }
      WriteAndWait(store_.get(), std::move(set));
    }
    options_.tuning.log_memtable_bytes = kMiB;
    Restart();
    const std::string batch(MakeBatch(kOtherPartition, 0, 1, 1, 300).bytes());
    for (const std::string& name : FilesBelow(directory_)) {
      const std::string path = directory_ + "/" + name;
      const size_t at = ReadFile(path).find(batch);
      if (at == std::string::npos || fs::path(name).extension() != extension) continue;
      std::fstream(path).seekp(static_cast<std::streamoff>(at + batch.size() - 1)).put('a' ^ 1);
    }
  }

  absl::Status Read(PartitionId partition, int from, int end) {
    return ReadAndWait(store_.get(), partition, Offset(from), Offset(end)).status();
  }

  bool ShrinksBelow(uint64_t size) const {
    return AwaitTrue([this, size] { return SizeOf(directory_) < size; });
  }

  const std::string directory_;
  StoreOptions options_;
  std::unique_ptr<RocksStore> store_;
};

// No further write happens, so only the collector can free the space.
TEST_F(GarbageCollectorTest, TheOnlyPartitionIsRemovedCompletely) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  const uint64_t empty = SizeOf(directory_);
  Append(kPartition, 0, 300);
  EXPECT_GT(SizeOf(directory_), empty + 28 * kMiB);
  Bury(kPartition);
  EXPECT_TRUE(ShrinksBelow(empty + 2 * kMiB)) << SizeOf(directory_);
}

TEST_F(GarbageCollectorTest, ADeletionBeforeARestartIsFinishedAfterIt) {
  options_.collector.delay = std::chrono::hours(1);
  Restart();
  WriteAndWait(store_.get(), BirthSet(kPartition));
  Append(kPartition, 0, 300);
  Bury(kPartition);
  const uint64_t before = SizeOf(directory_);
  EXPECT_GT(before, 28 * kMiB);
  Restart();
  EXPECT_TRUE(ShrinksBelow(before / 10)) << SizeOf(directory_);
}

// Each collection flushes the database, which delays the syncs of appends.
TEST_F(GarbageCollectorTest, SteadyDeletionsPostponeTheCollectionForALimitedTime) {
  options_.collector.delay = std::chrono::milliseconds(500);
  Restart();
  WriteAndWait(store_.get(), BirthSet(kPartition));
  Append(kPartition, 0, 300);
  const uint64_t before = SizeOf(directory_);
  const MonoTime began = RealClock()->Now();
  Bury(kPartition);
  // The deletions follow each other faster than the collector's delay.
  uint32_t deleted = 0;
  Duration longest_gap = RealClock()->Now() - began;
  while (SizeOf(directory_) > before / 2 && deleted < 200'000) {
    const MonoTime turn = RealClock()->Now();
    const PartitionId next{TopicId(1'000 + deleted++), 0};
    WriteAndWait(store_.get(), BirthSet(next));
    Bury(next);
    longest_gap = std::max(longest_gap, RealClock()->Now() - turn);
  }
  EXPECT_LE(SizeOf(directory_), before / 2) << "after " << deleted << " deletions";
  // A stall of the machine ends the series.
  if (longest_gap > options_.collector.delay / 2) return;
  EXPECT_GE(RealClock()->Now() - began, 2 * options_.collector.delay);
}

// Every blob file contains batches of both partitions.
TEST_F(GarbageCollectorTest, AmongLivePartitionsItStaysBelowItsShare) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  WriteAndWait(store_.get(), BirthSet(kOtherPartition));
  for (int i = 0; i < 100; ++i) {
    Append(kPartition, 4 * i, 4);
    Append(kOtherPartition, i, 1);
  }
  const uint64_t live = 100 * kValueSize;
  EXPECT_GT(SizeOf(directory_), 4 * live);
  Bury(kPartition);
  // The limit has some room for the write-ahead log, the tables and the newest batches.
  const auto limit = static_cast<uint64_t>((1 + GarbageCollector::kGarbageShare) * double{live});
  EXPECT_TRUE(ShrinksBelow(limit + 4 * kMiB)) << SizeOf(directory_);
  const ReadResult left = ReadAndWait(store_.get(), kOtherPartition, Offset(0), Offset(100));
  ASSERT_TRUE(left.ok()) << left.status();
  EXPECT_EQ(left->size(), 100u);
  store_.reset();
  const auto error =
      VerifyDirectory(directory_, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
  EXPECT_FALSE(error.has_value()) << *error;
}

// The store closes during a collection, and opens again.
TEST_F(GarbageCollectorTest, ClosingInterruptsIt) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  WriteAndWait(store_.get(), BirthSet(kOtherPartition));
  Append(kPartition, 0, 200);
  Append(kOtherPartition, 0, 50);
  Bury(kPartition);
  store_.reset();
  EXPECT_EQ(ReasonOfOpen(options_), "none");
}

TEST_F(GarbageCollectorTest, ALargeTrimIsCollectedWithoutTheDelay) {
  options_.collector.delay = std::chrono::hours(1);
  options_.collector.urgent_bytes = 8 * kMiB;
  Restart();
  WriteAndWait(store_.get(), BirthSet(kPartition));
  for (int end = 100; end <= 300; end += 100) {
    Append(kPartition, end - 100, 100);
    WriteAndWait(store_.get(), TrimSet(kPartition, StartAt(end - 5, 1), 95 * kValueSize));
    ASSERT_TRUE(ShrinksBelow(3 * kMiB)) << SizeOf(directory_);
  }
  EXPECT_TRUE(absl::IsDataLoss(Read(kPartition, 294, 300)));
  Restart();
  EXPECT_EQ(FindReplica(store_->recovered(), kPartition)->damage, std::nullopt);
  EXPECT_EQ(FindReplica(store_->recovered(), kPartition)->log_end, Offset(300));
}

// The garbage is far below its share of all live batches, but it lies in the oldest files.
TEST_F(GarbageCollectorTest, ASmallTrimInSharedFilesIsGivenBack) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  WriteAndWait(store_.get(), BirthSet(kOtherPartition));
  for (int i = 0; i < 150; ++i) {
    Append(kPartition, i, 1);
    Append(kOtherPartition, i, 1);
  }
  WriteAndWait(store_.get(), TrimSet(kPartition, StartAt(50, 1), 50 * kValueSize));
  EXPECT_TRUE(ShrinksBelow(260 * kValueSize)) << SizeOf(directory_);
  const DiskUse use = store_->MeasureUse();
  EXPECT_EQ(use.blobs_live / kValueSize, 250u);
  EXPECT_LT(use.blobs_garbage + use.wal, kMiB);
  EXPECT_GT(use.tables, 0u);
}

TEST_F(GarbageCollectorTest, ForgottenReplicasLeaveNothingForTheNextStart) {
  WriteSet born, buried, forgotten;
  for (uint64_t topic = 10; topic < 10'000; ++topic) {
    const PartitionId partition{TopicId(topic), 0};
    born.writes.push_back(BirthSet(partition).writes[0]);
    for (const Write& write : AppendSet(partition, 0, 1, true).writes) born.writes.push_back(write);
    buried.writes.push_back(BuryReplica{partition});
    forgotten.writes.push_back(ForgetReplica{partition});
  }
  WriteAndWait(store_.get(), born);
  WriteAndWait(store_.get(), buried);
  Restart();
  WriteAndWait(store_.get(), forgotten);
  uint64_t left = 0;
  EXPECT_TRUE(AwaitTrue([&] {
    const DiskUse use = store_->MeasureUse();
    left = use.wal + use.tables + use.blobs_live + use.blobs_garbage;
    return left < 10'000;
  })) << left;
}

TEST_F(GarbageCollectorTest, AFlippedBitInASmallBatchIsHealedWithoutARestart) {
  FillAndDamage(".blob");
  EXPECT_TRUE(absl::IsDataLoss(Read(kOtherPartition, 0, 2000)));
  EXPECT_TRUE(Read(kPartition, 0, 2000).ok()) << "the neighbour";
  // The collector tries to move the damaged batch out of the shared file.
  WriteAndWait(store_.get(), TrimSet(kPartition, StartAt(1990, 1)));
  ASSERT_TRUE(AwaitTrue([this] { return store_->MeasureUse().blobs_garbage > 0; }));
  const MonoTime tried = RealClock()->Now() + std::chrono::milliseconds(500);
  AwaitTrue([tried] { return RealClock()->Now() > tried; });
  WriteAndWait(store_.get(), {{ReplaceLog{kOtherPartition, LogStart()}}});
  Append(kOtherPartition, 0, 1);
  EXPECT_TRUE(Read(kOtherPartition, 0, 1).ok());
  EXPECT_TRUE(ShrinksBelow(kMiB / 2)) << SizeOf(directory_);
  EXPECT_TRUE(AwaitTrue([this] {
    const auto use = store_->MeasureUse();
    return SizeOf(directory_, ".blob") == use.blobs_live + use.blobs_garbage;
  })) << "the failed move has left its file";
  store_.reset();
  EXPECT_FALSE(
      VerifyDirectory(directory_, RocksEngine(), DumpFormat::kText, [](const std::string&) {}));
}

// Earlier versions kept small batches in the tables. No compaction can pass such damage.
TEST_F(GarbageCollectorTest, ADamagedTableOfTheLogDoesNotStopWrites) {
  options_.tuning.blob_bytes_min = 1024;
  FillAndDamage(".sst");
  EXPECT_TRUE(absl::IsDataLoss(Read(kOtherPartition, 0, 2000)));
  WriteAndWait(store_.get(), {{ReplaceLog{kOtherPartition, LogStart()}}});
  // These are more flushes than RocksDB allows by default without a compaction.
  Append(kOtherPartition, 0, 500);
  EXPECT_TRUE(Read(kPartition, 0, 1000).ok());
}

TEST_F(GarbageCollectorTest, FlushesAndCompactionsLoseNoVitalFile) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  std::atomic<bool> writes = true;
  std::thread writer([&] {
    for (int round = 0; round < 3; ++round) {
      Append(kPartition, 0, 100);
      WriteAndWait(store_.get(), {{ReplaceLog{kPartition, LogStart()}}});
    }
    writes = false;
  });
  while (writes && !HasFailure()) EXPECT_EQ(store_->GuardVitalFiles(), std::vector<std::string>());
  writer.join();
}

TEST_F(GarbageCollectorTest, ALostWalIsReplacedWithItsRecords) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  Append(kPartition, 0, 1);
  // The second WAL is lost before its first write.
  for (int loss = 0; loss < 2; ++loss) {
    fs::remove(NewestFile(directory_, ".log"));
    EXPECT_EQ(store_->GuardVitalFiles(), std::vector<std::string>());
  }
  Restart();
  EXPECT_TRUE(Read(kPartition, 0, 1).ok());
}

TEST_F(GarbageCollectorTest, ALostFileIsForgottenAfterARefill) {
  WriteAndWait(store_.get(), BirthSet(kPartition));
  Append(kPartition, 0, 30);
  Restart();
  fs::remove(NewestFile(directory_, ".blob"));
  Restart();
  EXPECT_EQ(store_->LostFiles().size(), 1u);
  WriteAndWait(store_.get(), {{ReplaceLog{kPartition, LogStart()}}});
  EXPECT_TRUE(AwaitTrue([this] { return store_->LostFiles().empty(); }));
}

// RocksDB tells only its log that a flush waits for a write stall to end.
struct StallWait : google::LogSink {
  StallWait() { google::AddLogSink(this); }
  ~StallWait() override { google::RemoveLogSink(this); }

  void send(google::LogSeverity, const char*, const char*, int, const google::LogMessageTime&,
            const char* message, size_t size) override {
    if (absl::StrContains({message, size}, "waiting on stall conditions")) began = true;
  }

  std::atomic<bool> began = false;
};

// Before its flush, a manual compaction waits until RocksDB would not stall writes. That lasts as
// long as a full disk or a lost file keeps the automatic compactions from running.
TEST(GarbageCollectorEnd, DoesNotWaitForAWriteStallToEnd) {
  const std::string path = FreshPath("stall");
  auto database = OrDie(RocksDatabase::Create(path, RocksTuning(), DieOf));
  rocksdb::DB* const db = database->db();
  database->LimitCompactions(0);
  rocksdb::FlushOptions at_once;
  at_once.allow_write_stall = true;
  for (int table = 0; table < db->GetOptions().level0_slowdown_writes_trigger; ++table) {
    for (int key = 0; key < 10; ++key) ASSERT_TRUE(db->Delete({}, std::to_string(key)).ok());
    ASSERT_TRUE(db->Flush(at_once).ok());
  }
  ASSERT_TRUE(db->Put({}, "unflushed", "value").ok());
  db->GetDBOptions().info_log->SetInfoLogLevel(rocksdb::InfoLogLevel::INFO_LEVEL);
  StallWait wait;
  // It begins by compacting the tombstones.
  auto collector = std::make_unique<GarbageCollector>(GarbageCollector::Options(), path,
                                                      database.get(), RealClock());
  EXPECT_TRUE(AwaitTrue([&wait] { return wait.began.load(); }));
  const auto ended = std::async(std::launch::async, [&collector] { collector.reset(); });
  EXPECT_EQ(ended.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  // Otherwise a failure would hang.
  database->LimitCompactions(UINT64_MAX);
}

TEST(FilesToEmpty, GarbageGivesWayAsTheDiskFills) {
  const std::vector<BlobFileUse> quarter(4, {750, 250});
  EXPECT_EQ(FilesToEmpty(quarter, 0, /*settled=*/true, /*headroom=*/1000), 0u);
  EXPECT_EQ(FilesToEmpty(quarter, 0, /*settled=*/false, /*headroom=*/999), 4u);
  const std::vector<BlobFileUse> hundredth(4, {990, 10});
  EXPECT_EQ(FilesToEmpty(hundredth, 0, /*settled=*/true, /*headroom=*/1), 0u);
  EXPECT_EQ(FilesToEmpty(hundredth, 0, /*settled=*/true, /*headroom=*/0), 4u);
}

TEST(FilesInOneMove, OnlyASingleFileMayCrossTheLowWaterMark) {
  const std::vector<BlobFileUse> files(10, {10, 5});
  const auto count = [&](uint64_t headroom, bool low) {
    return FilesInOneMove(files, /*wanted=*/1000, /*free=*/280, headroom, low);
  };
  EXPECT_EQ(count(60, false), 3u);
  EXPECT_EQ(count(1, false), 1u);
  EXPECT_EQ(count(0, false), 1u);
  EXPECT_EQ(count(0, true), 7u) << "a quarter of the free space";
}

TEST(FilesToEmpty, AMoveMustFreeMoreWhileDeletionsGoOn) {
  const std::vector<BlobFileUse> files = {{1, 99}, {50, 50}, {90, 10}};
  EXPECT_EQ(FilesToEmpty(files, 0, /*settled=*/false), 1u);
  EXPECT_EQ(FilesToEmpty(files, 0, /*settled=*/true), 2u);
  EXPECT_EQ(FilesToEmpty(files, 1000, /*settled=*/true), 0u) << "the keys cost too much";
  EXPECT_EQ(FilesToEmpty({{1000, 0}, {1, 99}}, 0, /*settled=*/true), 0u);
  EXPECT_EQ(FilesToEmpty({{500 * kMiB, 500 * kMiB}}, 0, /*settled=*/false), 1u);
}

}  // namespace
}  // namespace quorum::storage
