// PowerCutFileSystem: the real file system, with a record of what was synced. A test can copy a
// directory as a power cut would leave it, and can make syncs fail.
//
// After a power cut a file has the bytes up to its last sync, and the size of that moment. A new
// name or a rename survives if its directory was synced afterwards. An unlink always survives.
// CopyTorn also keeps random parts of the bytes that were not synced.

#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "service/base/mutex.h"
#include "service/base/prng.h"

namespace quorum::storage {

class PowerCutFileSystem : public rocksdb::FileSystemWrapper {
 public:
  PowerCutFileSystem();

  const char* Name() const override { return "PowerCutFileSystem"; }

  // Takes over the files that a killed process has left in `directory`. Their names count as
  // synced, and so do all bytes except those of WALs.
  void AdoptKilled(const std::string& directory);

  // Creates `target`, which must not exist, with the durable content of `directory`.
  void CopyDurable(const std::string& directory, const std::string& target);
  // As above, but each file has its current size. Each sector that is not synced either survives or
  // reads as zeros, at random.
  void CopyTorn(const std::string& directory, const std::string& target, Prng* prng);

  // From now on each sync of a WAL fails. After FailWalSyncs(false) syncs succeed again, but bytes
  // that were written before stay lost, as with a kernel that has dropped the pages.
  void FailWalSyncs(bool fail) { fail_wal_syncs_ = fail; }
  // As above, for tables and blob files.
  void FailTableSyncs(bool fail) { fail_table_syncs_ = fail; }

  // While held, syncs of a WAL do not return, as with a hanging disk.
  void HoldWalSyncs(bool hold);
  // Called after each sync of a file or directory, on the thread that syncs.
  void SetObserver(std::function<void()> observer);
  // Called before each sync of a file, on the thread that syncs.
  void SetObserverBefore(std::function<void()> observer);

  bool SyncFails(const std::string& path) const;
  // Tells the observer, and waits while the syncs of `path` are held.
  void BeforeSync(const std::string& path);
  void CountWrite(const std::string& path, size_t bytes);
  void CountSync(const std::string& path);
  void CountDirectorySync(const std::string& directory);

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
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
    // A prepared file is larger than the bytes that were written to it.
    uint64_t written_bytes = 0;
    uint64_t synced_bytes = 0;
    uint64_t synced_size = 0;
    bool durable_name = false;
    // The content of the file under this name before a rename that is not durable yet.
    std::string old_content;
    bool has_old_content = false;
  };

  // Copies the surviving content of each file of `directory`. `content` returns it for a file whose
  // name is durable.
  void CopyNamed(const std::string& directory, const std::string& target,
                 const std::function<std::string(const std::string& path, const File&)>& content)
      ABSL_LOCKS_EXCLUDED(mutex_);

  mutable Mutex mutex_;
  std::map<std::string, File> files_ ABSL_GUARDED_BY(mutex_);
  std::function<void()> observer_;
  std::function<void()> observer_before_;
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
