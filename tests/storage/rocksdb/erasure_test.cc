// With an ErasureRule, the bytes of deleted batches and images leave all files of the real store.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/digest.h"
#include "storage/api/log_writer.h"
#include "tests/storage/rocksdb/store_harness.h"
#include "tests/storage/start_fixtures.h"

namespace quorum::storage {
namespace {

class ErasureTest : public ::testing::Test {
 protected:
  static constexpr int kNeighbours = 40;

  ErasureTest() : directory_(FreshPath("data")), options_(MakeOptions(directory_)) {
    FormatOrDie(directory_);
    options_.tuning.log_memtable_bytes = 1 << 20;
    options_.collector.delay = std::chrono::milliseconds(10);
    options_.collector.move_bytes = 1 << 20;
    Restart();
    WriteAndWait(store_.get(), BirthSet(kPartition));
    WriteAndWait(store_.get(), BirthSet(kOtherPartition));
  }

  void Restart() {
    store_.reset();
    store_ = OpenOrDie(options_);
  }

  // The batch shares the newest file with a live one, so its room is not worth a move.
  std::string AppendSecret() {
    for (int i = 0; i < kNeighbours; ++i) {
      WriteSet set = AppendSet(kOtherPartition, i, 1, i == 0, 1, 100'000);
      if (i + 1 == kNeighbours) {
        set.writes.push_back(PutLeaderEpoch{kPartition, Epoch(1), Offset(0)});
        set.writes.push_back(AppendBatch{kPartition, MakeBatch(kPartition, 0, 1)});
        set.writes.push_back(AppendBatch{kPartition, MakeBatch(kPartition, 1, 1)});
      }
      WriteAndWait(store_.get(), set);
    }
    return std::string(MakeBatch(kPartition, 0, 1).bytes());
  }

  void Trim() { WriteAndWait(store_.get(), TrimSet(kPartition, StartAt(2, 1))); }
  void SetRule() { store_->writer()->SetErasure({kPartition, std::chrono::milliseconds(50)}); }

  bool IsInFiles(const std::string& bytes) const {
    const std::vector<std::string> names = FilesBelow(DatabasePath(directory_));
    const auto has = [&](const std::string& name) {
      return ReadFile(DatabasePath(directory_) + "/" + name).find(bytes) != std::string::npos;
    };
    // The bytes may have moved to a new file meanwhile.
    return std::any_of(names.begin(), names.end(), has) ||
           names != FilesBelow(DatabasePath(directory_));
  }

  void ExpectErased(const std::string& bytes) const {
    EXPECT_TRUE(AwaitTrue([&] { return !IsInFiles(bytes); }));
  }

  void ExpectNeighbours() {
    const ReadResult read =
        ReadAndWait(store_.get(), kOtherPartition, Offset(0), Offset(kNeighbours));
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(read->size(), size_t{kNeighbours});
  }

  const std::string directory_;
  StoreOptions options_;
  std::unique_ptr<RocksStore> store_;
};

TEST_F(ErasureTest, ATrimmedBatchLeavesASharedBlobFile) {
  const std::string secret = AppendSecret();
  Restart();
  ASSERT_TRUE(IsInFiles(secret));
  SetRule();
  Trim();
  ExpectErased(secret);
  ExpectNeighbours();
}

TEST_F(ErasureTest, ATrimmedBatchLeavesTheWal) {
  const std::string secret = AppendSecret();
  ASSERT_TRUE(IsInFiles(secret));
  SetRule();
  Trim();
  ExpectErased(secret);
}

TEST_F(ErasureTest, WhatWasDeletedBeforeARestartIsErasedAfterIt) {
  const std::string secret = AppendSecret();
  Restart();
  Trim();
  ASSERT_TRUE(AwaitTrue([this] { return store_->MeasureUse().blobs_garbage > 0; }));
  Restart();
  ASSERT_TRUE(IsInFiles(secret)) << "without a rule, the batch is not worth a move";
  store_->writer()->SetErasure({kPartition, std::chrono::hours(1), /*erase_now=*/true});
  ExpectErased(secret);
  ExpectNeighbours();
}

// A kill during a flush or a compaction leaves such a file, whose number the manifest has not seen.
TEST_F(ErasureTest, AStartDeletesTheBlobFilesThatWereNotFinished) {
  const std::string secret = AppendSecret();
  Restart();
  store_.reset();
  const std::string whole = ReadFile(NewestFile(directory_, ".blob"));
  const std::string cut = whole.substr(0, whole.size() - 1);
  ASSERT_NE(cut.find(secret), std::string::npos);
  const std::string path = DatabasePath(directory_);
  WriteFile(path + "/000998.blob", "");
  WriteFile(path + "/000999.blob", cut);

  Restart();
  EXPECT_FALSE(FileExists(path + "/000998.blob"));
  EXPECT_FALSE(FileExists(path + "/000999.blob"));
  // Otherwise the start could delete a file that a compaction has just begun.
  EXPECT_GT(NewestFile(directory_, ".log"), path + "/000999");
  SetRule();
  Trim();
  ExpectErased(secret);
  ExpectNeighbours();
}

TEST_F(ErasureTest, ADeletedImageLeavesTheTables) {
  const std::string secret = "the bytes of a small image";
  const ImageId image{ImageKind::kFold, Offset(5), secret.size(), DigestOf(secret)};
  store_->images()->Write(kPartition, image, 0, secret, [](const auto&) {});
  ASSERT_TRUE(AwaitTrue([&] { return store_->ImageBytes() > 0 && IsInFiles(secret); }));
  Restart();
  ASSERT_TRUE(IsInFiles(secret));
  SetRule();
  store_->images()->Delete(kPartition, image);
  ExpectErased(secret);
}

}  // namespace
}  // namespace quorum::storage
