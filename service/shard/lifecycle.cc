// Opens the replicas that the disk holds, creates and deletes replicas, and shuts them down.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/format_level.h"
#include "service/raft/on_resign.h"
#include "service/shard/router.h"

namespace quorum::shard {

HostedReplica& Router::Open(PartitionId partition, raft::RecoveredState recovered,
                            DerivedState derived) {
  const uint64_t life = ++replica_lives_;
  // No replica changes its role 2^32 times. So all incarnations of this replica are higher than
  // those of earlier replicas of the partition.
  recovered.first_incarnation = life << 32;
  recovered.first_successor = static_cast<uint64_t>(partition.topic.value()) + partition.index;
  const Prng prng =
      prng_.Fork(absl::StrCat("partition ", partition.topic.value(), ":", partition.index));
  raft::Replica replica(context_.config.self, context_.config.raft, std::move(recovered));
  HostedReplica& hosted = replicas_.Add(partition, LaneOf(partition, context_.config.lane_count),
                                        life, std::move(replica), prng, std::move(derived));
  context_.seams.observer.OnReplicas(replicas_.size());
  return hosted;
}

void Router::Open(const std::vector<storage::RecoveredReplica>& replicas) {
  context_.now = context_.seams.clock.Now();
  for (const storage::RecoveredReplica& replica : replicas) {
    if (!replica.tombstone) OpenRecovered(replica);
  }
  FinishRound();
}

void Router::OpenRecovered(const storage::RecoveredReplica& recovered) {
  CHECK(!recovered.tombstone);
  raft::RecoveredState state;
  state.election = recovered.election;
  state.log_start = recovered.log_start;
  state.start_epoch = recovered.start.point().epoch;
  state.log_end = recovered.log_end;
  state.leader_epochs = recovered.leader_epochs;
  state.voters = recovered.voters;
  state.high_watermark_bound = recovered.high_watermark_bound;
  if (recovered.damage.has_value()) state.damage = "its data on disk is corrupt";
  state.end_is_sound = recovered.end_is_sound;
  state.voters_unknown = recovered.voters_unknown;
  HostedReplica& hosted =
      Open(recovered.partition, std::move(state),
           DerivedState::Recover(context_.config.producers, context_.config.snapshots.points_max,
                                 recovered));
  hosted.log.last_timestamp_ms = recovered.last_timestamp_ms;
  hosted.log.noted_bound = recovered.high_watermark_bound;
  hosted.log.noted_derived = recovered.producers.summary.offset;
  hosted.log.has_voter_row_sum = recovered.has_voter_row_sum;
  hosted.damage = recovered.damage.value_or("");
  hosted.election_damaged = recovered.election_damaged;
  shelf_.Recover(hosted.id, recovered.images);
  witnesses_.Add(hosted);
  Start(hosted);
}

void Router::OnBirth(BirthCall call) {
  const HostedReplica* open = replicas_.Find(call.partition);
  if (open != nullptr) {
    // The creation of the replica may not be synced yet. It is stored together with the election
    // state.
    writer_.AfterWrite(open->election_write, std::move(call.done));
    return;
  }
  writer_.AddExact(storage::BirthReplica{call.partition, call.initial_voters, call.election});
  raft::RecoveredState state;
  state.election = call.election;
  const size_t voters = call.initial_voters.has_value() ? call.initial_voters->size() : 0;
  if (call.position.has_value()) {
    state.first_campaign_after = raft::SuccessorBackoff(
        call.position, voters, context_.config.raft.election_backoff_max, prng_);
  }
  state.voters = VoterSetHistory(std::move(call.initial_voters));
  if (call.origin.has_value()) {
    state.log_start = state.log_end = call.origin->offset;
    state.start_epoch = call.origin->epoch;
  }
  HostedReplica& hosted =
      Open(call.partition, std::move(state),
           DerivedState(context_.config.producers, context_.config.snapshots.points_max));
  SetPolicy(hosted, call.policy, /*erase_now=*/false);
  // Nothing is compressed before an old cluster has raised its level. A PolicyCall follows then.
  hosted.knows_policy = catalog_level_ >= kFormatLevelMin;
  if (call.origin.has_value()) log_.Replace(hosted, OriginStart(*call.origin));
  Start(hosted);
  Step(hosted, raft::DiscoveryPeers{std::move(call.discovery_peers)});
  if (context_.shutting_down) Step(hosted, raft::ShutdownRequested{});
  writer_.AfterWrite(writer_.number(), std::move(call.done));
}

void Router::OnBury(BuryCall call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) {
    // A moment ago the replica may have been deleted by a write that is not synced yet.
    writer_.AfterWrite(writer_.newest(), [done = std::move(call.done)] { done(std::nullopt); });
    return;
  }
  // The same directory may get the partition again, and must then defend what it has acknowledged.
  const ElectionState election = hosted->replica.ElectionWithPromise();
  if (!hosted->election_damaged) writer_.Add(storage::PutElectionState{call.partition, election});
  Close(*hosted);
  shelf_.Clear(call.partition);
  writer_.AddExact(storage::BuryReplica{call.partition});
  writer_.AfterWrite(writer_.number(), [done = std::move(call.done), election] { done(election); });
}

