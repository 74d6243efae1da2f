#include "storage/rocksdb/prepared_wal.h"

#include <rocksdb/file_system.h>

#include <string>
#include <utility>

#include "absl/strings/match.h"

namespace quorum::storage {
namespace {

std::string FileNameOf(const std::string& path) { return path.substr(path.rfind('/') + 1); }

class PreparedWal : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  PreparedWal(std::unique_ptr<rocksdb::FSWritableFile> file, size_t step_bytes, std::string path,
              WrittenWal* written)
      : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)), written_(*written) {
    target()->SetPreallocationBlockSize(step_bytes);
  }

  // RocksDB asks for the size of a memtable. A start would have to read all those zeros.
  void SetPreallocationBlockSize(size_t /*size*/) override {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    return NoteWrite(target()->Append(data, options, debug));
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& verification,
                           rocksdb::IODebugContext* debug) override {
    return NoteWrite(target()->Append(data, options, verification, debug));
  }

 private:
  rocksdb::IOStatus NoteWrite(rocksdb::IOStatus status) {
    if (status.ok() && !std::exchange(has_record_, true)) written_.Set(path_);
    return status;
  }

  const std::string path_;
  WrittenWal& written_;
  bool has_record_ = false;
};

class PreparingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PreparingFileSystem(const std::shared_ptr<rocksdb::FileSystem>& files, size_t step_bytes,
                      WrittenWal* written)
      : FileSystemWrapper(files), step_bytes_(step_bytes), written_(written) {}

  const char* Name() const override { return "PreparingFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (!absl::EndsWith(path, ".log")) return target()->NewWritableFile(path, options, file, debug);
    rocksdb::FileOptions growing = options;
    growing.fallocate_with_keep_size = false;
    rocksdb::IOStatus status = target()->NewWritableFile(path, growing, file, debug);
    if (!status.ok()) return status;
    *file = std::make_unique<PreparedWal>(std::move(*file), step_bytes_, path, written_);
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
  WrittenWal* const written_;
};

}  // namespace

void WrittenWal::Set(const std::string& path) {
  MutexLock lock(&mutex_);
  name_ = FileNameOf(path);
}

bool WrittenWal::Is(const std::string& path) const {
  MutexLock lock(&mutex_);
  return name_ == FileNameOf(path);
}

std::unique_ptr<rocksdb::Env> PrepareWals(rocksdb::Env* env, size_t step_bytes,
                                          WrittenWal* written) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<PreparingFileSystem>(env->GetFileSystem(), step_bytes, written));
}

}  // namespace quorum::storage
