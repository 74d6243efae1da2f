// The facts about RocksDB that rocks_options.cc relies on (docs/internals/architecture.md,
// "Strict storage"), each shown with the real library: the behaviour of the default, and that of
// our options. If a new version of the library changes one of them, this test fails first.

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"
#include "storage/layout/write_encoder.h"
#include "storage/rocksdb/rocks_database.h"
#include "storage/rocksdb/rocks_options.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/power_cut_file_system.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

// A plain database with a WAL of `kWrites` synced writes, as a killed process leaves it.
class WalFactsTest : public ::testing::Test {
 protected:
  static constexpr int kWrites = 10;

  WalFactsTest() : source_(FreshPath("source")) {
    rocksdb::Options options = PlainOptions(DefaultMode());
    options.create_if_missing = true;
    auto db = Open(source_, options);
    for (int i = 0; i < kWrites; ++i) {
      EXPECT_TRUE(db->Put(SyncedWrite(), Key(i), std::string(100, 'v')).ok());
    }
    CopyFlat(source_, Killed());
  }

  static rocksdb::WALRecoveryMode DefaultMode() { return rocksdb::DBOptions().wal_recovery_mode; }
  static rocksdb::WALRecoveryMode OurMode() {
    return MakeDatabaseOptions(RocksTuning(), DieOf).wal_recovery_mode;
  }
  static rocksdb::Options PlainOptions(rocksdb::WALRecoveryMode mode) {
    rocksdb::Options options;
    options.wal_recovery_mode = mode;
    options.avoid_flush_during_shutdown = true;
    return options;
  }
  static std::string Key(int i) { return "key" + std::to_string(i); }

  static std::unique_ptr<rocksdb::DB> Open(const std::string& path,
                                           const rocksdb::Options& options) {
    std::unique_ptr<rocksdb::DB> db;
    status_ = rocksdb::DB::Open(options, path, &db);
    return db;
  }

  // The number of writes that a database has after it was opened in that mode; -1 if it refuses to
  // open.
  int Survivors(rocksdb::WALRecoveryMode mode) {
    auto db = Open(Killed(), PlainOptions(mode));
    if (db == nullptr) return -1;
    int count = 0;
    std::string value;
    while (count < kWrites && db->Get(rocksdb::ReadOptions(), Key(count), &value).ok()) ++count;
    return count;
  }

  static void CopyFlat(const std::string& from, const std::string& to) {
    fs::copy(from, to, fs::copy_options::recursive);
  }

  std::string Killed() const { return source_ + "-killed"; }
  std::string Wal() const {
    for (const std::string& file : FilesBelow(Killed())) {
      if (fs::path(file).extension() == ".log") return Killed() + "/" + file;
    }
    return "";
  }

  const std::string source_;
  static rocksdb::Status status_;
};

rocksdb::Status WalFactsTest::status_;

TEST_F(WalFactsTest, TheDefaultRecoverySilentlyDropsSyncedWritesAfterDamage) {
  std::string wal = ReadFile(Wal());
  wal[wal.size() / 2] = static_cast<char>(wal[wal.size() / 2] ^ 1);
  WriteFile(Wal(), wal);
  const int survivors = Survivors(DefaultMode());
  EXPECT_GT(survivors, 0);
  EXPECT_LT(survivors, kWrites);
}

TEST_F(WalFactsTest, OurOptionsRefuseDamageBeforeTheTail) {
  EXPECT_EQ(OurMode(), rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords);
  std::string wal = ReadFile(Wal());
  wal[wal.size() / 2] = static_cast<char>(wal[wal.size() / 2] ^ 1);
  WriteFile(Wal(), wal);
  EXPECT_EQ(Survivors(OurMode()), -1);
  EXPECT_TRUE(status_.IsCorruption()) << status_.ToString();
}

TEST_F(WalFactsTest, OurOptionsRefuseAFlippedBitInTheLastRecord) {
  std::string wal = ReadFile(Wal());
  wal[wal.size() - 5] = static_cast<char>(wal[wal.size() - 5] ^ 1);
  WriteFile(Wal(), wal);
  EXPECT_EQ(Survivors(OurMode()), -1);
}

TEST_F(WalFactsTest, OurOptionsAcceptTheTornTailOfAKilledProcess) {
  const std::string wal = ReadFile(Wal());
  WriteFile(Wal(), wal.substr(0, wal.size() - 7));
  EXPECT_EQ(Survivors(OurMode()), kWrites - 1);
}

