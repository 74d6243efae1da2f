#include "service/server/health/census.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

namespace quorum::server {
namespace {

// The average pace of a shard's census. A caller that waits for a new count gets it sooner.
constexpr size_t kReplicasPerSecond = 2'000;

// A shard skips its walk while its step count stays the same. A new cleanup policy or voter plan
// does not raise that count, so the shard walks at least this often to notice them.
constexpr Duration kIdleWalkPeriod = std::chrono::minutes(1);

Duration WalkPeriod(size_t replicas) {
  return std::chrono::seconds(1) * static_cast<int64_t>(1 + replicas / kReplicasPerSecond);
}

// The time between two walks while somebody waits for the result. A start may take minutes, and
// each walk delays the appends of its moment.
Duration HurriedWalkPeriod(size_t replicas) {
  return std::chrono::milliseconds(std::clamp<size_t>(replicas / 40, 100, 1'000));
}

bool PlanReplacesADisk(const raft::VoterPlan& plan, const ReplicaKey& self) {
  const auto is_earlier = [&self](const ReplicaKey& key) { return key.id == self.id; };
  return plan.Assigns(self) && std::any_of(plan.leaving.begin(), plan.leaving.end(), is_earlier);
}

// `replica` must lead.
bool AVoterLacksRecords(const raft::Replica& replica) {
  const auto& progress = std::get<raft::Leader>(replica.state().role).progress;
  return std::any_of(progress.begin(), progress.end(), [&replica](const auto& entry) {
    return entry.second.durable_end != replica.log().end() &&
           replica.voters().Latest().Contains(entry.first);
  });
}

}  // namespace

void Census::Add(const Census& other) {
  as_of = std::min(as_of, other.as_of);
  replicas += other.replicas;
  for (size_t i = 0; i < roles.size(); ++i) roles[i] += other.roles[i];
  quarantined += other.quarantined;
  in_step += other.in_step;
  catching_up += other.catching_up;
  loading += other.loading;
  refilling += other.refilling;
  joining += other.joining;
  lag = std::max(lag, other.lag);
  loading_members += other.loading_members;
  largest_snapshot_bytes = std::max(largest_snapshot_bytes, other.largest_snapshot_bytes);
  uncompacted += other.uncompacted;
  plain_bytes += other.plain_bytes;
  full_producer_tables.insert(other.full_producer_tables.begin(), other.full_producer_tables.end());
  for (const auto& [topic, reach] : other.histories) histories[topic].Add(reach);
  margin.Add(other.margin);
  voters.insert(other.voters.begin(), other.voters.end());
  leaders.insert(other.leaders.begin(), other.leaders.end());
  leaderless += other.leaderless;
  without_leader_contact += other.without_leader_contact;
  replacing += other.replacing;
}

MonoTime CensusCollector::Round(MonoTime now) {
  const shard::Shard& shard = parts_.shard;
  const size_t open = parts_.stats.replicas;
  // A replica rests only while it hears its leader or all its voters, and it wakes when one of them
  // falls silent (replica_timers.h). So no voter is lost while all replicas rest.
  holds_ =
      holds_ && open == replicas_ && shard.step_count() == steps_ && shard.resting_count() == open;
  const bool asked = wanted_.load() > as_of_;
  // Readiness waits for replicas that are new or catch up.
  const bool hurried = asked || open != replicas_ || parts_.stats.catching_up > 0;
  const MonoTime due =
      hurried ? walked_at_ + HurriedWalkPeriod(replicas_) : as_of_ + WalkPeriod(replicas_);
  if (now < due) return hurried ? due : kNever;
  if (holds_ && !shard.KnowsDegradedNode() && now - walked_at_ < kIdleWalkPeriod) {
    census_.Update([now](Census* census) { census->as_of = now; });
  } else {
    Take(now);
  }
  as_of_ = now;
  return parts_.stats.catching_up > 0 ? now + HurriedWalkPeriod(replicas_) : kNever;
}

bool CensusCollector::RequestRefresh(MonoTime event) {
  MonoTime wanted = wanted_.load();
  while (wanted < event) {
    if (wanted_.compare_exchange_weak(wanted, event)) return true;
  }
  return false;
}

void CensusCollector::Take(MonoTime now) {
  const shard::Shard& shard = parts_.shard;
  replicas_ = parts_.stats.replicas;
  steps_ = shard.step_count();
  walked_at_ = now;
  Walk walk;
  Census& census = walk.census;
  census.as_of = now;
  census.replicas = replicas_;
  std::vector<PartitionFacts> rows;
  shard.ForEach([&](PartitionId id, const raft::Replica& replica) {
    CountProgress(id, replica, &census);
    CountVoters(id, replica, &walk);
    if (replica.is_voter() && !replica.quarantine().has_value() && !IsOutsider(id, replica)) {
      census.lag = std::max(census.lag, replica.Lag(now));
    }
    census.plain_bytes += shard.PlainBytes(id);
    if (const uint64_t fold = shard.FoldBytes(id); fold > 0) {
      census.largest_snapshot_bytes = std::max(census.largest_snapshot_bytes, fold);
      census.uncompacted += shard.UncompactedBytes(id);
    }
    if (replica.is_ready_leader() && shard.HasFullProducerTable(id))
      census.full_producer_tables.insert(id);
    if (const auto history = replica.is_ready_leader() ? shard.HistoryOf(id) : std::nullopt) {
      census.histories[id.topic].Add(HistoryReach::Of(*history));
    }
    if (replicas_ <= facts_max_) rows.push_back(FactsOf(id, replica, now));
  });
  // These things change with the time alone.
  holds_ = census.lag == Duration::zero() && walk.waiting.empty() && !walk.awaits_follower &&
           !shard.KnowsDegradedNode() && shard.resting_count() == replicas_;
  parts_.observer.NoteWaitingPlans(walk.waiting);
  if (parts_.observer.replicas_changed()) {
    parts_.observer.Forget([&shard](PartitionId id) { return shard.Find(id) != nullptr; });
  }
  SetGauges(census);
  facts_.Set(std::move(rows));
  census_.Set(std::move(census));
}

void CensusCollector::SetGauges(const Census& census) {
  ShardStats& stats = parts_.stats;
  for (size_t i = 0; i < census.roles.size(); ++i) stats.roles[i] = census.roles[i];
  stats.quarantined = census.quarantined;
  stats.without_leader_contact = census.without_leader_contact;
  stats.catching_up = census.catching_up;
  stats.loading = census.loading;
  stats.refilling = census.refilling;
  stats.joining = census.joining;
  stats.lag_ms = static_cast<uint64_t>(census.lag / std::chrono::milliseconds(1));
}

// True if the replica joins or leaves its partition, so that the partition does not rely on it. The
// log alone cannot tell that: a voter is blank too when it is rebuilt, or when it was down while
// its partition was created. And a replica that returns to a partition reads the old voter sets
// that name it, until it has reached the end that it promised when it left. A node relies on its
// own replica of the metadata log in any case.
bool CensusCollector::IsOutsider(PartitionId id, const raft::Replica& replica) const {
  if (id == kMetadataPartition) return false;
  const bool promised = replica.election().promised_end.has_value();
  if (promised ? parts_.observer.WasRefilled(id) : replica.is_voter()) return false;
  const raft::VoterPlan* plan = parts_.shard.FindPlan(id);
  return plan == nullptr || plan->version > Offset(0);
}

void CensusCollector::CountProgress(PartitionId id, const raft::Replica& replica,
                                    Census* census) const {
  const auto* role = std::find(kRoles.begin(), kRoles.end(), replica.role());
  ++census->roles[static_cast<size_t>(role - kRoles.begin())];
  const bool quarantined = replica.quarantine().has_value();
  if (quarantined) ++census->quarantined;
  // Quarantined replicas never catch up, so they are not counted here; health names each of them.
  const bool behind = replica.is_voter() && !quarantined && !replica.was_in_step();
  if (behind) ++census->catching_up;
  if (!quarantined && replica.loading().has_value()) ++census->loading;
  const bool member = !quarantined && !IsOutsider(id, replica);
  const bool loading = member && replica.loading().has_value();
  const bool refilling = member && replica.election().promised_end.has_value();
  if (loading) ++census->loading_members;
  if (refilling) ++census->refilling;
  const bool votes = replica.is_voter() && (member || quarantined);
  const raft::VoterPlan* plan = votes || refilling ? nullptr : parts_.shard.FindPlan(id);
  if (plan != nullptr && plan->Assigns(self_)) ++census->joining;
  if (!behind && !loading && !refilling && id != kMetadataPartition) ++census->in_step;
}

void CensusCollector::CountVoters(PartitionId id, const raft::Replica& replica, Walk* walk) const {
  if (replica.quarantine().has_value()) return;
  Census& census = walk->census;
  const auto& leader = replica.election().leader;
  if (!replica.is_voter()) {
    const raft::VoterPlan* plan = parts_.shard.FindPlan(id);
    if (plan != nullptr && leader.has_value() && PlanReplacesADisk(*plan, self_)) {
      ++census.replacing;
    }
    return;
  }
  for (const Voter& voter : replica.voters().Latest()) census.voters.insert(voter.key.id);
  if (!replica.HearsLeader()) ++census.without_leader_contact;
  // Until a leader has committed in its epoch, it has not heard from all voters.
  if (replica.is_ready_leader()) {
    CountLed(id, replica, walk);
  } else if (leader.has_value() && *leader != self_) {
    census.leaders.insert(leader->id);
  } else {
    ++census.leaderless;
  }
}

void CensusCollector::CountLed(PartitionId id, const raft::Replica& replica, Walk* walk) const {
  const shard::Shard& shard = parts_.shard;
  walk->awaits_follower = walk->awaits_follower || AVoterLacksRecords(replica);
  const raft::VoterPlan* plan = shard.FindPlan(id);
  if (plan == nullptr) return walk->census.margin.Count(shard.JudgeVoters(id), {});
  walk->census.margin.Count(shard.JudgeVoters(id), plan->assignment);
  // A description is costly, and most partitions never have a second plan.
  if (plan->version == Offset(0) && replica.voters().Latest().plan_version() == Offset(0)) return;
  shard::PartitionDescription found = shard.DescribePlan(id);
  if (!found.plan_wait.has_value()) return;
  walk->waiting.push_back({id, found.plan_wait->kind, std::move(found.plan_wait_text)});
}

PartitionFacts CensusCollector::FactsOf(PartitionId id, const raft::Replica& replica,
                                        MonoTime now) const {
  PartitionFacts row;
  row.partition = id;
  row.role = replica.role();
  if (replica.election().leader.has_value()) row.leader = replica.election().leader->id;
  row.epoch = replica.election().epoch;
  row.high_watermark = replica.high_watermark();
  row.log_end = replica.log().end();
  row.log_start = replica.log().start();
  row.image_bytes = parts_.shard.FindStart(id)->image.size;
  row.lag = replica.Lag(now);
  row.voters = replica.voters().Latest().size();
  const raft::VoterPlan* plan = parts_.shard.FindPlan(id);
  if (plan != nullptr) row.assigned = plan->assignment.size();
  return row;
}

}  // namespace quorum::server
