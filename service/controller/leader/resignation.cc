#include "service/controller/leader/resignation.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorum::controller {
namespace {

// The first pause is the fetch timeout, and the longest one is 32 times as long.
constexpr size_t kDoublingsMax = 5;

}  // namespace

// The voters take turns in the order of their keys, and the first turn goes to the one after this
// node. So several nodes that have failed do not transfer the leadership only to each other.
ReplicaKey ControllerResignation::NextLeader(const VoterSet& voters) const {
  std::vector<ReplicaKey> others;
  for (const Voter& voter : voters) {
    if (voter.key != config_.self) others.push_back(voter.key);
  }
  const auto after = std::upper_bound(others.begin(), others.end(), config_.self);
  const auto first = static_cast<size_t>(after - others.begin());
  return others[(first + hand_overs_) % others.size()];
}

void ControllerResignation::OnResigned(raft::RaftError error) {
  handing_over_ = false;
  // The chosen voter does not follow, so the next one gets the turn.
  if (error == raft::RaftError::kBrokerNotAvailable) ++hand_overs_;
  if (error != raft::RaftError::kNone) return;
  const size_t doublings = std::min(hand_overs_, kDoublingsMax);
  hand_over_at_ = loop_.now + config_.fetch_timeout * (1 << doublings);
  ++hand_overs_;
}

void ControllerResignation::OnDescribed(const shard::PartitionDescription& metadata) {
  handing_over_ = false;
  if (metadata.error != raft::RaftError::kNone) return;
  // Callers that ask this node for a change learn from the hint which node leads.
  follower_.NoteHint(metadata.hint);
  // As long as the leader is not ready, perhaps no other voter has its whole log. Then it would be
  // elected again. A sole voter has no successor.
  if (!metadata.ready_leader || metadata.voters.size() < 2) return;
  shard::ResignCall call;
  call.partition = kMetadataPartition;
  call.preferred = NextLeader(metadata.voters);
  handing_over_ =
      loop_.Ask(std::move(call),
                [this](raft::RaftError error, const shard::LeaderHint&) { OnResigned(error); });
}

void ControllerResignation::HandOver() {
  if (!follower_.failed() || handing_over_ || loop_.now < hand_over_at_) return;
  hand_over_at_ = loop_.now + config_.retry;
  handing_over_ = loop_.Describe(
      kMetadataPartition, [this](const shard::PartitionDescription& found) { OnDescribed(found); });
}

}  // namespace quorum::controller
