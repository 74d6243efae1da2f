#include "tests/bench/workload.h"

#include <cstring>
#include <random>

#include "absl/strings/str_format.h"
#include "service/base/prng.h"

namespace quorum::bench {

std::string KeyOf(uint64_t number) { return absl::StrFormat("k%07d", number % 10'000); }

std::string RandomValue(size_t bytes) {
  thread_local Prng prng(std::random_device{}());
  std::string value(bytes + sizeof(uint64_t), '\0');
  for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
    const uint64_t word = prng.Next();
    std::memcpy(&value[at], &word, sizeof(word));
  }
  value.resize(bytes);
  return value;
}

}  // namespace quorum::bench
