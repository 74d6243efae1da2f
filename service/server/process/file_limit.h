// The number of files that the process may open: connections, and the tables of the store.
//
// Thread: at start, one.

#pragma once

#include <cstdint>

namespace quorum::server {

// With a lower limit, reads of the store can fail and connections can be refused under load.
inline constexpr uint64_t kOpenFilesMin = 4'096;

// Raises the soft limit as far as the process is allowed to. Returns the new limit.
uint64_t RaiseOpenFilesLimit();

}  // namespace quorum::server
