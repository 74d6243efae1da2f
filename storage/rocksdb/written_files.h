// WrittenFiles knows the WAL and the manifest to which RocksDB writes. RocksDB writes through a
// descriptor, so a copy under the same path gets none of its writes. Each file is therefore known
// by its inode, from the moment of its creation.
//
// Thread: any.

#pragma once

#include <atomic>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {

class WrittenFiles {
 public:
  struct File {
    // Empty if RocksDB has created no such file yet.
    std::string path;
    FileIdentity identity;
    // A WAL's size cannot tell this, because zeros are allocated ahead. Nor can the memtables,
    // because RocksDB switches them only after the WAL.
    bool has_record = false;

    bool IsDisplaced() const { return !path.empty() && IsGoneOrReplaced(path, identity); }
  };

  void NoteNewWal(const std::string& path);
  void NoteFirstRecord(const std::string& wal_path);
  void NoteNewManifest(const std::string& path);
  // CURRENT names the new manifest now.
  void NoteInstalled();
  // From now on, RocksDB cannot create a manifest.
  void Seal() { is_sealed_ = true; }
  bool is_sealed() const { return is_sealed_; }

  // The newest WAL.
  File wal() const;
  // The manifest that CURRENT has last been set to.
  File manifest() const;
  // The manifest that CURRENT may be set to at any moment.
  File next_manifest() const;

 private:
  std::atomic<bool> is_sealed_ = false;
  mutable Mutex mutex_;
  File wal_ ABSL_GUARDED_BY(mutex_);
  File manifest_ ABSL_GUARDED_BY(mutex_);
  File next_manifest_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::storage
