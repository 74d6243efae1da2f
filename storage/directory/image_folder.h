// ImageFolder: the folder `images` of a data directory. It is made with the first file, so a
// directory without images looks as it did before format level 1.
//
// No file stays open between two calls, because a node may hold more images than a process may open
// files.
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "storage/images/image_files.h"

namespace quorum::storage {

class ImageFolder : public ImageFiles {
 public:
  // `directory` is the data directory.
  explicit ImageFolder(const std::string& directory);

  // So many free bytes of the disk do not count as room.
  void KeepFree(uint64_t bytes) { keep_free_ = bytes; }
  // Remove does nothing while `keeps` returns true. Must be called before any Remove.
  void KeepFilesWhile(std::function<bool()> keeps) { keeps_files_ = std::move(keeps); }

  // List knows only the files whose names end in ".image". Others are never removed.
  absl::StatusOr<std::map<std::string, uint64_t>> List() const override;
  absl::StatusOr<std::string> Read(const std::string& name, uint64_t position,
                                   size_t size) const override;
  absl::Status Write(const std::string& name, uint64_t position, absl::string_view bytes) override;
  absl::Status Sync(const std::string& name) override;
  void Remove(const std::string& name) override;
  uint64_t Room() const override;

 private:
  std::string PathOf(const std::string& name) const { return folder_ + "/" + name; }

  const std::string directory_;
  const std::string folder_;
  std::atomic<uint64_t> keep_free_{0};
  std::function<bool()> keeps_files_ = [] { return false; };
  // The name of the folder is known to be durable.
  std::atomic<bool> folder_synced_{false};
};

}  // namespace quorum::storage
