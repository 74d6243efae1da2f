#include "service/server/process/entropy.h"

#include <unistd.h>

#include "base/check.h"

namespace quorum::server {
uint64_t DrawSeed() {
  uint64_t seed = 0;
  while (seed == 0) CHECK_EQ(getentropy(&seed, sizeof(seed)), 0) << "The kernel gives no entropy.";
  return seed;
}

DirectoryId DrawDirectoryId() { return {DrawSeed(), DrawSeed()}; }

}  // namespace quorum::server
