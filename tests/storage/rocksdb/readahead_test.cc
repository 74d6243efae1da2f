// Each batch is a blob, so a replay of small batches depends on the kernel's readahead.

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

struct BlobHints {
  std::atomic<int> opened = 0;
  std::atomic<int> random = 0;
};

class HintedFile : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  HintedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, BlobHints* hints)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), hints_(hints) {
    ++hints_->opened;
  }

  void Hint(AccessPattern pattern) override { hints_->random += pattern == kRandom; }

 private:
  BlobHints* const hints_;
};

class HintCountingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  explicit HintCountingFileSystem(BlobHints* hints)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), hints_(hints) {}
  const char* Name() const override { return "HintCountingFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
    if (status.ok() && absl::EndsWith(path, ".blob")) {
      *file = std::make_unique<HintedFile>(std::move(*file), hints_);
    }
    return status;
  }

 private:
  BlobHints* const hints_;
};

TEST(ReadaheadTest, StaysOnForBlobFiles) {
  const std::string directory = FreshPath("data");
  FormatOrDie(directory);
  BlobHints hints;
  const auto env = rocksdb::NewCompositeEnv(std::make_shared<HintCountingFileSystem>(&hints));
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.get();
  auto store = OpenOrDie(options);
  WriteAndWait(store.get(), BirthSet(kPartition));
  WriteAndWait(store.get(), AppendSet(kPartition, 0, 1, true, 1, 3'000));
  store.reset();
  // This start flushes the WAL to a blob file.
  store = OpenOrDie(options);
  ASSERT_TRUE(ReadAndWait(store.get(), kPartition, Offset(0), Offset(1)).ok());
  EXPECT_GT(hints.opened, 0);
  EXPECT_EQ(hints.random, 0);
}

}  // namespace
}  // namespace quorum::storage
