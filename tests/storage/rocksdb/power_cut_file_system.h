// PowerCutFileSystem: the real file system, with a record of what was synced. A test can copy a
// directory as a power cut would leave it, and can make syncs fail.
//
// A file has the content of its last sync, and a directory has the names of its last sync. CopyTorn
// adds random parts of what came later: any of the sectors, any size, and a prefix of the changes
// of names, because a journal keeps those in order. No sync reaches the real disk.

#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "base/prng.h"

namespace quorum::storage {

class PowerCutFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PowerCutFileSystem();

  const char* Name() const override { return "PowerCutFileSystem"; }

  // Takes over the files in `directory` as synced, except for the bytes of WALs if `killed`.
  void Adopt(const std::string& directory, bool killed);

  // Creates `target`, which must not exist, with the durable content of `directory`.
  void CopyDurable(const std::string& directory, const std::string& target);
  // As above, with random parts of what was not synced.
  void CopyTorn(const std::string& directory, const std::string& target, Prng* prng);
  // As above, with all that was written, as after a kill. For `heir` the same parts are not synced.
  void CopyCached(const std::string& directory, const std::string& target,
                  PowerCutFileSystem* heir);

  // From now on each sync of a WAL fails. After FailWalSyncs(false) syncs succeed again, but bytes
  // that were written before stay lost, as with a kernel that has dropped the pages.
  void FailWalSyncs(bool fail) { fail_wal_syncs_ = fail; }
  // As above, for tables and blob files.
  void FailTableSyncs(bool fail) { fail_table_syncs_ = fail; }

  // While held, syncs of a WAL do not return, as with a hanging disk.
  void HoldWalSyncs(bool hold);
  // Called after each sync of a file or directory, on the thread that syncs.
  void SetObserver(std::function<void()> observer);
  // Called before each sync of a file or directory, on the thread that syncs.
  void SetObserverBefore(std::function<void()> observer);
  // Called after each write to a file, on the thread that writes.
  void SetWriteObserver(std::function<void()> observer);

  bool SyncFails(const std::string& path) const;
  // Tells the observer, and waits while the syncs of `path` are held.
  void BeforeSync(const std::string& path);
  void CountWrite(const std::string& path, absl::string_view bytes);
  void CountTruncation(const std::string& path, uint64_t size);
  void CountSync(const std::string& path);
  void CountDirectorySync(const std::string& directory);

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus NewDirectory(const std::string& directory, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* result,
                                 rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;
  rocksdb::IOStatus RenameFile(const std::string& source, const std::string& target,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override;

 private:
  struct File {
    std::string Cached() const;
    std::string Torn(Prng* prng) const;

    std::string synced;
    std::string written;
    // A prepared file is larger than the bytes that were written to it.
    size_t size = 0;
    // The ends of the write calls since the last sync. The disk may get a sector between two calls.
    std::vector<size_t> write_ends;
  };
  // File names with their indexes in files_.
  using Names = std::map<std::string, size_t>;

  // Records a change of the directory that holds `path`, and returns the names to change.
  Names& ChangeNames(const std::string& path) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  File& FileAt(const std::string& path) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::vector<File> files_ ABSL_GUARDED_BY(mutex_);
  // For each directory its names at the last sync, and after each later change.
  std::map<std::string, std::vector<Names>> directories_ ABSL_GUARDED_BY(mutex_);
  // The deleted files by their paths, because a file that is still open can be written.
  Names unlinked_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> observer_;
  std::function<void()> observer_before_;
  std::function<void()> write_observer_;
  CondVar released_;
  bool held_ ABSL_GUARDED_BY(mutex_) = false;
  std::atomic<bool> fail_wal_syncs_{false};
  std::atomic<bool> fail_table_syncs_{false};
};

// An Env over a PowerCutFileSystem.
struct PowerCutEnv {
  PowerCutEnv()
      : file_system(std::make_shared<PowerCutFileSystem>()),
        env(rocksdb::NewCompositeEnv(file_system)) {}

  const std::shared_ptr<PowerCutFileSystem> file_system;
  const std::unique_ptr<rocksdb::Env> env;
};

}  // namespace quorum::storage
