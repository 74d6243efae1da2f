// Hands over the leadership of `__metadata` while this node cannot act on the catalog. Its replica
// is sound and would go on leading, so the cluster would have no controller.
//
// The next leader may have failed too. For example, several nodes may run an old version that does
// not know a new kind of record. So each hand-over of this node goes to another voter, until one of
// them can read the catalog. If all have failed, they would elect without end. So the pause after a
// hand-over doubles each time.

#include <algorithm>
#include <utility>
#include <vector>

#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// The first pause is the fetch timeout, and the longest one is 32 times as long.
constexpr size_t kDoublingsMax = 5;

// The voters take turns in the order of their keys, and the first turn goes to the one after this
// node. So several nodes that have failed do not hand over only to each other.
ReplicaKey NextLeader(const ControllerState& state, const VoterSet& voters) {
  std::vector<ReplicaKey> others;
  for (const Voter& voter : voters) {
    if (voter.key != state.config.self) others.push_back(voter.key);
  }
  const auto after = std::upper_bound(others.begin(), others.end(), state.config.self);
  const auto first = static_cast<size_t>(after - others.begin());
  return others[(first + state.hand_overs) % others.size()];
}

void OnResigned(ControllerState& state, raft::RaftError error) {
  state.handing_over = false;
  // The chosen voter does not follow, so the next one gets the turn.
  if (error == raft::RaftError::kBrokerNotAvailable) ++state.hand_overs;
  if (error != raft::RaftError::kNone) return;
  const size_t doublings = std::min(state.hand_overs, kDoublingsMax);
  state.hand_over_at = state.now + state.config.fetch_timeout * (1 << doublings);
  ++state.hand_overs;
}

void OnDescribed(ControllerState& state, const shard::PartitionDescription& metadata) {
  state.handing_over = false;
  if (metadata.error != raft::RaftError::kNone) return;
  // Callers that ask this node for a change learn from the hint which node leads.
  state.hint = metadata.hint;
  // As long as the leader is not ready, perhaps no other voter has its whole log. Then it would be
  // elected again. A sole voter has no successor.
  if (!metadata.ready_leader || metadata.voters.size() < 2) return;
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::ResignCall call;
  call.partition = kMetadataPartition;
  call.preferred = NextLeader(state, metadata.voters);
  call.done = [mailbox](raft::RaftError error, const shard::LeaderHint&) {
    PostOwn(mailbox, [error](ControllerState& owner) { OnResigned(owner, error); });
  };
  state.handing_over = PostTo(state, kMetadataPartition, std::move(call));
}

}  // namespace

void HandOver(ControllerState& state) {
  if (!state.failed || state.handing_over || state.now < state.hand_over_at) return;
  state.hand_over_at = state.now + state.config.retry;
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.done = [mailbox](shard::PartitionDescription metadata) {
    PostOwn(mailbox, [metadata = std::move(metadata)](ControllerState& owner) {
      OnDescribed(owner, metadata);
    });
  };
  state.handing_over = PostTo(state, kMetadataPartition, std::move(call));
}

}  // namespace quorum::controller
