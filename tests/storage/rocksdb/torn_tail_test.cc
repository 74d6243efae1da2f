// A power cut during a write: the log file has its new size, and any of the new sectors may read as
// zeros. The store must open without that write, and must still refuse damage of earlier ones.

#include "storage/rocksdb/torn_tail.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>

#include "base/prng.h"
#include "storage/rocksdb/write_mark.h"
#include "tests/storage/outcomes.h"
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
    auto opened = RocksStore::Open(MakeOptions(copy));
    if (!opened.has_value()) return opened.error().reason;
    std::unique_ptr<RocksStore>& store = *opened;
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
  EXPECT_EQ(JudgeLogEnd(LogKind::kWal, wal_), LogEnd::kWhole);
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
    uint64_t size = 0;
    EXPECT_EQ(JudgeLogEnd(LogKind::kWal, wal, &size), LogEnd::kUnfinished);
    EXPECT_EQ(size, before_last_);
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
  const auto floor = OrDie(AckedFloor::Open(FloorPath(copy)));
  ASSERT_FALSE(floor->Raise(floor->number() + 4).has_value());
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kBehindAckedFloor);
}

// A start makes a new WAL before it has synced anything else. 0.2.0 can leave such a directory.
TEST_F(TornTailTest, AnUnfinishedWriteBeforeAnEmptyWalIsDropped) {
  const std::string copy = CopyWith(Blank(wal_, before_last_ + 4'096, before_last_ + 8'192));
  WriteFile(DatabasePath(copy) + "/000900.log", "");
  const auto store = OpenOrDie(MakeOptions(copy));
  EXPECT_EQ(FindReplica(store->recovered(), kPartition)->log_end, Offset(2));
}

TEST_F(TornTailTest, LookingChangesNothing) {
  const std::string copy = CopyWith(Blank(wal_, wal_.size() - 2 * kSector, wal_.size()));
  const std::string before = Snapshot(copy);
  const auto error =
      VerifyDirectory(copy, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
  EXPECT_FALSE(error.has_value()) << *error;
  EXPECT_EQ(Snapshot(copy), before);
}

// The last write of a killed store holds a value that was chosen to mislead recovery.
class HostileValueTest : public ::testing::Test {
 protected:
  HostileValueTest() {
    FormatOrDie(live_);
    StoreOptions options = MakeOptions(live_);
    options.writer.floor_lag = std::chrono::hours(1);
    options.writer.floor_idle = std::chrono::hours(1);
    store_ = OpenOrDie(options);
    WriteAndWait(store_.get(), BirthSet(kPartition));
    WriteAndWait(store_.get(), AppendSet(kPartition, 0, 1, true));
  }

  std::string Wal() const { return ReadWal(NewestFile(live_, ".log")); }

  void ExpectEachLostSectorDropsTheWrite(const std::string& value) {
    const size_t begin = Wal().size();
    WriteAndWait(store_.get(), WriteSet{{AppendBatch{kPartition, BatchOfValue(1, value)}}});
    const std::string whole = Wal();
    for (size_t at = begin; at < whole.size(); at += kSector - at % kSector) {
      const size_t size = std::min(whole.size() - at, kSector - at % kSector);
      const std::string wal = std::string(whole).replace(at, size, size, '\0');
      if (wal == whole) continue;
      const std::string copy = FreshPath("copy");
      CopyKilled(live_, copy);
      WriteFile(NewestFile(copy, ".log"), wal);
      auto store = RocksStore::Open(MakeOptions(copy));
      ASSERT_TRUE(store.has_value()) << at << ": " << store.error();
      EXPECT_EQ(FindReplica((*store)->recovered(), kPartition)->log_end, Offset(1)) << at;
      store->reset();
      fs::remove_all(copy);
    }
  }

  const std::string live_ = FreshPath("live");
  std::unique_ptr<RocksStore> store_;
};

TEST_F(HostileValueTest, TheOwnWal) { ExpectEachLostSectorDropsTheWrite(Wal() + Wal() + Wal()); }

// A directory that was restored from a snapshot may get the files of its abandoned future.
TEST_F(HostileValueTest, ALongerWalOfACopyOfTheDirectory) {
  const std::string twin = FreshPath("twin");
  CopyKilled(live_, twin);
  const auto store = OpenOrDie(MakeOptions(twin));
  for (int i = 1; i < 15; ++i) WriteAndWait(store.get(), AppendSet(kPartition, i, 1, false));
  ExpectEachLostSectorDropsTheWrite(ReadWal(NewestFile(twin, ".log")));
}

// Without fallocate a WAL grows with each write, so it can end at any byte of a value.
TEST_F(HostileValueTest, ForgedMarks) {
  std::string value;
  for (int i = 0; i < 30; ++i) value += EncodeMark({1, UINT64_MAX, UINT32_MAX});
  const size_t begin = Wal().size();
  ExpectEachLostSectorDropsTheWrite(value);
  const std::string wal = Wal();
  for (size_t size = begin + 7; size < wal.size(); ++size) {
    ASSERT_EQ(JudgeLogEnd(LogKind::kWal, wal.substr(0, size)), LogEnd::kUnfinished) << size;
  }
}

TEST_F(HostileValueTest, ASectorWhoseLossLooksLikeAFlippedBit) {
  ExpectEachLostSectorDropsTheWrite(ValueAgainstCrc(/*like_a_bit=*/true, 2));
}

// The checksum of the batch is a CRC-32C too, so this replica would keep a changed record.
TEST_F(HostileValueTest, ASectorWhoseLossKeepsTheChecksumValid) {
  ExpectEachLostSectorDropsTheWrite(ValueAgainstCrc(/*like_a_bit=*/false, 2));
}

}  // namespace
}  // namespace quorum::storage
