#include "storage/rocksdb/fsync_reports.h"

#include <rocksdb/file_system.h>

#include <string>
#include <utility>

#include "storage/directory/log_writer_thread.h"

namespace quorum::storage {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

// Reports the start of an fsync, and its end.
struct FsyncReport {
  FsyncReport() { LogWriterThread::NoteFsync(); }
  ~FsyncReport() { LogWriterThread::NoteFsync(); }
};

class ReportingFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    const FsyncReport report;
    return target()->Sync(options, debug);
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    const FsyncReport report;
    return target()->Fsync(options, debug);
  }
};

class ReportingDirectory : public rocksdb::FSDirectoryWrapper {
 public:
  using FSDirectoryWrapper::FSDirectoryWrapper;

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& reason) override {
    const FsyncReport report;
    return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, reason);
  }
};

class ReportingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "ReportingFileSystem"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<ReportingFile>(std::move(*file));
    return status;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory,
                        IODebugContext* debug) override {
    IOStatus status = target()->NewDirectory(path, options, directory, debug);
    if (status.ok()) *directory = std::make_unique<ReportingDirectory>(std::move(*directory));
    return status;
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> ReportFsyncs(rocksdb::Env* env) {
  return rocksdb::NewCompositeEnv(std::make_shared<ReportingFileSystem>(env->GetFileSystem()));
}

}  // namespace quorum::storage
