// The image store with its threads, real files and RocksDB.

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "base/log/record_codec.h"
#include "gtest/gtest.h"
#include "storage/directory/read_only_store.h"
#include "storage/rocksdb/rocks_engine.h"
#include "storage/rocksdb/rocks_store.h"
#include "tests/storage/rocksdb/store_harness.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {

namespace {

// Calls `start` with a callback, and waits for its argument.
template <typename T, typename Start>
absl::StatusOr<T> Await(Start start) {
  const auto promise = std::make_shared<std::promise<absl::StatusOr<T>>>();
  auto future = promise->get_future();
  start([promise](absl::StatusOr<T> result) { promise->set_value(std::move(result)); });
  return future.get();
}

class RealImages : public testing::Test {
 protected:
  RealImages() {
    FormatOrDie(directory_);
    Reopen();
    WriteAndWait(store_.get(), BirthSet(kPartition));
    RecordsBuilder records;
    for (int key = 0; key < 3000; ++key) {
      records.Add(RecordFields{absl::StrCat(key), std::string(1000, 'v'), {}, std::nullopt});
    }
    const RecordBatch batch = RecordBatch::Seal(kPartition, Offset(0), Epoch(1), records.Finish(1));
    WriteAndWait(store_.get(), WriteSet{{PutFormatLevel{kFormatLevelMin},
                                         PutLeaderEpoch{kPartition, Epoch(1), Offset(0)},
                                         AppendBatch{kPartition, batch}}});
  }

  std::vector<RecoveredImage> Reopen() {
    store_.reset();
    StoreOptions options = MakeOptions(directory_);
    options.images.sync_bytes = 1 << 20;
    store_ = OpenOrDie(options);
    const RecoveredReplica* replica = FindReplica(store_->recovered(), kPartition);
    return replica == nullptr ? std::vector<RecoveredImage>() : replica->images;
  }
  absl::StatusOr<ImageId> Fold() {
    return Await<ImageId>([&](auto done) { store_->images()->Fold(request_, done); });
  }
  absl::StatusOr<std::string> Read(const ImageId& image) {
    return Await<std::string>(
        [&](auto done) { store_->images()->ReadImage(kPartition, image, 0, SIZE_MAX, {}, done); });
  }
  ImageWriteProgress Write(const ImageId& image, uint64_t position, const std::string& bytes) {
    const auto start = [&](auto done) {
      store_->images()->Write(kPartition, image, position, bytes, done);
    };
    return Await<ImageWriteProgress>(start).value();
  }
  std::string Verify() {
    store_.reset();
    const auto error =
        VerifyDirectory(directory_, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
    return error.has_value() ? error->reason : "sound";
  }

  const std::string directory_ = FreshPath("images");
  const std::string folder_ = directory_ + "/images";
  const FoldRequest request_{kPartition, {}, Offset(0), Offset(3000), kFoldVersion, 0};
  std::unique_ptr<RocksStore> store_;
};

TEST_F(RealImages, Download_AcrossARestart_IsHeldAndGivesItsSpaceBack) {
  EXPECT_FALSE(FileExists(folder_));
  const ImageId image = Fold().value();
  const std::string bytes = Read(image).value();
  const std::string path = folder_ + "/" + FilesBelow(folder_).at(0);
  store_->images()->Delete(kPartition, image);
  EXPECT_TRUE(AwaitTrue([&] { return !FileExists(path); }));
  EXPECT_EQ(store_->ImageBytes(), 0u);

  Write(image, 0, bytes.substr(0, 1'100'000));
  Write(image, 1'100'000, bytes.substr(1'100'000, 300'000));
  WriteFile(folder_ + "/stray.image", "x");
  EXPECT_FALSE(Reopen().at(0).held);
  EXPECT_EQ(FilesBelow(folder_).size(), 1u);
  ASSERT_EQ(Write(image, 0, "").position, 1u << 20);
  EXPECT_TRUE(Write(image, 1 << 20, bytes.substr(1 << 20)).held);
  EXPECT_TRUE(Reopen().at(0).held);
  EXPECT_EQ(DigestOf(Read(image).value()), image.digest);
  EXPECT_EQ(store_->ImageBytes(), image.size);
}

TEST_F(RealImages, Damage_OfAFile_IsFoundByVerifyReadAndStart) {
  const ImageId image = Fold().value();
  WriteAndWait(store_.get(), WriteSet{{TrimLog{kPartition, {nullptr, image}, Offset(0), 0}}});
  EXPECT_EQ(Verify(), "sound");
  const std::string path = folder_ + "/" + FilesBelow(folder_).at(0);
  std::string bytes = ReadFile(path);
  bytes[2'000'000] ^= 1;
  WriteFile(path, bytes);
  EXPECT_EQ(Verify(), kCorrupt);
  Reopen();
  EXPECT_TRUE(absl::IsNotFound(Read(image).status()));
  WriteFile(path, "short");
  EXPECT_TRUE(absl::IsNotFound(Read(image).status()));
  EXPECT_TRUE(Reopen().empty());
  // The start still names the image.
  EXPECT_EQ(Verify(), kCorrupt);
}

TEST_F(RealImages, Fold_WithoutRoomOrFolder_FailsUntilThatIsMended) {
  store_->KeepFreeOfImages(UINT64_MAX);
  EXPECT_TRUE(absl::IsResourceExhausted(Fold().status()));
  store_->KeepFreeOfImages(0);
  WriteFile(folder_, "a file in the place of the folder");
  EXPECT_TRUE(absl::IsUnavailable(Fold().status()));
  ASSERT_EQ(std::remove(folder_.c_str()), 0);
  EXPECT_TRUE(Fold().ok());
}

TEST_F(RealImages, Close_WhileCallsWait_AnswersEachOnce) {
  const ImageId image = Fold().value();
  std::atomic<int> answers{0};
  const auto count = [&answers](const auto& result) {
    EXPECT_TRUE(result.ok() || absl::IsCancelled(result.status())) << result.status();
    ++answers;
  };
  for (int i = 0; i < 100; ++i) {
    store_->images()->Fold(request_, count);
    store_->images()->ReadImage(kPartition, image, 0, 1000, {}, count);
    store_->images()->Write(kPartition, {ImageKind::kUpload, Offset(i), 1, DigestOf("x")}, 0, "x",
                            count);
  }
  EXPECT_EQ(Verify(), "sound");
  EXPECT_EQ(answers, 300);
}

}  // namespace

}  // namespace quorum::storage
