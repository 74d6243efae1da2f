#include "service/raft/state.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/plant.h"

namespace quorum::raft {

void StepContext::Emit(Effect effect) { effects.push_back(std::move(effect)); }

std::optional<Offset> State::HighWatermark() const {
  const Leader* leader = std::get_if<Leader>(&role);
  if (leader != nullptr && !leader->ready) return std::nullopt;
  return committed;
}

Offset State::ServedEnd(const std::optional<ReplicaKey>& fetcher) const {
  const bool observer = fetcher.has_value() && !voters.Latest().Contains(*fetcher);
  if (!observer || Planted(Plant::kObserverGetsUncommittedRecords)) return log.end();
  return committed.value_or(Offset(0));
}

ResponseHeader State::Header(RaftError error) const {
  return ResponseHeader{error, election.epoch, election.leader};
}

MonoTime DrawElectionDeadline(const State& state, StepContext& context) {
  // The time of a sync is added, because a candidate waits until its voters have synced their
  // votes, and the other voters learn of a candidacy only after a sync. Two candidacies that start
  // closer together than that split the votes. The added time is limited, so that a disk that was
  // stuck for a minute does not delay the next election by a minute.
  Duration timeout = state.config.election_timeout;
  if (!Planted(Plant::kSlowSyncsCountAsSilence)) {
    timeout += std::min(context.election_delay(), 2 * state.config.fetch_timeout);
  }
  return RoundUp(context.now + context.prng.Between(timeout, 2 * timeout), state.config.timer_grid);
}

Duration DrawFetchTimeout(const State& state, StepContext& context) {
  const Duration timeout = state.config.fetch_timeout;
  return context.prng.Between(timeout, timeout + state.config.election_timeout / 2);
}

Duration RetryBackoff(const Config& config, int failures) {
  constexpr int kDoublingsMax = 5;
  const int doublings = std::clamp(failures - 1, 0, kDoublingsMax);
  return config.retry_backoff * (int64_t{1} << doublings);
}

uint64_t SendTo(State& state, const ReplicaKey& peer, Gate gate, PeerMessage message,
                StepContext& context) {
  const uint64_t number = ++state.last_send_number;
  context.Emit(Send{peer, state.incarnation, number, gate, std::move(message)});
  return number;
}

bool IsOutstanding(const State& state, const Correlation& correlation) {
  const FetchState& fetch = state.fetch;
  if (correlation.incarnation != state.incarnation || fetch.outstanding == 0) return false;
  if (correlation.number == fetch.outstanding) return true;
  return fetch.chain_start != 0 && correlation.peer == fetch.destination &&
         correlation.number >= fetch.chain_start && correlation.number < fetch.outstanding;
}

bool TakeOutstanding(State& state, const Correlation& correlation) {
  if (!IsOutstanding(state, correlation)) return false;
  state.fetch.outstanding = 0;
  state.fetch.chain_start = 0;
  return true;
}

std::vector<ReplicaKey> Acquaintances(const State& state, const std::optional<ReplicaKey>& except) {
  std::vector<ReplicaKey> peers;
  const auto add = [&](const ReplicaKey& key) {
    if (key == state.self || except == key) return;
    if (std::find(peers.begin(), peers.end(), key) == peers.end()) peers.push_back(key);
  };
  for (const Voter& voter : state.voters.Latest()) add(voter.key);
  for (const ReplicaKey& key : state.discovery_peers) add(key);
  return peers;
}

}  // namespace quorum::raft
