#include "tests/integration/harness/noise.h"

#include <atomic>
#include <cstdint>

#include "base/prng.h"

namespace quorum::integration {

std::string Noise(size_t size) {
  static std::atomic<uint64_t> calls{0};
  Prng prng(++calls);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(prng.Next());
  return bytes;
}

}  // namespace quorum::integration
