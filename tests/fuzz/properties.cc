// Runs a target without libFuzzer: its seeds, and the same mutations of them in each run.

#include <gtest/gtest.h>

#include <string>

#include "base/check.h"
#include "base/prng.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

constexpr int kInputsPerParser = 3000;

TEST(PropertiesTest, SeedsAreRewrittenUnchanged) {
  for (const Parser& parser : Parsers()) {
    for (const std::string& seed : parser.seeds) {
      EXPECT_EQ(parser.rewrite(seed), seed) << parser.name;
    }
  }
}

TEST(PropertiesTest, MutatedSeedsKeepTheProperties) {
  BugsAreFatal().store(true);
  for (const Parser& parser : Parsers()) {
    Prng prng(1);
    int accepted = 0;
    for (int i = 0; i < kInputsPerParser; ++i) {
      const std::string& seed = parser.seeds[prng.Below(parser.seeds.size())];
      std::string input = Mutate(seed, &prng);
      while (prng.Below(2) == 0) input = Mutate(input, &prng);
      if (input != seed && Accepts(parser, input)) ++accepted;
    }
    // A target that no longer gets past a checksum would otherwise pass.
    EXPECT_GT(accepted, kInputsPerParser / 100) << parser.name;
  }
}

}  // namespace
}  // namespace quorum::fuzz
