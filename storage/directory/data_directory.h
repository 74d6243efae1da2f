// The layout of a data directory, its lock, and the file operations that it needs.
//
//   lock          locked by the process that uses the directory
//   acked_floor   acked_floor.h; acked_floor.new while it is being made
//   db/           the database
//   images/       image_folder.h
//   reserve       disk_reserve.h
//   peers         service/server/node/peers_file.h; peers.new while it is being replaced
//
// Durability rests on two operations only: the sync of a file, and the sync of a directory after a
// file in it was created, removed or renamed.
//
// Thread: any; a DirectoryLock belongs to one owner.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

std::string LockPath(const std::string& directory);
std::string FloorPath(const std::string& directory);
std::string UnfinishedFloorPath(const std::string& directory);
std::string DatabasePath(const std::string& directory);
std::string ReservePath(const std::string& directory);

// The state of a directory, as the names of its files show it.
enum class DirectoryState {
  kMissing,
  // Empty, except for the file system's own lost+found.
  kEmpty,
  // It holds files, but none that Quorum makes.
  kForeign,
  // Formatting has begun here, and may have finished.
  kOurs,
};

FatalOr<DirectoryState> InspectDirectory(const std::string& directory);

// Creates the directory and its missing parents, and syncs the parent of each new one.
std::optional<FatalError> MakeDirectory(const std::string& directory);

std::optional<FatalError> SyncDirectory(const std::string& directory);
// Makes the directory's own name durable. Does nothing if this user may not read the parent, which
// happens if the directory is a mount point, for example.
std::optional<FatalError> SyncParentOf(const std::string& directory);

// Both are false if the path cannot be examined, for example for lack of permission.
bool FileExists(const std::string& path);
bool FileIsAbsent(const std::string& path);
// IO_ERROR unless the file is readable or absent.
std::optional<FatalError> CheckReadable(const std::string& path);

// Gives the file `name` in `directory` this content. A crash leaves the old content or the new one.
std::optional<FatalError> ReplaceFile(const std::string& directory, const std::string& name,
                                      const std::string& content);

// Size and free space of the file system that a path lies on, in bytes.
struct DiskSpace {
  uint64_t size = 0;
  // Available to users other than root.
  uint64_t free = 0;
};

FatalOr<DiskSpace> ReadDiskSpace(const std::string& path);

// The bytes of a data directory, by what holds them.
struct DiskUse {
  uint64_t wal = 0;
  // The keys of the batches, and all state of the replicas.
  uint64_t tables = 0;
  // The batches. Deleted ones count as live until the collector has seen them, and then as garbage
  // until their file goes.
  uint64_t blobs_live = 0;
  uint64_t blobs_garbage = 0;
  // The files of images. Small images lie in the tables.
  uint64_t images = 0;
  // See disk_reserve.h.
  uint64_t reserve = 0;
};

// How far the background work of the storage engine is behind its writes.
struct EngineBacklog {
  // How long writes have waited for flushes and compactions since the start.
  double stall_seconds = 0;
  // The engine's estimate of what its compactions must still rewrite.
  uint64_t pending_compaction_bytes = 0;
  uint64_t running_compactions = 0;
};

// The total size of the files in and below `folder` whose names end with `suffix`. Files that
// cannot be examined count as empty.
uint64_t SizeOfFiles(const std::string& folder, const std::string& suffix);

// IO_ERROR with `action`, `path` and the text of `errno`.
FatalError ErrnoError(const std::string& action, const std::string& path);

// A file that is open while the object lives. It is created with mode 0600 if `flags` say so.
struct OpenFile {
  OpenFile(const std::string& path, int flags);
  ~OpenFile();
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;

  // Negative after a failure; `errno` has the reason.
  const int descriptor;
};

// Tells a file from a copy of it. While a descriptor is open, no other file gets the same values.
struct FileIdentity {
  uint64_t device = 0;
  uint64_t inode = 0;
};
// Both are zero if the file cannot be examined, and then match no file.
FileIdentity IdentityOfPath(const std::string& path);
FileIdentity IdentityOfDescriptor(int descriptor);
// Whether `path` no longer leads to that file. An error of access does not count.
bool IsGoneOrReplaced(const std::string& path, FileIdentity identity);

// Writes all of `bytes` at `position`; false with errno otherwise.
bool WriteAll(int descriptor, absl::string_view bytes, size_t position);

// An exclusive lock on a data directory. It keeps out other processes, and also a second user
// within this process. The lock ends with the object or with the process, even if the process is
// killed.
class DirectoryLock {
 public:
  // LOCKED if the directory is locked already. Creates the lock file if it is missing.
  static FatalOr<std::unique_ptr<DirectoryLock>> Take(const std::string& directory);
  ~DirectoryLock();
  DirectoryLock(const DirectoryLock&) = delete;
  DirectoryLock& operator=(const DirectoryLock&) = delete;

 private:
  explicit DirectoryLock(int descriptor) : descriptor_(descriptor) {}

  const int descriptor_;
};

}  // namespace quorum::storage
