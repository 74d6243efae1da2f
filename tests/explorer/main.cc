// quorum_explore: searches the worlds of the explorer. `--help` lists its flags.

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <ctime>
#include <iomanip>
#include <iostream>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/plant_testing.h"
#include "tests/explorer/search.h"
#include "tests/explorer/world.h"
#include "tests/explorer/worlds.h"
#include "tests/sim/plant_names.h"

namespace quorum::explorer {
namespace {

constexpr char kHelp[] = R"(Visits every state of small worlds of the protocol's core.

  ./dev explore                 all worlds, and then the planted bugs
  ./dev explore --world=NAME    one world; the flags below must follow this one

  --plant=NAME                  with this planted bug: prints a shortest run that breaks a rule
  --epochs=N                    1 to 6
  --late=N                      0 to 2 messages are held back at a time
  --appends=N, --additions=N, --removals=N, --crashes=N, --burials=N
                                0 to 9; a state takes about 50 bytes, and each step up
                                multiplies the states by 3 to 100
  --late-answers, --polls, --from-birth, --sends-ahead
                                see tests/explorer/world.h
)";

constexpr int kBudgetMax = 9;

template <typename Number>
bool ParseNumber(absl::string_view text, Number low, Number high, Number* number) {
  return absl::SimpleAtoi(text, number) && *number >= low && *number <= high;
}

bool ParseBound(absl::string_view flag, World* world) {
  Budget& budget = world->budget;
  for (const auto& [name, count] :
       {std::pair{"--appends=", &budget.appends}, std::pair{"--additions=", &budget.additions},
        std::pair{"--removals=", &budget.removals}, std::pair{"--crashes=", &budget.crashes},
        std::pair{"--burials=", &budget.burials}}) {
    if (absl::ConsumePrefix(&flag, name)) return ParseNumber(flag, 0, kBudgetMax, count);
  }
  if (absl::ConsumePrefix(&flag, "--epochs=")) {
    return ParseNumber(flag, 1, kEpochsMax - 1, &world->epochs);
  }
  if (absl::ConsumePrefix(&flag, "--late=")) {
    return ParseNumber(flag, size_t{0}, kLateMax, &world->late);
  }
  if (flag == "--late-answers") return world->late_answers = true;
  if (flag == "--polls") return world->polls = true;
  if (flag == "--from-birth") return world->from_birth = true;
  if (flag == "--sends-ahead") return world->sends_ahead = true;
  if (!absl::ConsumePrefix(&flag, "--plant=")) return false;
  plants::SetPlant(plants::ParsePlant(flag));
  return plants::ParsePlant(flag) != Plant::kNone;
}

bool ParseFlag(absl::string_view flag, std::optional<World>* world) {
  if (world->has_value()) return ParseBound(flag, &**world);
  if (!absl::ConsumePrefix(&flag, "--world=") || FindWorld(flag) == nullptr) return false;
  *world = *FindWorld(flag);
  return true;
}

void PrintHelp(std::ostream& out) {
  out << kHelp << "\nThe worlds:\n";
  for (const World& world : Worlds()) out << "  " << world.name << ": " << Describe(world) << "\n";
}

double CpuSeconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

// Returns the number of states; absent if a rule is broken.
std::optional<size_t> Explore(const World& world) {
  std::cout << world.name << ": " << Describe(world) << std::endl;
  const double began = CpuSeconds();
  const Result result = Search(world);
  std::cout << "  " << result.states << " states, " << result.moves << " moves, depth "
            << result.depth << ", " << result.machine_states << " states of machines, "
            << result.quiet_runs << " runs for I25, " << CpuSeconds() - began << " s" << std::endl;
  if (result.violation.empty()) return result.states;
  std::cout << "FAILED: " << result.violation << "\n" << result.run;
  return std::nullopt;
}

bool Find(const PlantedBug& bug) {
  const Result result = SearchWith(bug);
  const bool found = result.violation == bug.violation;
  std::cout << bug.name << " in " << bug.world << ", after " << result.states
            << " states, at depth " << result.depth << ": "
            << (result.violation.empty() ? "no rule is broken" : result.violation) << std::endl;
  if (!found) std::cout << "FAILED: expected that " << bug.violation << "\n" << result.run;
  return found;
}

bool ExploreAll() {
  size_t states = 0;
  for (const World& world : Worlds()) {
    const std::optional<size_t> count = Explore(world);
    if (!count.has_value()) return false;
    states += *count;
  }
  if (!std::all_of(PlantedBugs().begin(), PlantedBugs().end(), Find)) return false;
  std::cout << Worlds().size() << " worlds with " << states << " states, none left unexplored; "
            << "all planted bugs found; " << CpuSeconds() << " s of CPU time\n";
  return true;
}

int Main(int argc, char** argv) {
  std::optional<World> world;
  for (int index = 1; index < argc; ++index) {
    const absl::string_view flag = argv[index];
    if (flag == "--help") {
      PrintHelp(std::cout);
      return 0;
    }
    if (ParseFlag(flag, &world)) continue;
    std::cerr << "explore: " << flag << " is unknown, out of range, or not after --world\n\n";
    PrintHelp(std::cerr);
    return 2;
  }
  std::cout << std::fixed << std::setprecision(1);
  return (world.has_value() ? Explore(*world).has_value() : ExploreAll()) ? 0 : 1;
}

}  // namespace
}  // namespace quorum::explorer

int main(int argc, char** argv) {
  FLAGS_logtostderr = true;
  google::InitGoogleLogging(argv[0]);
  return quorum::explorer::Main(argc, argv);
}
