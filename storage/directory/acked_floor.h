// AckedFloor: notices that the database has lost synced writes.
//
// A damaged or restored database may come back without its newest writes, and nothing in it shows
// the loss: a write-ahead log that has lost its end looks like a shorter one. But the node may have
// sent votes or acknowledgements that rested on the lost writes. If it went on, it could vote a
// second time in the same epoch. So each synced write has a number, and this file holds the number
// of the newest write whose effects have left the node. If the newest write of the database has a
// lower number, the directory must not be used again (docs/internals/architecture.md, "The acked
// floor").
//
// Layout: two slots of 4096 bytes. They are written in turn, and the valid slot with the higher
// number counts. A slot holds magic (4 bytes), version (4), directory id (16), number (8) and the
// CRC-32C of all that (4), little endian, then zeros. Create writes the whole file, so that a raise
// does not change its size and needs only an fdatasync. A power cut can damage only the slot that
// is being written, and the number in that slot has had no effect yet.
//
// The second half of each slot is reserved for a fence. A fence says that the cluster has refused
// this directory permanently, because the directory has forgotten something. It is written into
// bytes that exist already, so it works on a full disk. A raise does not touch these bytes, so any
// thread may write the fence while the log writer raises the floor.
//
// Guarantees:
//   1. the number never goes down;
//   2. when Raise returns OK, the number is durable.
//
// Thread: one at a time; the log writer's, once the store is open.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/ids.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

// The advice at the end of each error about lost writes.
inline constexpr char kRejoinAdvice[] =
    "When the other nodes serve all its partitions, empty the directory and run "
    "`quorumd format --join`. Save any other partition with `quorumd dump backup` first.";

class AckedFloor {
 public:
  static constexpr size_t kSlotSize = 4096;
  static constexpr size_t kFileSize = 2 * kSlotSize;

  // Creates the file with number 0 and syncs it. The caller syncs the directory.
  static std::optional<FatalError> Create(const std::string& path, DirectoryId directory);

  // Opens and reads the file without changing it. ACKED_FLOOR_MISSING if there is none, CORRUPT if
  // no slot is valid, UNKNOWN_VERSION if a slot has another version.
  static FatalOr<std::unique_ptr<AckedFloor>> Open(const std::string& path);

  // Writes a fence into both slots of the file `path`, and syncs it. `why` is for people; a text
  // that is too long is cut.
  static std::optional<FatalError> Fence(const std::string& path, const std::string& why);

  ~AckedFloor();
  AckedFloor(const AckedFloor&) = delete;
  AckedFloor& operator=(const AckedFloor&) = delete;

  DirectoryId directory() const { return directory_; }
  uint64_t number() const { return number_; }
  int descriptor() const { return descriptor_; }
  // Why the directory must not be started; absent when it may be.
  const std::optional<std::string>& fence() const { return fence_; }

  // Writes the other slot and syncs it. Does nothing if `number` is not above the floor.
  std::optional<FatalError> Raise(uint64_t number);

  // Writes both slots completely, which repairs a damaged one. Called after the directory was
  // accepted. It erases a fence, but a directory with a fence is refused before.
  std::optional<FatalError> RewriteBoth();

 private:
  AckedFloor(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}

  // Reads a slot from `bytes`, the content of the file. True if the slot is valid.
  bool TakeSlot(size_t slot, const std::string& bytes, bool* unknown_version);
  void TakeFence(size_t slot, const std::string& bytes);
  // Writes the first `size` bytes of the slot and syncs them.
  std::optional<FatalError> WriteSlot(size_t slot, size_t size);

  const std::string path_;
  const int descriptor_;
  DirectoryId directory_;
  uint64_t number_ = 0;
  std::optional<std::string> fence_;
  // The slot that number_ was last read from or written to.
  size_t slot_ = 0;
};

}  // namespace quorum::storage
