// Brings leaderships back to their preferred leader, after its start and after a move.
//
// The preferred leader asks, because only it knows whether all its replicas have caught up. A node
// that took leaderships earlier would serve its clients while its disk is busy with old records.
// It asks for one partition at a time, because each hand-over delays the appends of its partition.
//
// A wish ends when this node was seen to lead. So an idle node does nothing, and a leader that an
// operator chooses later stays.

#include <iterator>
#include <optional>
#include <utility>

#include "service/controller/catalog/plans.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {
namespace {

// The pause between two requests for a partition doubles, and after so many the wish is given up.
constexpr int kRequestsMax = 6;
// The check is not urgent, and it runs while the node copies. To describe a thousand replicas at
// once takes their shard 3 ms, which the appends of that moment would wait for.
constexpr size_t kCheckedAtOnce = 64;

bool IsSwitchedOn(const ControllerConfig& config) {
  return config.leader_return_after > Duration::zero();
}

// `__metadata` is not among the partitions. Its leader stays, because a new controller must first
// learn who is alive.
bool IsPreferred(const ControllerState& state, PartitionId id, const ReplicaKey& key) {
  const PartitionPlan* plan = state.catalog.FindPartition(id);
  return plan != nullptr && !plan->moving() && plan->assignment.front() == key &&
         state.catalog.FindDrain(key.id) == nullptr && IsOpen(state, id);
}

// The replica has reached the watermark of its leader since it was opened. The age of that proof
// says nothing, because an idle partition gets no answers.
bool IsCaughtUp(const shard::PartitionDescription& found) {
  return found.hears_leader && !found.loading && found.as_of.has_value();
}

// A replica that cannot catch up must not keep the leaderships away permanently.
void OnChecked(ControllerState& state, const shard::PartitionDescription& found) {
  LeaderReturn& own = state.leader_return;
  if (found.ready_leader) own.wishes.erase(found.partition);
  const bool leaderless = !found.hears_leader && own.began.has_value() &&
                          state.now - *own.began >= state.config.move_patience;
  if (IsCaughtUp(found) || leaderless || found.quarantine.has_value() ||
      !IsOpen(state, found.partition)) {
    own.behind.replicas.erase(found.partition);
  }
}

ReplicaPoll& Behind(ControllerState& state) { return state.leader_return.behind; }

void BeginCheck(ControllerState& state) {
  LeaderReturn& own = state.leader_return;
  for (auto wish = own.wishes.begin(); wish != own.wishes.end();) {
    const bool stays = IsPreferred(state, wish->first, state.config.self);
    wish = stays ? std::next(wish) : own.wishes.erase(wish);
  }
  if (own.wishes.empty()) return;
  own.began = state.now;
  for (const auto& [id, life] : state.local) {
    const PartitionPlan* plan = state.catalog.FindPartition(id);
    if (plan != nullptr && Names(plan->assignment, state.config.self)) {
      own.behind.replicas.insert(id);
    }
  }
}

void Request(ControllerState& state, PartitionId id, const shard::PartitionDescription& found) {
  LeaderReturn& own = state.leader_return;
  const auto wish = own.wishes.find(id);
  if (wish == own.wishes.end()) return;
  if (found.ready_leader || wish->second.requests == kRequestsMax ||
      !IsPreferred(state, id, state.config.self)) {
    own.wishes.erase(wish);
    return;
  }
  const std::optional<ReplicaKey>& leader = found.hint.leader;
  if (!IsCaughtUp(found) || !leader.has_value() || *leader == state.config.self) return;
  wish->second.due = state.now + state.config.fetch_timeout * (1 << wish->second.requests++);
  state.seams.link.Report(*leader, PlanReport{state.config.self, {}, id},
                          state.config.request_timeout);
}

// Looks at the next wish that is due.
void AskNext(ControllerState& state) {
  LeaderReturn& own = state.leader_return;
  auto next = own.wishes.upper_bound(own.cursor);
  for (size_t left = own.wishes.size(); left > 0; --left, ++next) {
    if (next == own.wishes.end()) next = own.wishes.begin();
    if (next->second.due > state.now) continue;
    const PartitionId id = own.cursor = next->first;
    next->second.due = state.now + state.config.fetch_timeout;
    const auto done = [mailbox = &state.mailbox, id](shard::PartitionDescription found) {
      PostOwn(mailbox, [id, found = std::move(found)](ControllerState& owner) {
        Request(owner, id, found);
      });
    };
    (void)PostTo(state, id, shard::DescribeCall{id, done});
    return;
  }
}

}  // namespace

void WishToLead(ControllerState& state, PartitionId id) {
  if (IsPreferred(state, id, state.config.self)) state.leader_return.wishes[id] = {};
}

// Without a running check there is nothing to do, because the next one begins with all replicas.
void AwaitCopy(ControllerState& state, PartitionId id) {
  LeaderReturn& own = state.leader_return;
  if (!own.began.has_value() || id == kMetadataPartition) return;
  // The new replica hears no leader yet, and must get the whole `move_patience` to find one.
  own.began = state.now;
  own.behind.replicas.insert(id);
  own.request_at.reset();
}

MonoTime ReturnLeaders(ControllerState& state) {
  LeaderReturn& own = state.leader_return;
  if (!IsSwitchedOn(state.config)) own.wishes.clear();
  if (own.wishes.empty()) {
    own.began.reset();
    own.request_at.reset();
    own.behind.replicas.clear();
    return kNever;
  }
  if (!state.caught_up || !state.was_registered || state.failed) return kNever;
  if (!own.began.has_value()) BeginCheck(state);
  PollReplicas(state, kCheckedAtOnce, &Behind, &OnChecked);
  if (!own.began.has_value() || !own.behind.replicas.empty()) return kNever;
  if (!own.request_at.has_value()) own.request_at = state.now + state.config.leader_return_after;
  if (state.now >= *own.request_at) {
    own.request_at = state.now + state.config.leader_return_pause;
    AskNext(state);
  }
  return *own.request_at;
}

void GrantLead(ControllerState& state, PartitionId id, const ReplicaKey& asker) {
  if (!IsSwitchedOn(state.config) || asker == state.config.self) return;
  if (!IsPreferred(state, id, asker)) return;
  shard::ResignCall call;
  call.partition = id;
  call.preferred = asker;
  // The asker sees the outcome at its own replica.
  call.done = [](raft::RaftError, const shard::LeaderHint&) {};
  (void)PostTo(state, id, std::move(call));
}

}  // namespace quorum::controller
