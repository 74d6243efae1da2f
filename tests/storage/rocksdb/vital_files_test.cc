// What VitalFiles takes for a lost WAL, with the real database.

#include "storage/rocksdb/vital_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

class VitalFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    FormatOrDie(directory_);
    ASSERT_FALSE(RocksDatabase::Open(DatabasePath(directory_), RocksTuning(), DieOf, &database_));
    files_ = std::make_unique<VitalFiles>(directory_, database_.get());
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

}  // namespace
}  // namespace quorum::storage