TEST_F(WalFactsTest, TheStrictestModeRefusesTheTornTailOfAKilledProcess) {
  const std::string wal = ReadFile(Wal());
  WriteFile(Wal(), wal.substr(0, wal.size() - 7));
  EXPECT_EQ(Survivors(rocksdb::WALRecoveryMode::kAbsoluteConsistency), -1);
}

TEST(RocksFacts, DefaultsThatAreWrongForAVoter) {
  EXPECT_FALSE(rocksdb::WriteOptions().sync);
  EXPECT_TRUE(SyncedWrite().sync);
  EXPECT_FALSE(SyncedWrite().disableWAL);
  const rocksdb::DBOptions plain;
  const rocksdb::DBOptions ours = MakeDatabaseOptions(RocksTuning(), DieOf);
  EXPECT_EQ(plain.wal_recovery_mode, rocksdb::WALRecoveryMode::kPointInTimeRecovery);
  EXPECT_FALSE(plain.track_and_verify_wals_in_manifest);
  EXPECT_TRUE(ours.track_and_verify_wals_in_manifest);
  EXPECT_GT(plain.max_bgerror_resume_count, 0);
  EXPECT_EQ(ours.max_bgerror_resume_count, 0);
  EXPECT_EQ(ours.recycle_log_file_num, 0u);
  EXPECT_FALSE(ours.avoid_flush_during_recovery);
  EXPECT_TRUE(ours.atomic_flush);
  EXPECT_TRUE(ours.paranoid_checks);
  // A missing table must fail the opening, and torn_tail.cc judges only the newest WAL and a
  // manifest that this start has written.
  EXPECT_FALSE(ours.open_files_async);
  EXPECT_FALSE(ours.async_wal_precreate);
  EXPECT_FALSE(ours.reuse_manifest_on_open);
}

TEST(RocksFacts, AFullMemtableFlushesAllColumnFamiliesWithOurOptions) {
  for (const bool ours : {false, true}) {
    rocksdb::DBOptions options = MakeDatabaseOptions(RocksTuning(), DieOf);
    options.create_if_missing = options.create_missing_column_families = true;
    if (!ours) options.atomic_flush = rocksdb::DBOptions().atomic_flush;
    rocksdb::ColumnFamilyOptions small;
    small.write_buffer_size = 64 << 10;
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    std::unique_ptr<rocksdb::DB> db;
    ASSERT_TRUE(rocksdb::DB::Open(options, FreshPath(ours ? "atomic" : "apart"),
                                  {{"default", small}, {"quiet", small}}, &families, &db)
                    .ok());
    EXPECT_TRUE(db->Put({}, families[1], "k", "v").ok());
    for (const char* key : {"a", "b"})
      EXPECT_TRUE(db->Put({}, families[0], key, std::string(100 << 10, 'v')).ok());
    EXPECT_TRUE(db->WaitForCompact({}).ok());
    std::string tables;
    EXPECT_TRUE(db->GetProperty(families[1], "rocksdb.num-files-at-level0", &tables));
    EXPECT_EQ(tables, ours ? "1" : "0");
    for (rocksdb::ColumnFamilyHandle* family : families)
      EXPECT_TRUE(db->DestroyColumnFamilyHandle(family).ok());
  }
}

// After a rollback, the RocksDB of the last release must read our tables. It reads the formats up
// to 7. From 6 on, a block's checksum covers its file and its place.
TEST(RocksFacts, TablesHaveAFormatThatTheLastReleaseReads) {
  for (const rocksdb::ColumnFamilyDescriptor& family : MakeColumnFamilies(RocksTuning())) {
    const auto* table = family.options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
    EXPECT_EQ(table->format_version, 7u);
  }
}

TEST(RocksFacts, RecycledWalsAreDroppedInTheStrictMode) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.recycle_log_file_num = 4;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(rocksdb::DB::Open(options, FreshPath("recycle"), &db).ok());
  EXPECT_EQ(db->GetDBOptions().recycle_log_file_num, 0u);
}

