// Gives RocksDB our CRC-32C. conda-forge builds RocksDB without the CRC instruction of the
// processor, and its table-driven CRC takes a fifth of the CPU time of a replica's catch-up.
//
// RocksDB has no interface for this. So fast_crc.cc interposes a private function of RocksDB, and
// the dynamic linker prefers the definition in the program. Both give the same checksums. If a
// RocksDB no longer calls that function, the program is slower and nothing else changes.
//
// Thread: any.

#pragma once

#include <cstdint>

namespace quorum::storage {

// The bytes that RocksDB has passed to our CRC on this thread. It shows that RocksDB calls it.
uint64_t BytesOfFastCrc();

}  // namespace quorum::storage
