// Random numbers of the operating system. Only this file reads them: everything else in the server
// draws from a Prng with one seed.
//
// Thread: any.

#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quorum::server {

// Never zero, because --seed=0 means "draw one".
uint64_t DrawSeed();

// Never zero.
DirectoryId DrawDirectoryId();

}  // namespace quorum::server