// A database with our options and two WALs. Flushing is paused, so that the older WAL is still
// needed.
class TwoWalsTest : public ::testing::Test {
 protected:
  TwoWalsTest() : path_(FreshPath("two-wals")), killed_(FreshPath("two-wals-killed")) {
    RocksTuning tuning;
    tuning.log_memtable_bytes = 64 << 10;
    const auto database = OrDie(RocksDatabase::Create(path_, tuning, DieOf));
    EXPECT_TRUE(database->db()->PauseBackgroundWork().ok());
    for (int i = 0; CountWals(path_) < 2; ++i) Write(database.get(), i);
    for (int i = 0; i < 3; ++i) Write(database.get(), 10'000 + i);
    fs::copy(path_, killed_);
    EXPECT_TRUE(database->db()->ContinueBackgroundWork().ok());
  }

  void Write(RocksDatabase* database, int offset) {
    RocksSink sink(database);
    EncodeWriteSet(AppendSet(kPartition, offset, 1, false, 1, 1000), &sink);
    EncodeSyncedNumber(++number_, &sink);
    EXPECT_TRUE(sink.Commit().ok());
  }

  static int CountWals(const std::string& path) {
    int count = 0;
    for (const std::string& file : FilesBelow(path)) {
      if (fs::path(file).extension() == ".log") ++count;
    }
    return count;
  }

  std::string OlderWal() const {
    for (const std::string& file : FilesBelow(killed_)) {
      if (fs::path(file).extension() == ".log") return killed_ + "/" + file;
    }
    return "";
  }

  // Opens a copy without our own checks. Returns the number of its newest write, or 0 if it refuses
  // to open.
  uint64_t NumberOfPlainOpen(bool track) const {
    const std::string copy = FreshPath("two-wals-copy");
    fs::copy(killed_, copy);
    rocksdb::DBOptions options = MakeDatabaseOptions(RocksTuning(), DieOf);
    options.track_and_verify_wals_in_manifest = track;
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    std::unique_ptr<rocksdb::DB> db;
    const auto families = MakeColumnFamilies(RocksTuning());
    if (!rocksdb::DB::Open(options, copy, families, &handles, &db).ok()) return 0;
    std::string value;
    EXPECT_TRUE(db->Get(rocksdb::ReadOptions(), handles[0], kSyncedNumberKey, &value).ok());
    for (rocksdb::ColumnFamilyHandle* handle : handles) {
      EXPECT_TRUE(db->DestroyColumnFamilyHandle(handle).ok());
    }
    return static_cast<uint64_t>(*DecodeNumber({ColumnFamily::kDefault, kSyncedNumberKey}, value));
  }

  // The position of the last record's header: crc (4 bytes), length (2), type (1; 1 is a whole
  // record).
  static constexpr size_t kHeaderSize = 7;
  static size_t LastRecord(const std::string& wal) {
    for (size_t at = wal.size() - kHeaderSize; at > 0; --at) {
      const size_t length = static_cast<unsigned char>(wal[at + 4]) +
                            size_t{256} * static_cast<unsigned char>(wal[at + 5]);
      if (wal[at + 6] == 1 && at + kHeaderSize + length == wal.size()) return at;
    }
    ADD_FAILURE() << "The last record of the WAL was split; choose another size of batches.";
    return 0;
  }

  std::string ReasonOfOurOpen() const {
    return RefusalOf(RocksDatabase::OpenReadOnly(killed_, RocksTuning()));
  }

  const std::string path_;
  const std::string killed_;
  uint64_t number_ = 0;
};

TEST_F(TwoWalsTest, BothAreReplayed) {
  EXPECT_EQ(CountWals(killed_), 2);
  EXPECT_EQ(NumberOfPlainOpen(true), number_);
  EXPECT_EQ(ReasonOfOurOpen(), "none");
}

// RocksDB does not sync the cut when it closes a WAL, so a power cut can bring the zeros back.
TEST_F(TwoWalsTest, AnOlderWalMayKeepItsZerosButNotLoseARecordInThem) {
  std::string wal = ReadWal(OlderWal());
  const size_t last = LastRecord(wal);
  const size_t end = wal.size();
  wal.resize(RocksTuning().wal_step_bytes);
  WriteFile(OlderWal(), wal);
  EXPECT_EQ(NumberOfPlainOpen(true), number_);
  EXPECT_EQ(ReasonOfOurOpen(), "none");
  for (const size_t from : {end - 1, last + kHeaderSize, last}) {
    WriteFile(OlderWal(), wal.replace(from, end - from, end - from, '\0'));
    EXPECT_EQ(ReasonOfOurOpen(), kCorrupt) << from;
  }
}

TEST_F(TwoWalsTest, AMissingWalIsNoticedOnlyWhenTracked) {
  ASSERT_EQ(unlink(OlderWal().c_str()), 0);
  EXPECT_EQ(NumberOfPlainOpen(false), number_)
      << "The WAL has a hole, and the newest write is there anyway.";
  EXPECT_EQ(NumberOfPlainOpen(true), 0u);
  EXPECT_EQ(ReasonOfOurOpen(), kCorrupt);
}

TEST_F(TwoWalsTest, AShortenedOlderWalIsRefused) {
  const std::string wal = ReadWal(OlderWal());
  WriteFile(OlderWal(), wal.substr(0, wal.size() / 2));
  EXPECT_EQ(ReasonOfOurOpen(), kCorrupt);
}

// If the length of a record reaches beyond the file, RocksDB takes the record for an incomplete
// end, even if another WAL follows. It skips the hole, and only the numbers of the writes show it.
TEST_F(TwoWalsTest, AHoleThatTheDatabaseSkipsIsFoundByTheNumbers) {
  const std::string wal = ReadWal(OlderWal());
  const size_t header = LastRecord(wal);
  int stepped_over = 0;
  // The last byte is the type, which the next test damages.
  for (size_t bit = 0; bit < 8 * (kHeaderSize - 1); ++bit) {
    std::string damaged = wal;
    damaged[header + bit / 8] = static_cast<char>(damaged[header + bit / 8] ^ (1 << (bit % 8)));
    WriteFile(OlderWal(), damaged);
    const uint64_t number = NumberOfPlainOpen(true);
    EXPECT_TRUE(number == number_ || number == 0) << "bit " << bit;
    if (number == number_) ++stepped_over;
    EXPECT_EQ(ReasonOfOurOpen(), kCorrupt) << "bit " << bit;
  }
  EXPECT_GT(stepped_over, 0);
}

// RocksDB skips some unknown types, and takes the type of a recycled log for the end of the file.
TEST_F(TwoWalsTest, ARecordOfAnotherTypeIsRefusedBeforeTheDatabaseReadsIt) {
  std::string wal = ReadWal(OlderWal());
  const size_t type = LastRecord(wal) + kHeaderSize - 1;
  for (int value = 5; value < 256; ++value) {
    wal[type] = static_cast<char>(value);
    WriteFile(OlderWal(), wal);
    const auto database = RocksDatabase::OpenReadOnly(killed_, RocksTuning());
    ASSERT_EQ(RefusalOf(database), kCorrupt) << value;
    EXPECT_TRUE(database.error().message.contains("corrupt record")) << database.error();
  }
}

// With a limit a compaction does not start. It must not fail either, because the handler would end
// the process.
TEST(RocksFacts, ALimitedCompactionWaits) {
  const auto database = OrDie(RocksDatabase::Create(FreshPath("limit"), RocksTuning(), DieOf));
  rocksdb::DB* db = database->db();
  rocksdb::ColumnFamilyHandle* log = database->handle(ColumnFamily::kLog);
  for (int table = 0; table < 3; ++table) {
    for (int i = 0; i < 1'000; ++i) {
      ASSERT_TRUE(db->Put({}, log, std::to_string(i), std::string(100, 'v')).ok());
    }
    ASSERT_TRUE(db->Flush({}, log).ok());
  }
  const auto tables = [db] {
    std::vector<rocksdb::LiveFileMetaData> files;
    db->GetLiveFilesMetaData(&files);
    return files.size();
  };
  const size_t before = tables();
  database->LimitCompactions(1'000);
  EXPECT_FALSE(db->CompactRange({}, log, nullptr, nullptr).ok());
  EXPECT_EQ(tables(), before);
  database->LimitCompactions(100'000'000);
  EXPECT_TRUE(db->CompactRange({}, log, nullptr, nullptr).ok());
  EXPECT_LT(tables(), before);
}

// A database that may resume by itself accepts writes again after a failed sync, as if nothing had
// happened. With our options the listener ends the process first (see above).
TEST(RocksFacts, APlainDatabaseResumesByItselfAfterAFailedSync) {
  const PowerCutEnv env;
  rocksdb::Options options;
  options.create_if_missing = true;
  options.env = env.env.get();
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(rocksdb::DB::Open(options, FreshPath("resume"), &db).ok());
  ASSERT_TRUE(db->Put(SyncedWrite(), "a", "1").ok());
  env.file_system->FailTableSyncs(true);
  EXPECT_FALSE(db->Flush(rocksdb::FlushOptions()).ok());
  EXPECT_FALSE(db->Put(SyncedWrite(), "b", "2").ok());
  env.file_system->FailTableSyncs(false);
  EXPECT_TRUE(AwaitTrue([&db] { return db->Put(SyncedWrite(), "b", "2").ok(); }));
}

}  // namespace
}  // namespace quorum::storage
