// The sizes that an image store works with. None of them changes the bytes of an image, so nodes
// may differ, and the simulator makes them small.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>

namespace quorum::storage {

struct ImageOptions {
  // The bytes that a fold may use for its keys. With less, it reads the log more often.
  size_t fold_memory = size_t{64} << 20;
  // An image up to this size lies in its manifest and has no file.
  size_t inline_bytes_max = size_t{64} << 10;
  // A file has one checksum for so many bytes. Range [1, 2^24].
  size_t block_bytes = size_t{64} << 10;
  // A file is synced after so many bytes. A restart continues a partial image there. At least 1.
  uint64_t sync_bytes = uint64_t{16} << 20;
};

}  // namespace quorum::storage
