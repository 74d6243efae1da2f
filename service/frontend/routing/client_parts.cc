#include "service/frontend/routing/client_parts.h"

#include <random>

namespace quorum::frontend {

uint64_t DrawRandomNumber() {
  thread_local std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device);
}

}  // namespace quorum::frontend
