// Connects a target with libFuzzer. If QUORUM_FUZZ_SEEDS names a folder, the program first writes
// the seeds of the target into it.

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/prng.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

const std::vector<Parser>& AllParsers() {
  static const std::vector<Parser> parsers = Parsers();
  return parsers;
}

void WriteSeeds(const char* folder) {
  char choice = 0;
  for (const Parser& parser : AllParsers()) {
    for (size_t i = 0; i < parser.seeds.size(); ++i) {
      std::ofstream file(absl::StrCat(folder, "/", parser.name, "-", i), std::ios::binary);
      CHECK(file << choice << parser.seeds[i] << std::flush) << "cannot write into " << folder;
    }
    ++choice;
  }
}

absl::string_view AfterChoice(const uint8_t* data, size_t size) {
  return absl::string_view(reinterpret_cast<const char*>(data) + 1, size - 1);
}

}  // namespace

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t size_max);

extern "C" int LLVMFuzzerInitialize(int*, char***) {
  BugsAreFatal().store(true);
  if (const char* folder = std::getenv("QUORUM_FUZZ_SEEDS")) WriteSeeds(folder);
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size > 0) Accepts(AllParsers()[data[0] % AllParsers().size()], AfterChoice(data, size));
  return 0;
}

// Half of the mutations are libFuzzer's own, which learn from the comparisons in the code.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t size_max,
                                          unsigned int seed) {
  Prng prng(seed);
  if (size > 0 && prng.Below(2) == 0) {
    const std::string mutated = Mutate(AfterChoice(data, size), &prng);
    if (mutated.size() < size_max) {
      std::memcpy(data + 1, mutated.data(), mutated.size());
      return 1 + mutated.size();
    }
  }
  return LLVMFuzzerMutate(data, size, size_max);
}

}  // namespace quorum::fuzz
