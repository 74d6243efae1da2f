// ImageFiles: the folder that holds the files of a node's images. The real folder and the simulated
// one implement it.
//
// Errors of all functions: DATA_LOSS if a file or the wanted bytes are gone, RESOURCE_EXHAUSTED if
// the disk is full, and otherwise UNAVAILABLE.
//
// Thread: the calls block. The lanes of the store call at the same time, but only one of them
// changes a given file.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorum::storage {

class ImageFiles {
 public:
  virtual ~ImageFiles() = default;

  // The size of each file, by name.
  virtual absl::StatusOr<std::map<std::string, uint64_t>> List() const = 0;
  // Reads exactly `size` bytes.
  virtual absl::StatusOr<std::string> Read(const std::string& name, uint64_t position,
                                           size_t size) const = 0;
  // A write at position 0 creates the file.
  virtual absl::Status Write(const std::string& name, uint64_t position,
                             absl::string_view bytes) = 0;
  // Makes the bytes and the name durable. After an error the file must be given up.
  virtual absl::Status Sync(const std::string& name) = 0;
  // Removes the file if it exists. The removal need not be durable.
  virtual void Remove(const std::string& name) = 0;
  // How many more bytes images may take.
  virtual uint64_t Room() const = 0;
};

}  // namespace quorum::storage
