// A power cut during a write: the log file has its new size, and any of the new sectors may read as
// zeros. The store must open without that write, and must still refuse damage of earlier ones.

#include "storage/rocksdb/torn_tail.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>

#include "service/base/prng.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

constexpr size_t kSector = 512;

// A store that was killed before its floor covered the newest writes: two small ones, then one that
// spans several blocks of the WAL.
class TornTailTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    const std::string live = FreshPath("live");
    killed_ = FreshPath("killed");
    FormatOrDie(live);
    StoreOptions options = MakeOptions(live);
    options.writer.floor_lag = std::chrono::hours(1);
    options.writer.floor_idle = std::chrono::hours(1);
    const auto store = OpenOrDie(options);
    WriteAndWait(store.get(), BirthSet(kPartition));
    before_first_ = ReadWal(NewestFile(live, ".log")).size();
    WriteAndWait(store.get(), AppendSet(kPartition, 0, 1, true, 1, 2000));
    WriteAndWait(store.get(), AppendSet(kPartition, 1, 1, false, 1, 2000));
    before_last_ = ReadWal(NewestFile(live, ".log")).size();
    WriteAndWait(store.get(), AppendSet(kPartition, 2, 1, false, 1, 100'000));
    CopyKilled(live, killed_);
    wal_ = ReadWal(NewestFile(killed_, ".log"));
    ASSERT_GT(wal_.size(), before_last_ + 100'000);
  }

  // Replaces the bytes [from, to) by zeros, as a sector reads that was never written.
  static std::string Blank(std::string wal, size_t from, size_t to) {
    std::fill(wal.begin() + static_cast<ptrdiff_t>(from),
              wal.begin() + static_cast<ptrdiff_t>(std::min(to, wal.size())), '\0');
    return wal;
  }

  static std::string CopyWith(const std::string& wal) {
    const std::string copy = FreshPath("copy");
    fs::copy(killed_, copy, fs::copy_options::recursive);
    WriteFile(NewestFile(copy, ".log"), wal);
    return copy;
  }

  // The log end in a store with that WAL, or the reason why the store is refused.
  static std::string OpenWith(const std::string& wal) {
    const std::string copy = CopyWith(wal);
    std::unique_ptr<RocksStore> store;
    const auto error = RocksStore::Open(MakeOptions(copy), &store);
    if (error.has_value()) return error->reason;
    EXPECT_NE(Fingerprint(store.get(), kPartition), "damaged");
    const int64_t end = FindReplica(store->recovered(), kPartition)->log_end.value();
    store.reset();
    EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), "none") << "at the second start";
    fs::remove_all(copy);
    return std::to_string(end);
  }

  static std::string killed_;
  static std::string wal_;
  // The size of the WAL before its last three writes, and before its last one.
  static size_t before_first_;
  static size_t before_last_;
};

std::string TornTailTest::killed_;
std::string TornTailTest::wal_;
size_t TornTailTest::before_first_ = 0;
size_t TornTailTest::before_last_ = 0;

TEST_F(TornTailTest, AWholeWalIsNotCut) {
  EXPECT_EQ(FindTornTail(LogKind::kWal, wal_), std::nullopt);
  EXPECT_EQ(OpenWith(wal_), "3");
}

// The header and a part of the record were written, and nothing after that.
TEST_F(TornTailTest, AHalfRecordFollowedByZerosIsDropped) {
  for (size_t written = before_last_; written < wal_.size(); written += 9'973) {
    EXPECT_EQ(OpenWith(Blank(wal_, written - written % kSector + kSector, wal_.size())), "2")
        << written - before_last_ << " bytes of the record";
  }
}

// A disk may write the sectors in any order.
TEST_F(TornTailTest, AnyPartOfAnUnfinishedWriteIsDropped) {
  Prng prng(7);
  for (int round = 0; round < 30; ++round) {
    std::string wal = wal_;
    for (size_t at = before_last_; at < wal.size(); at = at - at % kSector + kSector) {
      if (prng.Below(2) == 0) wal = Blank(std::move(wal), at, at - at % kSector + kSector);
    }
    EXPECT_EQ(FindTornTail(LogKind::kWal, wal), before_last_);
    EXPECT_EQ(OpenWith(wal), "2");
  }
}

TEST_F(TornTailTest, BlankedSectorsBeforeAWholeRecordAreDamage) {
  for (size_t at = before_first_; at + kSector < before_last_; at += kSector) {
    EXPECT_EQ(OpenWith(Blank(wal_, at, at + kSector)), kCorrupt) << at;
  }
}

TEST_F(TornTailTest, AFlippedBitInTheLastRecordIsDamage) {
  std::string wal = wal_;
  wal[wal.size() - 100] = static_cast<char>(wal[wal.size() - 100] ^ 1);
  EXPECT_EQ(OpenWith(wal), kCorrupt);
}

// The WAL looks the same, but according to the floor the effects of the write have left the node.
TEST_F(TornTailTest, ABlankedRecordBelowTheFloorIsNoticed) {
  const std::string copy = CopyWith(Blank(wal_, wal_.size() - 2 * kSector, wal_.size()));
  std::unique_ptr<AckedFloor> floor;
  ASSERT_FALSE(AckedFloor::Open(FloorPath(copy), &floor).has_value());
  ASSERT_FALSE(floor->Raise(floor->number() + 4).has_value());
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kBehindAckedFloor);
}

TEST_F(TornTailTest, LookingChangesNothing) {
  const std::string copy = CopyWith(Blank(wal_, wal_.size() - 2 * kSector, wal_.size()));
  const std::string before = Snapshot(copy);
  const auto error =
      VerifyDirectory(copy, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
  EXPECT_FALSE(error.has_value()) << *error;
  EXPECT_EQ(Snapshot(copy), before);
}

}  // namespace
}  // namespace quorum::storage
