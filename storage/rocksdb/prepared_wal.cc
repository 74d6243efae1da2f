#include "storage/rocksdb/prepared_wal.h"

#include <rocksdb/file_system.h>

#include <string>
#include <utility>

#include "absl/strings/match.h"

namespace quorum::storage {
namespace {

class PreparedWal : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  PreparedWal(std::unique_ptr<rocksdb::FSWritableFile> file, size_t step_bytes)
      : FSWritableFileOwnerWrapper(std::move(file)) {
    target()->SetPreallocationBlockSize(step_bytes);
  }

  // RocksDB asks for the size of a memtable. A start would have to read all those zeros.
  void SetPreallocationBlockSize(size_t /*size*/) override {}
};

class PreparingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PreparingFileSystem(const std::shared_ptr<rocksdb::FileSystem>& files, size_t step_bytes)
      : FileSystemWrapper(files), step_bytes_(step_bytes) {}

  const char* Name() const override { return "PreparingFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (!absl::EndsWith(path, ".log")) return target()->NewWritableFile(path, options, file, debug);
    rocksdb::FileOptions growing = options;
    growing.fallocate_with_keep_size = false;
    rocksdb::IOStatus status = target()->NewWritableFile(path, growing, file, debug);
    if (status.ok()) *file = std::make_unique<PreparedWal>(std::move(*file), step_bytes_);
    return status;
  }

  // RocksDB splits a record that exceeds its buffer at any byte. The kernel could write a sector
  // between the two parts, and a power cut would leave a half of that sector, which looks like
  // damage (torn_tail.cc). The buffer grows only to the size of the largest record.
  rocksdb::FileOptions OptimizeForLogWrite(const rocksdb::FileOptions& options,
                                           const rocksdb::DBOptions& database) const override {
    return Unsplit(target()->OptimizeForLogWrite(options, database));
  }
  rocksdb::FileOptions OptimizeForManifestWrite(
      const rocksdb::FileOptions& options) const override {
    return Unsplit(target()->OptimizeForManifestWrite(options));
  }

 private:
  static rocksdb::FileOptions Unsplit(rocksdb::FileOptions options) {
    options.writable_file_max_buffer_size = size_t{1} << 30;
    return options;
  }

  const size_t step_bytes_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> PrepareWals(rocksdb::Env* env, size_t step_bytes) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<PreparingFileSystem>(env->GetFileSystem(), step_bytes));
}

}  // namespace quorum::storage
