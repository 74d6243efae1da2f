#include "service/raft/first_election.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <variant>

namespace quorum::raft {

Duration FirstElectionPatience(const State& state, const Event& event, size_t replica_count) {
  constexpr Duration kPerReplica = std::chrono::milliseconds(2);
  if (state.log.end() > state.log.start()) return Duration::zero();
  const bool heard = std::holds_alternative<VoteRequested>(event) ||
                     std::holds_alternative<VoteResponded>(event) ||
                     std::holds_alternative<FetchResponded>(event);
  if (!heard) return Duration::zero();
  return std::min(static_cast<int64_t>(replica_count) * kPerReplica, state.config.fetch_timeout);
}

}  // namespace quorum::raft
