// Zeros follow the last record of a prepared WAL. They must not hide damage of the last write, and
// an unfinished write must still be dropped. The floor does not cover the last write in these
// tests, so only the WAL itself can tell.

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/prng.h"
#include "storage/rocksdb/torn_tail.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

constexpr size_t kSector = 512;
constexpr size_t kBlock = 32'768;

TEST(PreparedWalTest, KeepsItsSizeDuringSmallWritesAndIsCutAtTheEnd) {
  const std::string directory = FreshPath("data");
  FormatOrDie(directory);
  const StoreOptions options = MakeOptions(directory);
  auto store = OpenOrDie(options);
  const std::string wal = NewestFile(directory, ".log");
  WriteAndWait(store.get(), BirthSet(kPartition));
  for (int i = 0; i < 10; ++i) {
    WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0));
    ASSERT_EQ(fs::file_size(wal), options.tuning.wal_step_bytes);
  }
  WriteAndWait(store.get(), AppendSet(kPartition, 10, 1, false, 1, options.tuning.wal_step_bytes));
  EXPECT_EQ(fs::file_size(wal), 2 * options.tuning.wal_step_bytes);
  EXPECT_EQ(store->MeasureUse().wal, fs::file_size(wal));
  store.reset();
  EXPECT_EQ(fs::file_size(wal), ReadWal(wal).size());
}

class WithoutFallocate : public rocksdb::FileSystemWrapper {
 public:
  WithoutFallocate() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "WithoutFallocate"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::FileOptions plain = options;
    plain.allow_fallocate = false;
    return target()->NewWritableFile(path, plain, file, debug);
  }
};

TEST(PreparedWalTest, GrowsWithEachWriteWithoutFallocate) {
  const std::string directory = FreshPath("data");
  const std::string killed = FreshPath("killed");
  FormatOrDie(directory);
  const auto env = rocksdb::NewCompositeEnv(std::make_shared<WithoutFallocate>());
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.get();
  const auto store = OpenOrDie(options);
  WriteAndWait(store.get(), BirthSet(kPartition));
  WriteAndWait(store.get(), AppendSet(kPartition, 0, 1, true));
  CopyKilled(directory, killed);
  const std::string wal = NewestFile(killed, ".log");
  EXPECT_EQ(fs::file_size(wal), ReadWal(wal).size());
  const auto again = OpenOrDie(MakeOptions(killed));
  EXPECT_EQ(FindReplica(again->recovered(), kPartition)->log_end, Offset(1));
}

// Where the last write ends in the WAL, and the byte that its value consists of.
using Shape = std::pair<size_t, char>;

class LastWriteTest : public ::testing::TestWithParam<Shape> {
 protected:
  void SetUp() override {
    end_ = GetParam().first;
    size_t value_size = end_ - 1'000;
    for (int tries = 0; tries < 5; ++tries) {
      const size_t reached = Build(value_size);
      if (reached == end_) return;
      value_size = value_size + end_ - reached;
    }
    FAIL() << "No write ends at " << end_;
  }

  // Returns the end of the last write.
  size_t Build(size_t value_size) {
    const std::string live = FreshPath("live");
    killed_ = FreshPath("killed");
    FormatOrDie(live);
    StoreOptions options = MakeOptions(live);
    options.start_nonce = 1;
    options.writer.floor_lag = std::chrono::hours(1);
    options.writer.floor_idle = std::chrono::hours(1);
    const auto store = OpenOrDie(options);
    WriteAndWait(store.get(), BirthSet(kPartition));
    WriteAndWait(store.get(), AppendSet(kPartition, 0, 1, true));
    begin_ = ReadWal(NewestFile(live, ".log")).size();
    const RecordBatch batch = BatchOfValue(1, std::string(value_size, GetParam().second));
    WriteAndWait(store.get(), WriteSet{{AppendBatch{kPartition, batch}}});
    CopyKilled(live, killed_);
    wal_ = ReadFile(NewestFile(killed_, ".log"));
    // Fewer zeros make the tests faster.
    wal_.resize(std::min(wal_.size(), end_ + 2 * kSector));
    return ReadWal(NewestFile(killed_, ".log")).size();
  }

  // All bytes of a small write. Of a large one those near its ends and near blocks, and some more.
  std::vector<size_t> Places() const {
    std::vector<size_t> places;
    for (size_t at = begin_; at < end_; ++at) {
      const bool is_near = at < begin_ + 40 || at + 40 > end_ || (at + 10) % kBlock < 30;
      if (end_ < 4'000 || is_near || at % 1'009 == 0) places.push_back(at);
    }
    return places;
  }

  std::string Flipped(size_t at, size_t bit) const {
    std::string wal = wal_;
    wal[at] = static_cast<char>(wal[at] ^ (1 << bit));
    return wal;
  }

  std::string Blanked(size_t from, size_t to, std::string wal) const {
    const size_t size = std::min(to, end_) - from;
    return wal.replace(from, size, size, '\0');
  }

