// Liveness: checks I25. It treats a state of the search as the moment at which the faults end. Some
// machines stop permanently, and up to three run on with real polls and timeouts, on a network that
// delivers each request at once. If they hold a majority of the committed voter set and of each
// newer one, they must have a leader that commits within ten election timeouts.
//
// Such a run costs as much as a hundred states of the search. So it is made once for each
// combination of the live machines' Standing (fingerprint.h), from the first state that has it.
//
// Thread: the search's.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "tests/explorer/local_steps.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

using Locals = std::array<LocalId, kNodesMax>;

class Liveness {
 public:
  // Both arguments must outlive this object.
  Liveness(const World& world, const LocalSteps& steps) : world_(world), steps_(steps) {}

  // Returns machines that should get a leader and do not, if there are any.
  std::optional<Nodes> FindLeaderless(const Locals& locals, const Log& committed);
  size_t runs() const { return tried_.size(); }

 private:
  // For each node its standing plus one, or 0 if it has stopped.
  using Standings = std::array<uint32_t, kNodesMax>;

  Standings StandingsOf(const Locals& locals, Nodes live) const;
  bool HoldsMajorities(const Locals& locals, Nodes live, const Log& committed) const;

  const World& world_;
  const LocalSteps& steps_;
  // The standings of all machines, with the size of the committed log.
  absl::flat_hash_set<std::pair<Standings, size_t>> seen_;
  absl::flat_hash_set<Standings> tried_;
};

}  // namespace quorum::explorer
