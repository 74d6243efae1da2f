// The search visits each state of a world once, in the order of their distance from the first
// state, so that the run to a violation is a shortest one. It stores whole states and no hashes of
// them, so it cannot miss a state.
//
// Thread: any, but planted bugs apply to the whole process.

#pragma once

#include <cstddef>
#include <string>

#include "tests/explorer/world.h"

namespace quorum::explorer {

// A search ends at the first broken rule. Without these two, it goes on to the worst harm that a
// planted bug can do.
struct Rules {
  // I25.
  bool liveness = true;
  // I26.
  bool own_removal = true;
};

inline constexpr Rules kSafetyOnly{false, false};

struct Result {
  // Distinct states of the world. Without a violation these are all reachable ones.
  size_t states = 0;
  size_t moves = 0;
  // The most moves that a state needs.
  size_t depth = 0;
  // Distinct states of single machines.
  size_t machine_states = 0;
  // The runs that have checked I25.
  size_t quiet_runs = 0;
  // States in which the whole budget is used, and a leader has committed in the last epoch.
  size_t spent_states = 0;
  // The broken rule (history.h); empty if there is none.
  std::string violation;
  // The moves that lead to the violation, and the state after them.
  std::string run;
};

Result Search(const World& world, const Rules& rules = {});

}  // namespace quorum::explorer