  // The log end after a start with that WAL, or the reason of the refusal. `verify` must agree.
  std::string StartWith(const std::string& wal) const {
    const std::string copy = FreshPath("copy");
    fs::copy(killed_, copy, fs::copy_options::recursive);
    WriteFile(NewestFile(copy, ".log"), wal);
    const auto verified =
        VerifyDirectory(copy, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
    auto store = RocksStore::Open(MakeOptions(copy));
    EXPECT_EQ(verified.has_value() ? verified->reason : "none", RefusalOf(store));
    const std::string outcome =
        store.has_value()
            ? std::to_string(FindReplica((*store)->recovered(), kPartition)->log_end.value())
            : store.error().reason;
    store = nullptr;
    fs::remove_all(copy);
    return outcome;
  }

  std::string killed_;
  std::string wal_;
  // The last write lies in [begin_, end_).
  size_t begin_ = 0;
  size_t end_ = 0;
};

TEST_P(LastWriteTest, AFlippedBitIsDamage) {
  EXPECT_EQ(JudgeLogEnd(LogKind::kWal, wal_), LogEnd::kWhole);
  EXPECT_EQ(StartWith(wal_), "2");
  for (const size_t at : Places()) {
    for (size_t bit = 0; bit < 8; ++bit) {
      ASSERT_EQ(JudgeLogEnd(LogKind::kWal, Flipped(at, bit)), LogEnd::kDamaged) << at << "." << bit;
    }
  }
  // The checksum, both bytes of the length, the type, the value, and the last byte.
  for (const size_t at : {begin_, begin_ + 4, begin_ + 5, begin_ + 6, end_ - 600, end_ - 1}) {
    for (const size_t bit : {0u, 6u}) EXPECT_EQ(StartWith(Flipped(at, bit)), kCorrupt) << at;
  }
}

// The zeros of a value look like lost sectors. They must not excuse damage beside them.
TEST_P(LastWriteTest, OverwrittenBytesAreDamage) {
  std::string wal = wal_;
  wal.replace(end_ - 300, 20, 20, 'x');
  EXPECT_EQ(StartWith(wal), kCorrupt);
}

TEST_P(LastWriteTest, AWriteThatBreaksOffAtAnyByteIsDropped) {
  for (const size_t at : Places()) {
    const std::string wal = Blanked(at, end_, wal_);
    if (wal.find_first_not_of('\0', begin_) == std::string::npos) continue;
    for (const std::string& file : {wal, wal.substr(0, at)}) {
      uint64_t size = 0;
      ASSERT_EQ(JudgeLogEnd(LogKind::kWal, file, &size), LogEnd::kUnfinished) << at;
      ASSERT_EQ(size, begin_) << at;
    }
  }
  for (const size_t at : {begin_, begin_ + 5, begin_ + 7, end_ - 8, end_ - 1}) {
    EXPECT_EQ(StartWith(Blanked(at, end_, wal_)), "1") << at;
  }
}

TEST_P(LastWriteTest, AWriteThatBreaksOffIsDroppedEvenIfOneBitMendsItsChecksum) {
  std::string wal = Blanked(end_ - 1, end_, wal_);
  const size_t fragment = std::max(begin_, (end_ - 1) / kBlock * kBlock);
  const uint32_t crc = Crc32c(wal.substr(fragment + 6, end_ - fragment - 6));
  const uint32_t stored = (((crc >> 15) | (crc << 17)) + 0xa282ead8) ^ 1;
  for (size_t i = 0; i < 4; ++i) wal[fragment + i] = static_cast<char>(stored >> (8 * i));
  EXPECT_EQ(JudgeLogEnd(LogKind::kWal, wal), LogEnd::kUnfinished);
}

TEST_P(LastWriteTest, AWriteThatLacksAnySectorsIsDropped) {
  const auto next = [](size_t at) { return at - at % kSector + kSector; };
  const auto check = [this](const std::string& wal, bool starts) {
    if (wal == wal_) return;
    EXPECT_NE(JudgeLogEnd(LogKind::kWal, wal), LogEnd::kDamaged);
    if (starts) EXPECT_EQ(StartWith(wal), "1");
  };
  for (size_t at = begin_; at < end_; at = next(at)) {
    check(Blanked(at, next(at), wal_), at == begin_ || at % kBlock == 0 || next(at) >= end_);
  }
  // The sector has reached the disk between the header and the payload.
  check(Blanked(begin_ + 7, next(begin_ + 7), wal_), true);
  Prng prng(end_);
  for (int round = 0; round < 100; ++round) {
    std::string wal = wal_;
    for (size_t at = begin_; at < end_; at = next(at)) {
      if (prng.Below(2) == 0) wal = Blanked(at, next(at), std::move(wal));
    }
    check(wal, round < 2);
  }
}

// The last fragment of the fifth shape holds one byte.
INSTANTIATE_TEST_SUITE_P(Shapes, LastWriteTest,
                         ::testing::Values(Shape{2'000, 'v'}, Shape{5 * kSector, '\0'},
                                           Shape{5 * kSector + 1, '\0'}, Shape{kBlock, '\0'},
                                           Shape{kBlock + 8, 'v'}, Shape{70'000, '\0'}));

}  // namespace
}  // namespace quorum::storage
