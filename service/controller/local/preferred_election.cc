#include "service/controller/local/preferred_election.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>

#include "base/plant.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

// The pause between two requests for a partition doubles, and after so many the replica gives up.
constexpr int kRequestsMax = 6;
// The check is not urgent, and it runs while the node copies. To describe a thousand replicas at
// once takes their shard 3 ms, which the appends of that moment would wait for.
constexpr size_t kCheckedAtOnce = 64;
// The longest wait of a deposed node. As much time without a loss resets the wait.
constexpr Duration kDeposedWaitMax = std::chrono::hours(1);

bool IsSwitchedOn(const ControllerConfig& config) {
  return config.leader_return_after > Duration::zero();
}

// The replica has reached the watermark of its leader since it was opened. The age of that
// confirmation says nothing, because an idle partition gets no answers.
bool IsCaughtUp(const shard::PartitionDescription& found) {
  return found.hears_leader && !found.loading && found.as_of.has_value();
}

}  // namespace

// `__metadata` is not among the partitions. Its leader stays, because a new controller must first
// learn who is alive.
bool PreferredLeaderElection::IsPreferred(PartitionId id, const ReplicaKey& key) const {
  const PartitionPlan* plan = catalog_.FindPartition(id);
  return plan != nullptr && !plan->moving() && plan->assignment.front() == key &&
         catalog_.FindDrain(key.id) == nullptr && replicas_.IsOpen(id);
}

// A replica that cannot catch up must not keep the leaderships away permanently.
void PreferredLeaderElection::OnChecked(const shard::PartitionDescription& found) {
  if (found.ready_leader) pending_.erase(found.partition);
  const bool leaderless =
      !found.hears_leader && began_.has_value() && loop_.now - *began_ >= config_.move_patience;
  if (IsCaughtUp(found) || leaderless || found.quarantine.has_value() ||
      !replicas_.IsOpen(found.partition)) {
    behind_.replicas.erase(found.partition);
  }
}

void PreferredLeaderElection::BeginCheck() {
  for (auto pending = pending_.begin(); pending != pending_.end();) {
    const bool stays = IsPreferred(pending->first, config_.self);
    pending = stays ? std::next(pending) : pending_.erase(pending);
  }
  if (pending_.empty()) return;
  began_ = loop_.now;
  for (const auto& [id, life] : replicas_.all()) {
    const PartitionPlan* plan = catalog_.FindPartition(id);
    if (plan != nullptr && Names(plan->assignment, config_.self)) {
      behind_.replicas.insert(id);
    }
  }
}

void PreferredLeaderElection::Request(PartitionId id, const shard::PartitionDescription& found) {
  const auto pending = pending_.find(id);
  if (pending == pending_.end()) return;
  if (found.ready_leader || pending->second.requests == kRequestsMax ||
      !IsPreferred(id, config_.self)) {
    pending_.erase(pending);
    return;
  }
  const std::optional<ReplicaKey>& leader = found.hint.leader;
  if (!IsCaughtUp(found) || !leader.has_value() || *leader == config_.self) return;
  if (loop_.seams.loads_keys(id)) return;
  pending->second.due = loop_.now + config_.fetch_timeout * (1 << pending->second.requests++);
  loop_.seams.link.Report(*leader, NodeReport{config_.self, LeadWanted{id}},
                          config_.request_timeout);
}

// Looks at the next pending request that is due.
void PreferredLeaderElection::AskNext() {
  auto next = pending_.upper_bound(cursor_);
  for (size_t left = pending_.size(); left > 0; --left, ++next) {
    if (next == pending_.end()) next = pending_.begin();
    if (next->second.due > loop_.now) continue;
    const PartitionId id = cursor_ = next->first;
    next->second.due = loop_.now + config_.fetch_timeout;
    (void)loop_.Describe(
        id, [this, id](const shard::PartitionDescription& found) { Request(id, found); });
    return;
  }
}

void PreferredLeaderElection::RequestPreferredElection(PartitionId id) {
  if (IsPreferred(id, config_.self)) pending_[id] = {};
}

void PreferredLeaderElection::NoteDeposed(PartitionId id) {
  if (!IsPreferred(id, config_.self) || Planted(Plant::kDeposedLeaderStaysAway)) return;
  // One pause costs many leaderships, which count as one loss.
  if (loop_.now >= deposed_until_) {
    const bool is_repeated = loop_.now < deposed_until_ + kDeposedWaitMax;
    const Duration doubled = std::min(2 * deposed_wait_, kDeposedWaitMax);
    deposed_wait_ = std::max(is_repeated ? doubled : Duration::zero(), config_.leader_return_after);
    deposed_until_ = loop_.now + deposed_wait_;
  }
  pending_[id] = {deposed_until_};
}

// Without a running check there is nothing to do, because the next one begins with all replicas.
void PreferredLeaderElection::AwaitCopy(PartitionId id) {
  if (!began_.has_value() || id == kMetadataPartition) return;
  // The new replica hears no leader yet, and must get the whole `move_patience` to find one.
  began_ = loop_.now;
  behind_.replicas.insert(id);
  request_at_.reset();
}

MonoTime PreferredLeaderElection::RestorePreferredLeaders() {
  if (!IsSwitchedOn(config_)) pending_.clear();
  if (pending_.empty()) {
    began_.reset();
    request_at_.reset();
    behind_.replicas.clear();
    return kNever;
  }
  if (!follower_.caught_up() || !registration_.was_registered() || follower_.failed()) {
    return kNever;
  }
  if (!began_.has_value()) BeginCheck();
  behind_.Ask(loop_, kCheckedAtOnce,
              [this](const shard::PartitionDescription& found) { OnChecked(found); });
  if (!began_.has_value() || !behind_.replicas.empty()) return kNever;
  if (!request_at_.has_value()) request_at_ = loop_.now + config_.leader_return_after;
  if (loop_.now >= *request_at_) {
    request_at_ = loop_.now + config_.leader_return_pause;
    AskNext();
  }
  return *request_at_;
}

void PreferredLeaderElection::TransferToPreferred(PartitionId id, const ReplicaKey& asker) {
  if (!IsSwitchedOn(config_) || asker == config_.self) return;
  if (!IsPreferred(id, asker)) return;
  shard::ResignCall call;
  call.partition = id;
  call.preferred = asker;
  // The asker sees the outcome at its own replica.
  call.done = [](raft::RaftError, const shard::LeaderHint&) {};
  (void)loop_.Post(id, std::move(call));
}

}  // namespace quorum::controller
