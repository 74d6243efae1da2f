// CRC-32C (Castagnoli), the checksum of every record batch. It uses the instructions of the
// processor if there are any (ISA-L).
//
// The functions can be chained: Crc32cExtend(Crc32c(a), b) is the Crc32c of a followed by b. A crc
// has the final inversion of RFC 3720: that of "123456789" is 0xe3069283, and that of no bytes is
// 0.
//
// Thread: pure functions.

#pragma once

#include <cstdint>

#include "absl/strings/string_view.h"

namespace quorum {

// The crc of `bytes`.
[[nodiscard]] uint32_t Crc32c(absl::string_view bytes);

// The crc of the bytes that `crc` covers followed by `bytes`.
[[nodiscard]] uint32_t Crc32cExtend(uint32_t crc, absl::string_view bytes);

}  // namespace quorum
