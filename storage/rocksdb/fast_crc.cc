#include "storage/rocksdb/fast_crc.h"

#include <cstddef>
#include <cstdint>

#include "base/crc32c.h"

namespace quorum::storage {
namespace {

thread_local uint64_t fast_crc_bytes = 0;

}  // namespace

uint64_t BytesOfFastCrc() { return fast_crc_bytes; }

}  // namespace quorum::storage

namespace rocksdb::crc32c {

// Weak, so that a static RocksDB can be linked too. Its own definition then wins.
[[gnu::weak]] uint32_t Extend(uint32_t crc, const char* data, size_t size) {
  quorum::storage::fast_crc_bytes += size;
  return quorum::Crc32cExtend(crc, {data, size});
}

}  // namespace rocksdb::crc32c