void Router::Close(HostedReplica& hosted) {
  const PartitionId id = hosted.id;
  // The replica must wake before the sessions forget it (replica_timers.h).
  timers_.Wake(hosted);
  links_.Withdraw(hosted);
  leader_sessions_.Withdraw(hosted);
  FailWaiting(id);
  start_calls_.Forget(id);
  cleaner_.Forget(id);
  trimmer_.Forget(id);
  downloads_.Forget(id);
  refills_.Forget(hosted);
  plans_.Forget(id);
  agenda_.EndAlarms(id);
  timers_.Arm(hosted, kNever);
  log_.Forget(hosted);
  replicas_.Remove(id);
  context_.seams.observer.OnReplicas(replicas_.size());
}

// The images stay. Each is checked against its own checksums, and the leader's snapshot may name it
// again.
void Router::Refill(HostedReplica& old) {
  const PartitionId id = old.id;
  const CleanupPolicy policy = old.policy;
  const bool knows_policy = old.knows_policy;
  const Offset fold_below = old.fold_below;
  std::optional<raft::VoterPlan> plan = std::move(old.plan);
  std::vector<ReplicaKey> found_peers = std::move(old.found_peers);
  // The blank replica has no voter set, so it must be told whom it can believe.
  const raft::DiscoveryPeers peers{raft::Acquaintances(old.replica.state(), std::nullopt)};
  raft::RecoveredState state;
  state.election = *old.refill_with;
  Close(old);
  HostedReplica& hosted = Open(id, std::move(state), DerivedState(context_.config.producers));
  hosted.policy = policy;
  hosted.knows_policy = knows_policy;
  hosted.fold_below = fold_below;
  hosted.plan = std::move(plan);
  hosted.found_peers = std::move(found_peers);
  // Start adds the promised end to the same write.
  log_.Replace(hosted, LogStart{});
  AnnounceStart(hosted, StartChange::kRefillBegun);
  Start(hosted);
  Step(hosted, peers);
  if (context_.shutting_down) Step(hosted, raft::ShutdownRequested{});
}

// Answers all callers that wait for a replica which is about to be removed, in the order in which
// they came.
void Router::FailWaiting(PartitionId partition) {
  std::vector<raft::Token> tokens = answers_.WaitingFor(partition);
  for (const raft::Token token : fetches_.WaitingFor(partition)) tokens.push_back(token);
  for (const raft::Token token : appends_.WaitingFor(partition)) tokens.push_back(token);
  std::sort(tokens.begin(), tokens.end());
  for (const raft::Token token : tokens) {
    CHECK(answers_.Fail(token) || fetches_.Fail(token) || appends_.Fail(token)) << token;
  }
  appends_.Forget(partition);
  reads_.Forget(partition);
}

void Router::OnShutdown(ShutdownCall call) {
  context_.shutting_down = true;
  shutdown_done_.push_back(std::move(call.done));
  leader_sessions_.HurryAll();
  for (auto& [id, hosted] : replicas_) Step(hosted, raft::ShutdownRequested{});
}

void Router::CheckShutdown() {
  if (shutdown_done_.empty()) return;
  const bool finished = std::all_of(replicas_.begin(), replicas_.end(), [](const auto& entry) {
    return entry.second.replica.ShutdownFinished();
  });
  if (!finished) return;
  for (const std::function<void()>& done : std::exchange(shutdown_done_, {})) done();
}

}  // namespace quorum::shard
