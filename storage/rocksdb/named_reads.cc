#include "storage/rocksdb/named_reads.h"

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <utility>

#include "rocksdb/system_clock.h"

namespace quorum::storage {
namespace {

// Shared, so that a read does not copy the path, and the path is valid after the file was closed.
using Name = std::shared_ptr<const std::string>;

thread_local Name last_name;

constexpr uint64_t kCacheAgeSecondsMax = 600;

thread_local int cold_readers = 0;

class NamedFile : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  NamedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, const std::string& name,
            uint64_t written_at)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        name_(std::make_shared<const std::string>(name)),
        cached_since_(written_at) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    last_name = name_;
    if (cold_readers > 0) DropOldCache();
    return target()->Read(offset, size, options, result, scratch, debug);
  }

 private:
  void DropOldCache() const {
    const uint64_t now = rocksdb::SystemClock::Default()->NowMicros() / 1'000'000;
    // If the clock went back, the difference wraps around, and the cache goes too.
    if (now - cached_since_ < kCacheAgeSecondsMax) return;
    cached_since_ = now;
    // After a failure the read still returns checked bytes.
    target()->InvalidateCache(0, 0).PermitUncheckedError();
  }

  const Name name_;
  // In seconds since the Unix epoch.
  mutable std::atomic<uint64_t> cached_since_;
};

class NamingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "NamingFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(name, options, &file, debug);
    if (!status.ok()) return status;
    uint64_t written_at = 0;
    if (!GetFileModificationTime(name, options.io_options, &written_at, debug).ok()) written_at = 0;
    *result = std::make_unique<NamedFile>(std::move(file), name, written_at);
    return status;
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> NameReads(rocksdb::Env* env) {
  return rocksdb::NewCompositeEnv(std::make_shared<NamingFileSystem>(env->GetFileSystem()));
}

std::string LastFileRead() { return last_name == nullptr ? "" : *last_name; }

ColdReads::ColdReads() { ++cold_readers; }

ColdReads::~ColdReads() { --cold_readers; }

}  // namespace quorum::storage
