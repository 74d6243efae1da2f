#include "tests/bench/workload.h"

#include <unistd.h>

#include <atomic>
#include <cstring>

#include "absl/strings/str_format.h"
#include "base/prng.h"

namespace quorum::bench {

std::string KeyOf(uint64_t number) { return absl::StrFormat("k%07d", number % 10'000); }

std::string RandomValue(size_t bytes) {
  static std::atomic<uint64_t> next_seed = static_cast<uint64_t>(getpid()) << 32;
  thread_local Prng prng(next_seed++);
  std::string value(bytes + sizeof(uint64_t), '\0');
  for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
    const uint64_t word = prng.Next();
    std::memcpy(&value[at], &word, sizeof(word));
  }
  value.resize(bytes);
  return value;
}

}  // namespace quorum::bench
