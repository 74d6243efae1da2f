// SimulatedImages: the image store of a MemoryDisk. It is the store of the product over files in
// memory, with faults for tests. A crash takes all bytes of a file that were not synced.
//
// Thread: one, the simulator's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "storage/api/log_writer.h"
#include "storage/api/recovery.h"
#include "storage/images/image_files.h"
#include "storage/images/image_keeper.h"
#include "storage/images/image_options.h"
#include "tests/sim/disk/memory_image.h"

namespace quorum::storage {

class SimulatedImages : private ImageFiles {
 public:
  // `database` and `writer` outlive the object. `post` runs tasks later, in their order.
  SimulatedImages(MemoryImage* database, LogWriter* writer,
                  std::function<void(std::function<void()>)> post);

  // These three settings outlive a crash.
  void SetOptions(const ImageOptions& options) { keeper_.SetOptions(options); }
  // The most that bytes() may reach; absent means no limit.
  void SetRoom(std::optional<uint64_t> bytes) { room_ = bytes; }
  // Unless `salt` is 0, each fold gets an additional key with this value. Folds with different
  // salts have different digests.
  void SkewFolds(uint64_t salt) { salt_ = salt; }

  // Inverts a bit in the middle of the image. False if the image has no sound manifest or file.
  bool Damage(PartitionId partition, const ImageId& image);
  // Removes the file of the image, or its manifest if that has the bytes. False as above.
  bool Lose(PartitionId partition, const ImageId& image);

  // The images with a synced and sound manifest, and those of them that are held.
  std::vector<std::pair<PartitionId, RecoveredImage>> All() const;
  std::vector<ImageId> Held(PartitionId partition) const;
  // All bytes of a held image. NOT_FOUND: it is missing or damaged.
  absl::StatusOr<std::string> Content(PartitionId partition, const ImageId& image) const;
  // The size of all files. Images in manifests need room too, but do not use it up.
  uint64_t bytes() const;

  // For MemoryDisk.
  ImageKeeper& keeper() { return keeper_; }
  void Crash();
  std::map<std::string, std::string> SyncedFiles() const;
  void RestoreFiles(const std::map<std::string, std::string>& files);

 private:
  struct File {
    std::string bytes;
    size_t synced = 0;
  };

  absl::StatusOr<std::map<std::string, uint64_t>> List() const override;
  absl::StatusOr<std::string> Read(const std::string& name, uint64_t position,
                                   size_t size) const override;
  absl::Status Write(const std::string& name, uint64_t position, absl::string_view bytes) override;
  absl::Status Sync(const std::string& name) override;
  void Remove(const std::string& name) override;
  uint64_t Room() const override;

  ReadResult ReadLog(const ReadRequest& request) const;

  MemoryImage& database_;
  std::map<std::string, File> files_;
  std::optional<uint64_t> room_;
  uint64_t salt_ = 0;
  ImageKeeper keeper_;
};

}  // namespace quorum::storage
