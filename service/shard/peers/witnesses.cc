#include "service/shard/peers/witnesses.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <variant>

#include "service/base/known_starts.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

// A voter is asked so often in one election timeout. A node that starts after it needs a whole one
// before it asks for votes.
constexpr int kQuestionsInAnElectionTimeout = 4;
// A refusal counts for so many request timeouts, so it outlasts a few lost questions. It must end,
// because the voter may have been wrong, and may never answer again.
constexpr int kRefusalTimeouts = 5;

}  // namespace

void Witnesses::Add(const HostedReplica& hosted) {
  const MonoTime until = context_.now + context_.config.raft.election_timeout;
  for (const Voter& voter : hosted.replica.voters().Latest()) {
    if (voter.key.id == context_.config.self.id) continue;
    witnesses_.try_emplace(voter.key, Witness{hosted.lane, context_.now, until});
  }
}

bool Witnesses::AllowVotes() const {
  return std::all_of(witnesses_.begin(), witnesses_.end(),
                     [&](const auto& entry) { return entry.second.blocks_until <= context_.now; });
}

// This node may reconnect to the voter up to a second later than the voter reconnects to it.
void Witnesses::OnHeard(const ReplicaKey& peer) {
  const auto found = witnesses_.find(peer);
  if (found == witnesses_.end() || std::exchange(found->second.heard, true)) return;
  Witness& witness = found->second;
  witness.blocks_until =
      std::max(witness.blocks_until, context_.now + context_.config.raft.request_timeout);
  if (witness.ask_at != kNever) witness.ask_at = context_.now;
}

void Witnesses::DropSilent() {
  const KnownStarts& starts = context_.seams.starts;
  const std::optional<HeardStart> accepted = starts.Find(context_.config.self.directory).registered;
  if (!accepted.has_value() || accepted->id != starts.own().present) return;
  for (auto entry = witnesses_.begin(); entry != witnesses_.end();) {
    const bool refuses = entry->second.refused && entry->second.blocks_until > context_.now;
    entry = refuses ? std::next(entry) : witnesses_.erase(entry);
  }
}

void Witnesses::SendRequests() {
  if (witnesses_.empty()) return;
  DropSilent();
  const ShardConfig& config = context_.config;
  for (auto& [key, witness] : witnesses_) {
    if (witness.ask_at > context_.now) continue;
    witness.ask_at = kNever;
    const Envelope envelope{config.cluster_id, OwnIdentity(context_, true),
                            PeerIdentity{key, std::nullopt}, witness.lane};
    const auto ended = [this, asked = key](PeerResult result, Steps&) {
      OnAnswer(asked, std::move(result));
    };
    context_.seams.transport.Send(LaneRequest{envelope, StartQuestion{}},
                                  config.raft.request_timeout, OnShardThread(context_, ended));
  }
}

void Witnesses::OnAnswer(const ReplicaKey& asked, PeerResult result) {
  const auto found = witnesses_.find(asked);
  if (found == witnesses_.end()) return;
  const std::optional<LaneResponse> answer = FromAsked(context_, asked, std::move(result.response));
  const auto* refused = answer.has_value() ? std::get_if<RefusedRequest>(&answer->body) : nullptr;
  if (answer.has_value() && refused == nullptr) {
    witnesses_.erase(found);
    return;
  }
  const raft::Config& config = context_.config.raft;
  found->second.ask_at = context_.now + config.election_timeout / kQuestionsInAnElectionTimeout;
  if (refused == nullptr || refused->error != EnvelopeError::kFencedStart) return;
  context_.seams.starts.NoteFenced(context_.now);
  found->second.refused = true;
  found->second.blocks_until = found->second.ask_at + kRefusalTimeouts * config.request_timeout;
}

MonoTime Witnesses::next_deadline() const {
  MonoTime next = kNever;
  for (const auto& [key, witness] : witnesses_) next = std::min(next, witness.ask_at);
  return next;
}

}  // namespace quorum::shard
