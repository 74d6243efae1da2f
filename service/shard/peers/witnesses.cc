#include "service/shard/peers/witnesses.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/cluster/known_starts.h"
#include "base/plant.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

// A voter is asked so often in one election timeout. A node that starts after it needs a whole one
// before it asks for votes.
constexpr int kQuestionsInAnElectionTimeout = 4;

}  // namespace

void Witnesses::Add(const HostedReplica& hosted) {
  const Witness unasked{hosted.lane, context_.now,
                        context_.now + context_.config.raft.election_timeout};
  for (const Voter& voter : hosted.replica.voters().Latest()) {
    if (voter.key.id != context_.config.self.id) witnesses_.try_emplace(voter.key, unasked);
  }
  for (const ReplicaKey& voter : context_.seams.starts.refused_by()) {
    witnesses_.try_emplace(voter, unasked).first->second.refused = true;
    if (Planted(Plant::kRestartForgetsRefusal)) SetRefusedBy(voter, false);
  }
}

bool Witnesses::AllowVotes() const {
  if (context_.seams.starts.is_refused()) return false;
  return accepted_ || std::all_of(witnesses_.begin(), witnesses_.end(), [&](const auto& entry) {
           return entry.second.blocks_until <= context_.now;
         });
}

// This node may reconnect to the voter up to a second later than the voter reconnects to it.
void Witnesses::OnHeard(const ReplicaKey& peer) {
  const auto found = witnesses_.find(peer);
  if (found == witnesses_.end()) return;
  Witness& witness = found->second;
  if (std::exchange(witness.heard_at, context_.now).has_value()) return;
  witness.blocks_until =
      std::max(witness.blocks_until, context_.now + context_.config.raft.request_timeout);
  if (witness.ask_at != kNever) witness.ask_at = context_.now;
}

// A leader that refuses the Fetches of this node may send no request itself. Such a refusal names
// no voter and need not be proof, so it is a reason to ask all voters that have not answered.
bool Witnesses::IsWorthAsking(const Witness& witness) const {
  return !accepted_ || witness.refused || witness.heard_at > witness.asked_at ||
         context_.seams.starts.fenced_at() > witness.asked_at;
}

void Witnesses::SetRefusedBy(const ReplicaKey& voter, bool refuses) {
  if (context_.seams.starts.SetRefusedBy(voter, refuses)) writer_.StoreStarts();
}

void Witnesses::SendRequests() {
  if (witnesses_.empty()) return;
  const ShardConfig& config = context_.config;
  if (!accepted_) {
    const KnownStarts& starts = context_.seams.starts;
    const std::optional<HeardStart> registered = starts.Find(config.self.directory).registered;
    accepted_ = registered.has_value() && registered->id == starts.own().present;
  }
  for (auto& [key, witness] : witnesses_) {
    if (witness.ask_at > context_.now || !IsWorthAsking(witness)) continue;
    witness.ask_at = kNever;
    witness.asked_at = context_.now;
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
    SetRefusedBy(asked, false);
    witnesses_.erase(found);
    return;
  }
  KnownStarts& starts = context_.seams.starts;
  const raft::Config& config = context_.config.raft;
  found->second.ask_at = context_.now + config.election_timeout / kQuestionsInAnElectionTimeout;
  if (refused != nullptr && refused->error == EnvelopeError::kFencedStart) {
    starts.NoteFenced(context_.now);
    found->second.refused = true;
    SetRefusedBy(asked, true);
  } else if (Planted(Plant::kRefusalExpires) &&
             starts.fenced_at() + 5 * config.request_timeout < context_.now) {
    SetRefusedBy(asked, false);
  }
}

MonoTime Witnesses::next_deadline() const {
  MonoTime next = kNever;
  for (const auto& [key, witness] : witnesses_) {
    if (IsWorthAsking(witness)) next = std::min(next, witness.ask_at);
  }
  return next;
}

}  // namespace quorum::shard
