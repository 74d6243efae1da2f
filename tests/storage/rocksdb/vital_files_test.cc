// What VitalFiles takes for a lost file, with the real database.

#include "storage/rocksdb/vital_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

class VitalFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    FormatOrDie(directory_);
    database_ = OrDie(RocksDatabase::Open(DatabasePath(directory_), RocksTuning(), DieOf));
    files_ = std::make_unique<VitalFiles>(directory_, database_.get(),
                                          IdentityOfPath(FloorPath(directory_)));
  }

  void Write() {
    RocksSink sink(database_.get());
    sink.Put(ColumnFamily::kDefault, "key", "value");
    sink.Put(ColumnFamily::kLog, "key", "value");
    ASSERT_TRUE(sink.Commit().ok());
  }

  void FlushLog() {
    ASSERT_TRUE(database_->db()->Flush({}, database_->handle(ColumnFamily::kLog)).ok());
  }

  // As `mv` does between two file systems.
  static void MoveByCopy(const std::string& from, const std::string& to) {
    std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
    std::filesystem::remove_all(from);
  }

  const std::string directory_ = FreshPath("data");
  std::unique_ptr<RocksDatabase> database_;
  std::unique_ptr<VitalFiles> files_;
};

// RocksDB begins a new WAL before it has switched all memtables. The flush of a single family makes
// that state last.
TEST_F(VitalFilesTest, ANewWalIsNotLostWhileMemtablesHoldTheRecordsOfTheOldOne) {
  Write();
  const std::string old_wal = NewestFile(directory_, ".log");
  FlushLog();
  ASSERT_NE(NewestFile(directory_, ".log"), old_wal);
  EXPECT_EQ(files_->FindLost(), std::vector<std::string>());
}

TEST_F(VitalFilesTest, AWalThatIsTruncatedBeforeTheFirstLookAtItIsLost) {
  Write();
  FlushLog();
  Write();
  const std::string wal = NewestFile(directory_, ".log");
  std::filesystem::resize_file(wal, 0);
  EXPECT_EQ(files_->FindLost(), std::vector<std::string>{wal});
  Write();
  EXPECT_EQ(files_->FindLost(), std::vector<std::string>{wal}) << "the write has left a hole";
}

TEST_F(VitalFilesTest, ACopyIsNotTheOpenFileEvenAfterALookThatFoundNone) {
  Write();
  const std::string wal = NewestFile(directory_, ".log");
  const std::string manifest = database_->written_files().manifest().path;
  const std::string away = FreshPath("away");
  MoveByCopy(directory_, away);
  ASSERT_FALSE(files_->FindLost().empty());
  MoveByCopy(away, directory_);
  EXPECT_EQ(files_->FindLost(), (std::vector{FloorPath(directory_), wal, manifest}));
}

TEST_F(VitalFilesTest, ARenameBringsEveryFileBack) {
  Write();
  const std::string away = FreshPath("away");
  std::filesystem::rename(directory_, away);
  ASSERT_FALSE(files_->FindLost().empty());
  std::filesystem::rename(away, directory_);
  EXPECT_EQ(files_->FindLost(), std::vector<std::string>());
}

TEST_F(VitalFilesTest, ACurrentThatNamesAnotherManifestIsLost) {
  const std::string current = DatabasePath(directory_) + "/CURRENT";
  WriteFile(current, "MANIFEST-000001\n");
  EXPECT_EQ(files_->FindLost(), std::vector<std::string>{current});
}

TEST_F(VitalFilesTest, NoFlushOrCompactionDeletesAFileOfACopy) {
  Write();
  FlushLog();
  Write();
  const std::string away = FreshPath("away");
  MoveByCopy(directory_, away);
  std::filesystem::create_directory_symlink(away, directory_);
  std::vector<std::filesystem::path> copied;
  for (const auto& file : std::filesystem::directory_iterator(away + "/db")) copied.push_back(file);
  rocksdb::CompactRangeOptions whole;
  whole.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  for (const ColumnFamily family : kColumnFamilies) {
    ASSERT_TRUE(
        database_->db()->CompactRange(whole, database_->handle(family), nullptr, nullptr).ok());
  }
  for (const auto& file : copied) EXPECT_TRUE(std::filesystem::exists(file)) << file;
}

}  // namespace
}  // namespace quorum::storage
