// Finds the nodes that are alive. Every node fetches `__metadata`, so its leader knows when each
// node was heard of last. A node whose replica cannot fetch sends reports instead
// (following_elsewhere.cc). The list is made again for each change of the catalog, and at intervals
// for the view.

#include <algorithm>
#include <set>
#include <utility>

#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// Checks during one fetch timeout, so that a dead node is noticed soon.
constexpr int kLooksPerTimeout = 4;

bool IsOfThisLeadership(const ControllerState& state, const shard::PartitionDescription& metadata) {
  return state.leads && metadata.hint.epoch == state.lead_epoch && !metadata.replicas.empty();
}

bool IsCurrent(const Catalog& catalog, const ReplicaKey& key) {
  const Broker* broker = catalog.FindBroker(key.id);
  return broker != nullptr && broker->key == key;
}

}  // namespace

// A node may be silent for 1.5 fetch timeouts, which is also the time that a leader allows its
// voters. With the fetch timeout alone, a node with a slow disk could count as dead, because it
// syncs between two fetches.
bool CountLive(ControllerState& state, const shard::PartitionDescription& metadata) {
  if (!IsOfThisLeadership(state, metadata)) return false;
  std::set<NodeId> live;
  for (const auto& [id, broker] : state.catalog.brokers()) {
    state.heard_at.try_emplace(broker.key, metadata.now);
  }
  state.live_at = metadata.now;
  const auto hear = [&](const ReplicaKey& key, MonoTime at) {
    if (!IsCurrent(state.catalog, key)) return;
    state.heard_at[key] = std::max(state.heard_at[key], at);
    if (metadata.now - at <= state.config.fetch_timeout * 3 / 2) live.insert(key.id);
  };
  state.weak.clear();
  for (const raft::ReplicaDescription& row : metadata.replicas) {
    const bool weak = row.soundness.has_value() && raft::IsWeak(*row.soundness);
    if (weak && IsCurrent(state.catalog, row.key)) state.weak.insert(row.key.id);
    if (row.last_fetch.has_value()) hear(row.key, *row.last_fetch);
  }
  for (const auto& [key, at] : state.reported_at) hear(key, at);
  state.live = std::move(live);
  state.metadata_voters = metadata.voters;
  state.views.SetLive(&state.live);
  NotePresence(state);
  return true;
}

void NoteAlive(ControllerState& state, const ReplicaKey& from) {
  if (state.leads && IsCurrent(state.catalog, from)) state.reported_at[from] = state.now;
}

Duration SilenceOf(const ControllerState& state, const ReplicaKey& key) {
  const auto heard = state.heard_at.find(key);
  return heard == state.heard_at.end() ? Duration::zero() : state.live_at - heard->second;
}

void WatchLive(ControllerState& state) {
  if (!state.leads || state.looking || state.now < state.look_at) return;
  state.look_at = state.now + state.config.fetch_timeout / kLooksPerTimeout;
  Mailbox<Task>* mailbox = &state.mailbox;
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.done = [mailbox](shard::PartitionDescription description) {
    PostOwn(mailbox, [description = std::move(description)](ControllerState& owner) {
      owner.looking = false;
      CountLive(owner, description);
    });
  };
  state.looking = PostTo(state, kMetadataPartition, std::move(call));
}

}  // namespace quorum::controller
