// quorum_sim: runs seeds of the simulator. `--help` lists its flags.

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/check.h"
#include "base/plant_testing.h"
#include "tests/sim/plant_names.h"
#include "tests/sim/plants.h"
#include "tests/sim/seed_range.h"
#include "tests/sim/seed_run.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

constexpr char kHelp[] = R"(Simulates clusters, one per seed, on one thread and without real time.

  ./dev sim --seeds=500             seeds 1 to 500
  ./dev sim --from=7 --seeds=1      seed 7 again
  ./dev sim --from=7 --seeds=1 --verbose

  --seeds=N       how many seeds; 100 if not given
  --from=S        the first one; 1 if not given
  --members       seeds with members of Lead: adds 10^18 to the first seed
  --keys          seeds with users of KeyService and leases: adds 2 * 10^18
  --consumers     seeds with clients of Consume and Lock: adds 3 * 10^18
  --growth        seeds whose topics get more partitions and replicas: adds 5 * 10^17
  --jobs=N        that many processes share the seeds; 1 if not given
  --with=WORD     only seeds whose options contain the word, such as lost-majority or wipe
  --plant=WatermarkShowsAtEpochStart     with this planted bug: the run is expected to fail
  --find-plants=N says for every planted bug which of the first N seeds finds it
  --verbose       prints the trace
  --keep-going    runs on after a seed that failed
  --hashes        prints the hash of each run: a change of structure keeps them; not with --jobs
)";

constexpr uint64_t kJobsMax = 1024;

struct Flags {
  uint64_t from = 1;
  uint64_t seeds = 100;
  uint64_t jobs = 1;
  uint64_t find_plants = 0;
  std::string plant;
  std::string with;
  bool members = false;
  bool keys = false;
  bool consumers = false;
  bool growth = false;
  bool verbose = false;
  bool keep_going = false;
  bool hashes = false;
  bool help = false;
};

// The first seed from `from` on whose options contain the word; absent if none is near.
std::optional<uint64_t> FindSeed(uint64_t from, const std::string& word) {
  constexpr uint64_t kTriesMax = 10'000;
  for (uint64_t i = 0; i < kTriesMax; ++i) {
    if (absl::StrContains(Describe(DrawOptions(from + i)), word)) return from + i;
  }
  return std::nullopt;
}

bool ParseFlag(absl::string_view argument, Flags* flags) {
  if (absl::ConsumePrefix(&argument, "--seeds=")) {
    return absl::SimpleAtoi(argument, &flags->seeds);
  }
  if (absl::ConsumePrefix(&argument, "--from=")) return absl::SimpleAtoi(argument, &flags->from);
  if (absl::ConsumePrefix(&argument, "--jobs=")) {
    return absl::SimpleAtoi(argument, &flags->jobs) && flags->jobs > 0 && flags->jobs <= kJobsMax;
  }
  if (absl::ConsumePrefix(&argument, "--find-plants=")) {
    return absl::SimpleAtoi(argument, &flags->find_plants);
  }
  if (absl::ConsumePrefix(&argument, "--plant=")) {
    flags->plant = std::string(argument.data(), argument.size());
    return plants::ParsePlant(argument) != Plant::kNone;
  }
  if (absl::ConsumePrefix(&argument, "--with=")) {
    flags->with = std::string(argument.data(), argument.size());
    return FindSeed(1, flags->with).has_value() ||
           FindSeed(kFirstMemberSeed, flags->with).has_value() ||
           FindSeed(kFirstKeySeed, flags->with).has_value() ||
           FindSeed(kFirstConsumeSeed, flags->with).has_value();
  }
  if (argument == "--members") return flags->members = true;
  if (argument == "--keys") return flags->keys = true;
  if (argument == "--consumers") return flags->consumers = true;
  if (argument == "--growth") return flags->growth = true;
  if (argument == "--verbose") return flags->verbose = true;
  if (argument == "--keep-going") return flags->keep_going = true;
  if (argument == "--hashes") return flags->hashes = true;
  if (argument == "--help") return flags->help = true;
  return false;
}

