#include "storage/rocksdb/prepared_wal.h"

#include <rocksdb/file_system.h>

#include <string>
#include <utility>

#include "absl/strings/match.h"

namespace quorum::storage {
namespace {

class PreparedWal : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  PreparedWal(std::unique_ptr<rocksdb::FSWritableFile> file, size_t step_bytes, std::string path,
              WrittenFiles* written)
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
    if (status.ok() && !std::exchange(has_record_, true)) written_.NoteFirstRecord(path_);
    return status;
  }

  const std::string path_;
  WrittenFiles& written_;
  bool has_record_ = false;
};

class PreparingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PreparingFileSystem(const std::shared_ptr<rocksdb::FileSystem>& files, size_t step_bytes,
                      WrittenFiles* written)
      : FileSystemWrapper(files), step_bytes_(step_bytes), written_(written) {}

  const char* Name() const override { return "PreparingFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    const absl::string_view name = absl::string_view(path).substr(path.rfind('/') + 1);
    const bool is_wal = absl::EndsWith(name, ".log");
    const bool is_manifest = absl::StartsWith(name, "MANIFEST-");
    if (is_manifest && written_->is_sealed()) {
      return rocksdb::IOStatus::IOError(path, "would name tables that the folder lacks");
    }
    rocksdb::FileOptions chosen = options;
    if (is_wal) chosen.fallocate_with_keep_size = false;
    rocksdb::IOStatus status = target()->NewWritableFile(path, chosen, file, debug);
    if (status.ok() && is_manifest) written_->NoteNewManifest(path);
    if (!status.ok() || !is_wal) return status;
    written_->NoteNewWal(path);
    *file = std::make_unique<PreparedWal>(std::move(*file), step_bytes_, path, written_);
    return status;
  }

  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->RenameFile(from, to, options, debug);
    if (status.ok() && absl::EndsWith(to, "/CURRENT")) written_->NoteInstalled();
    return status;
  }

  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (!written_->manifest().IsDisplaced()) return target()->DeleteFile(path, options, debug);
    return rocksdb::IOStatus::IOError(path, "is kept, because the open manifest is lost");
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
  WrittenFiles* const written_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> PrepareWals(rocksdb::Env* env, size_t step_bytes,
                                          WrittenFiles* written) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<PreparingFileSystem>(env->GetFileSystem(), step_bytes, written));
}

}  // namespace quorum::storage