// One seed in this many runs twice, so that its two hashes can be compared (seed_run.cc).
constexpr uint64_t kReplayEvery = 25;

int RunSeeds(const Flags& flags) {
  std::vector<uint64_t> chosen;
  for (uint64_t next = flags.from; !flags.with.empty() && chosen.size() < flags.seeds;) {
    const std::optional<uint64_t> seed = FindSeed(next, flags.with);
    if (!seed.has_value()) break;
    chosen.push_back(*seed);
    next = *seed + 1;
  }
  const SeedRange range{0, flags.with.empty() ? flags.seeds : chosen.size(), flags.jobs,
                        flags.keep_going};
  RangeResult result = RunRange(range, [&](uint64_t index, Statistics* statistics) {
    const uint64_t seed = flags.with.empty() ? flags.from + index : chosen[index];
    const bool replay = seed % kReplayEvery == 0;
    return RunSeed(SeedRequest{seed, flags.plant, flags.verbose, replay, flags.hashes}, statistics);
  });
  std::cout << "seen in " << result.statistics.Get(Counter::kSeeds) << " seeds:\n";
  result.statistics.Print(std::cout);
  // The expected frequencies of events are those of seeds without growth and keys.
  if (flags.plant.empty() && flags.with.empty() && !DrawOptions(flags.from).grows() &&
      flags.from < kFirstKeySeed) {
    for (const std::string& name : NotSeen(result)) {
      std::cout << "FAILED: this must happen in so many seeds, but did not: " << name << '\n';
      result.failed = 1;
    }
    for (const char* name : result.statistics.TooFrequent()) {
      std::cout << "FAILED: too many seeds leave checks out: " << name << '\n';
      result.failed = std::max<uint64_t>(result.failed, 1);
    }
  }
  // A run that ends early has checked only a part, so it does not count as passed.
  const uint64_t skipped = std::min(result.passed, result.statistics.Get(Counter::kAbandonedSeeds));
  std::cout << skipped << " skipped, because they ended early\n";
  std::cout << result.passed - skipped << " passed, " << result.failed << " failed" << std::endl;
  return result.failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int Main(int argc, char** argv) {
  Flags flags;
  for (int i = 1; i < argc; ++i) {
    if (ParseFlag(argv[i], &flags)) continue;
    std::cerr << "unknown flag, or a bad value: " << argv[i] << "\n\n" << kHelp;
    return 2;
  }
  if (flags.help) {
    std::cout << kHelp;
    return EXIT_SUCCESS;
  }
  if (flags.hashes && flags.jobs > 1) {
    std::cerr << "--hashes needs --jobs=1, because several processes print nothing\n";
    return 2;
  }
  if (int{flags.keys} + int{flags.consumers} + int{flags.members || flags.growth} > 1) {
    std::cerr << "--keys and --consumers exclude each other, --members and --growth\n";
    return 2;
  }
  if (flags.consumers && flags.from < kFirstConsumeSeed) flags.from += kFirstConsumeSeed;
  if (flags.keys && flags.from < kFirstKeySeed) flags.from += kFirstKeySeed;
  if (flags.members && flags.from < kFirstMemberSeed) flags.from += kFirstMemberSeed;
  if (flags.growth && !DrawOptions(flags.from).grows()) flags.from += kFirstGrowthSeed;
  if (!flags.with.empty() && !FindSeed(flags.from, flags.with).has_value()) {
    std::cerr << "no seed of this kind has " << flags.with << "; add or remove --members\n";
    return 2;
  }
  BugsAreFatal() = true;
  if (flags.find_plants > 0) return FindPlants(flags.from, flags.find_plants, flags.plant);
  if (!flags.plant.empty()) plants::SetPlant(plants::ParsePlant(flags.plant));
  return RunSeeds(flags);
}

}  // namespace
}  // namespace quorum::sim

int main(int argc, char** argv) {
  FLAGS_logtostderr = true;
  // The product warns of each image that a fault has damaged.
  FLAGS_minloglevel = google::GLOG_ERROR;
  google::InitGoogleLogging(argv[0]);
  return quorum::sim::Main(argc, argv);
}
