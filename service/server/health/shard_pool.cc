// A Runner is a shard with its thread. After each round of the shard it also updates the numbers
// that /metrics and the health pages show. Most of them come from a walk over all replicas, which
// would take too much of the shard's time after every round. So the walk is rare, and is left out
// if no replica has done anything since the last one. During a start it is frequent, because the
// node's readiness waits for its result.

#include "service/server/health/shard_pool.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/prng.h"
#include "service/raft/replica.h"
#include "service/server/process/loop_thread.h"
#include "service/shard/shard.h"

namespace quorum::server {
namespace {

// A walk over ten thousand replicas takes milliseconds, because they are not in the processor's
// caches. So a shard looks at no more than this many replicas per second on average.
constexpr size_t kReplicasPerSecond = 2'000;

// The largest fold grows with the records, which take steps. It also changes without a step when a
// replica learns its policy, so an idle shard looks again after this time.
constexpr Duration kIdleFoldPeriod = std::chrono::minutes(1);

Duration WalkPeriod(size_t replicas) {
  return std::chrono::seconds(1) * static_cast<int64_t>(1 + replicas / kReplicasPerSecond);
}

// The time between two walks while replicas catch up. It is short, because readiness waits for the
// last walk. But that may take minutes, and each walk delays the appends of its moment.
Duration StartPeriod(size_t replicas) {
  return std::chrono::milliseconds(std::clamp<size_t>(replicas / 2, 100, 1'000));
}

struct Gauges {
  std::array<uint64_t, kRoles.size()> roles{};
  uint64_t quarantined = 0;
  uint64_t in_step = 0;
  uint64_t catching_up = 0;
  uint64_t loading = 0;
  uint64_t refilling = 0;
  uint64_t joining = 0;
  uint64_t loading_members = 0;
  Duration lag = Duration::zero();
};

bool PlanReplacesADisk(const raft::VoterPlan& plan, const ReplicaKey& self) {
  const auto is_earlier = [&self](const ReplicaKey& key) { return key.id == self.id; };
  return plan.Assigns(self) && std::any_of(plan.leaving.begin(), plan.leaving.end(), is_earlier);
}

}  // namespace

struct ShardPool::Runner {
  Runner(const shard::ShardConfig& config, const Parts& parts, PeerPulse* pulse, PeerLines* lines)
      : clock(parts.clock),
        facts_max(parts.facts_max),
        self(config.self),
        observer(&stats, &parts.clock, parts.outputs),
        shard(config,
              shard::ShardSeams{parts.clock, parts.writer, parts.reader, parts.transport, observer,
                                parts.starts, *pulse, *lines, parts.images},
              [this] { waker.Wake(); }) {}

  MonoTime Round() {
    const MonoTime next = shard.RunOnce();
    stats.unsynced_bytes = shard.unsynced_bytes();
    stats.waiters = shard.waiter_count();
    const MonoTime now = clock.Now();
    // New replicas count as catching up until the next walk. Otherwise the node could look ready
    // too early.
    if (stats.replicas != counted && stats.catching_up == 0) stats.catching_up = 1;
    const Duration period = stats.catching_up > 0 ? StartPeriod(counted) : WalkPeriod(counted);
    if (now - gauges_at >= period && HasChanged()) {
      gauges_at = now;
      CountGauges();
    }
    if (shard.resting_count() != stats.replicas) rests_since_count = false;
    if (now >= count_voters_at && !VotersAreAsCounted()) CountVoters(now);
    if (now - fold_at >=
        (shard.step_count() == fold_steps ? kIdleFoldPeriod : WalkPeriod(counted))) {
      stats.largest_fold_bytes = shard.LargestFold();
      fold_at = now;
      fold_steps = shard.step_count();
    }
    // The shard itself may have nothing to do until later, but the next walk must not wait for
    // that.
    return stats.catching_up > 0 ? std::min(next, gauges_at + StartPeriod(counted)) : next;
  }

  // True if the numbers can differ from those of the last walk. A lag grows without any step.
  bool HasChanged() const {
    return stats.replicas != counted || shard.step_count() != counted_steps || stats.lag_ms > 0;
  }
  // A replica rests only while it hears its leader or all its voters, and it wakes when one of them
  // falls silent (replica_timers.h). So nothing can have changed while all replicas have rested.
  bool VotersAreAsCounted() const {
    return rests_since_count && shard.step_count() == voters_steps &&
           stats.replicas == voters_replicas;
  }
  void CountGauges();
  void Count(PartitionId id, const raft::Replica& replica, Gauges* gauges) const;
  bool IsOutsider(PartitionId id, const raft::Replica& replica) const;
  PartitionFacts FactsOf(PartitionId id, const raft::Replica& replica) const;
  void CountVoters(MonoTime now);
  void CountLed(PartitionId id, const raft::Replica& replica, Voters* seen,
                std::vector<NodeObserver::WaitingPlan>* waiting) const;

  const Clock& clock;
  const size_t facts_max;
  const ReplicaKey self;
  PartitionFactsBoard facts;
  ShardStats stats;
  NodeObserver observer;
  Waker waker;
  shard::Shard shard;
  Board<Voters> voters;
  MonoTime gauges_at;
  MonoTime count_voters_at;
  // Whether all replicas have rested since CountVoters, and the replicas and steps at that time.
  bool rests_since_count = false;
  uint64_t voters_replicas = 0;
  uint64_t voters_steps = 0;
  // The number of replicas at the last walk, and the shard's steps until then.
  uint64_t counted = 0;
  uint64_t counted_steps = 0;
  // When the largest fold was measured, and the shard's steps until then.
  MonoTime fold_at;
  uint64_t fold_steps = 0;
  std::unique_ptr<LoopThread> thread;
};

// One walk for all numbers except those of CountVoters. The leader of a partition notices a silent
// voter without any step, so that walk must not depend on steps.
void ShardPool::Runner::CountGauges() {
  Gauges gauges;
  std::vector<PartitionFacts> shown;
  const bool shows_facts = stats.replicas <= facts_max;
  shard.ForEach([&](PartitionId id, const raft::Replica& replica) {
    Count(id, replica, &gauges);
    if (shows_facts) shown.push_back(FactsOf(id, replica));
  });
  for (size_t i = 0; i < gauges.roles.size(); ++i) stats.roles[i] = gauges.roles[i];
  stats.quarantined = gauges.quarantined;
  stats.loading = gauges.loading;
  stats.loading_members = gauges.loading_members;
  stats.refilling = gauges.refilling;
  stats.joining = gauges.joining;
  // Readiness also waits for the count of the voters, so that count must not wait for its period.
  if (stats.catching_up > 0 && gauges.catching_up == 0) count_voters_at = gauges_at;
  // This order matters: a reader that finds a new replica in `in_step` must find the others that
  // were opened with it in `catching_up`.
  stats.catching_up = gauges.catching_up;
  stats.lag_ms = static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(gauges.lag).count());
  stats.in_step = gauges.in_step;
  facts.Set(std::move(shown));
  if (observer.replicas_changed()) {
    observer.Forget([this](PartitionId id) { return shard.Find(id) != nullptr; });
  }
  counted = stats.replicas;
  counted_steps = shard.step_count();
}

// True if the replica joins or leaves its partition, so that the partition does not rely on it. The
// log alone cannot tell that: a voter is blank too when it is refilled, or when it was down while
// its partition was created. A node relies on its own replica of the catalog in any case.
bool ShardPool::Runner::IsOutsider(PartitionId id, const raft::Replica& replica) const {
  if (replica.is_voter() || id == kMetadataPartition) return false;
  if (replica.election().promised_end.has_value() && observer.WasRefilled(id)) return false;
  const raft::VoterPlan* plan = shard.FindPlan(id);
  return plan == nullptr || plan->version > Offset(0);
}

void ShardPool::Runner::Count(PartitionId id, const raft::Replica& replica, Gauges* gauges) const {
  const auto* role = std::find(kRoles.begin(), kRoles.end(), replica.role());
  ++gauges->roles[static_cast<size_t>(role - kRoles.begin())];
  const bool quarantined = replica.quarantine().has_value();
  if (quarantined) ++gauges->quarantined;
  // Quarantined replicas never catch up, so they are not counted here; health names each of them.
  const bool counts = replica.is_voter() && !quarantined;
  const bool behind = counts && !replica.was_in_step();
  if (behind) ++gauges->catching_up;
  if (!quarantined && replica.loading().has_value()) ++gauges->loading;
  const bool member = !quarantined && !IsOutsider(id, replica);
  const bool loading = member && replica.loading().has_value();
  const bool refilling = member && replica.election().promised_end.has_value();
  if (loading) ++gauges->loading_members;
  if (refilling) ++gauges->refilling;
  const raft::VoterPlan* plan = replica.is_voter() || refilling ? nullptr : shard.FindPlan(id);
  if (plan != nullptr && plan->Assigns(self)) ++gauges->joining;
  if (!behind && !loading && !refilling && id != kMetadataPartition) ++gauges->in_step;
  if (counts) gauges->lag = std::max(gauges->lag, replica.Lag(clock.Now()));
}

PartitionFacts ShardPool::Runner::FactsOf(PartitionId id, const raft::Replica& replica) const {
  PartitionFacts row;
  row.partition = id;
  row.role = replica.role();
  if (replica.election().leader.has_value()) row.leader = replica.election().leader->id;
  row.epoch = replica.election().epoch;
  row.high_watermark = replica.high_watermark();
  row.log_end = replica.log().end();
  row.log_start = replica.log().start();
  row.image_bytes = shard.FindStart(id)->image.size;
  row.lag = replica.Lag(clock.Now());
  row.voters = replica.voters().Latest().size();
  if (const raft::VoterPlan* plan = shard.FindPlan(id)) row.assigned = plan->assignment.size();
  return row;
}

void ShardPool::Runner::CountLed(PartitionId id, const raft::Replica& replica, Voters* seen,
                                 std::vector<NodeObserver::WaitingPlan>* waiting) const {
  const raft::VoterPlan* plan = shard.FindPlan(id);
  if (plan == nullptr) return seen->margin.Count(shard.HeardVoters(id), {});
  seen->margin.Count(shard.HeardVoters(id), plan->assignment);
  // A description is costly, and most partitions never have a second plan.
  if (plan->version == Offset(0) && replica.voters().Latest().plan_version() == Offset(0)) return;
  shard::PartitionDescription found = shard.DescribePlan(id);
  if (!found.plan_wait.has_value()) return;
  waiting->push_back({id, found.plan_wait->kind, std::move(found.plan_wait_text)});
}

void ShardPool::Runner::CountVoters(MonoTime now) {
  Voters seen;
  std::vector<NodeObserver::WaitingPlan> waiting;
  shard.ForEach([&](PartitionId id, const raft::Replica& replica) {
    if (replica.quarantine().has_value()) return;
    const auto& leader = replica.election().leader;
    if (!replica.is_voter()) {
      const raft::VoterPlan* plan = shard.FindPlan(id);
      if (plan != nullptr && leader.has_value() && PlanReplacesADisk(*plan, self)) ++seen.replacing;
      return;
    }
    // Until a leader has committed in its epoch, it has not heard from all voters.
    if (replica.is_ready_leader()) {
      CountLed(id, replica, &seen, &waiting);
    } else if (leader.has_value() && *leader != self) {
      seen.leaders.insert(leader->id);
    } else {
      ++seen.leaderless;
    }
  });
  voters.Set(std::move(seen));
  observer.NoteWaitingPlans(waiting);
  count_voters_at = now + WalkPeriod(stats.replicas);
  // The wait of a plan is reported when it has lasted long, so it must be looked at again.
  rests_since_count = waiting.empty() && shard.resting_count() == stats.replicas;
  voters_steps = shard.step_count();
  voters_replicas = stats.replicas;
}

shard::SnapshotConfig ShareOf(const shard::SnapshotConfig& node, size_t count) {
  shard::SnapshotConfig part = node;
  part.rate = std::max<uint64_t>(node.rate / count, 1);
  part.memory = std::max<size_t>(node.memory / count, 1);
  part.scrub_rate = std::max<uint64_t>(node.scrub_rate / count, 1);
  // A piece takes at most a second of the rate. After longer pauses, the replica that serves the
  // download would take it for abandoned.
  part.piece_bytes_max = std::min<uint64_t>({node.piece_bytes_max, part.memory, part.rate});
  part.request_cost_min = std::min<uint64_t>(node.request_cost_min, part.piece_bytes_max);
  return part;
}

ShardPool::ShardPool(const shard::ShardConfig& config, size_t count, const Parts& parts)
    : parts_(parts), lane_count_(config.lane_count) {
  CHECK_GT(count, 0u);
  // A shard without a lane would have no work, but would still get a part of the memory.
  count = std::min<size_t>(count, lane_count_);
  Prng seeds(config.seed);
  shard::ShardConfig part = config;
  part.cache_bytes_max = config.cache_bytes_max / count;
  part.unsynced_bytes_max = config.unsynced_bytes_max / count;
  part.fetched_unsynced_bytes_max = config.fetched_unsynced_bytes_max / count;
  part.snapshots = ShareOf(config.snapshots, count);
  for (size_t i = 0; i < count; ++i) {
    part.seed = seeds.Fork(absl::StrCat("shard ", i)).Next();
    runners_.push_back(std::make_unique<Runner>(part, parts_, &pulse_, &lines_));
  }
}

ShardPool::~ShardPool() { Stop(); }

void ShardPool::Open(const std::vector<storage::RecoveredReplica>& replicas) {
  std::vector<std::vector<storage::RecoveredReplica>> parts(runners_.size());
  for (const storage::RecoveredReplica& replica : replicas) {
    const Lane lane = shard::LaneOf(replica.partition, lane_count_);
    const size_t index = lane.value() % runners_.size();
    parts[index].push_back(replica);
    if (!replica.tombstone && replica.election.promised_end.has_value()) {
      runners_[index]->observer.NoteRefill(replica.partition);
    }
  }
  for (size_t i = 0; i < runners_.size(); ++i) runners_[i]->shard.Open(parts[i]);
}

void ShardPool::Start() {
  for (size_t i = 0; i < runners_.size(); ++i) {
    Runner* runner = runners_[i].get();
    runner->thread =
        std::make_unique<LoopThread>(absl::StrCat("shard-", i), &parts_.clock, &runner->waker,
                                     [runner] { return runner->Round(); });
  }
}

bool ShardPool::HandOver(Duration timeout) {
  struct Countdown {
    std::atomic<size_t> left{0};
    Waker waker;
  };
  // Shared, because a shard may still count down after this function has returned.
  auto countdown = std::make_shared<Countdown>();
  countdown->left = runners_.size();
  const bool posted = PostAll([&countdown] {
    return shard::ShardCall(shard::ShutdownCall{[countdown] {
      if (--countdown->left == 0) countdown->waker.Wake();
    }});
  });
  if (!posted) return false;
  return countdown->waker.WaitUntil(parts_.clock.Now() + timeout, parts_.clock);
}

void ShardPool::Stop() {
  for (const auto& runner : runners_) runner->thread.reset();
}

shard::ShardApi& ShardPool::ForPartition(PartitionId partition) {
  return ForLane(shard::LaneOf(partition, lane_count_));
}

shard::ShardApi& ShardPool::ForLane(Lane lane) {
  return runners_[lane.value() % runners_.size()]->shard;
}

bool ShardPool::PostAll(const std::function<shard::ShardCall()>& make) {
  bool all = true;
  for (const auto& runner : runners_) all = runner->shard.Post(make()) && all;
  return all;
}

std::vector<const ShardStats*> ShardPool::stats() const {
  std::vector<const ShardStats*> stats;
  for (const auto& runner : runners_) stats.push_back(&runner->stats);
  return stats;
}

size_t ShardPool::replica_count() const {
  size_t count = 0;
  for (const auto& runner : runners_) count += runner->stats.replicas.load();
  return count;
}

ShardPool::Standing ShardPool::standing() const {
  Standing standing;
  for (const auto& runner : runners_) {
    const ShardStats& stats = runner->stats;
    standing.in_step += stats.in_step.load();
    standing.catching_up += stats.catching_up.load();
    standing.loading += stats.loading_members.load();
    standing.refilling += stats.refilling.load();
    standing.lag = std::max<Duration>(standing.lag, std::chrono::milliseconds(stats.lag_ms.load()));
  }
  return standing;
}

uint64_t ShardPool::LargestFold() const {
  uint64_t largest = 0;
  for (const auto& runner : runners_) {
    largest = std::max(largest, runner->stats.largest_fold_bytes.load());
  }
  return largest;
}

std::vector<QuarantinedReplica> ShardPool::Quarantined() const {
  std::vector<QuarantinedReplica> all;
  for (const auto& runner : runners_) {
    for (QuarantinedReplica& replica : runner->observer.Quarantined()) {
      all.push_back(std::move(replica));
    }
  }
  return all;
}

ShardPool::Voters ShardPool::voters() const {
  Voters all;
  for (const auto& runner : runners_) {
    const Voters part = runner->voters.Get();
    all.margin.Add(part.margin);
    all.leaders.insert(part.leaders.begin(), part.leaders.end());
    all.leaderless += part.leaderless;
    all.replacing += part.replacing;
  }
  return all;
}

std::vector<PartitionFacts> ShardPool::facts() const {
  std::vector<PartitionFacts> all;
  if (replica_count() > parts_.facts_max) return all;
  for (const auto& runner : runners_) {
    for (const PartitionFacts& row : runner->facts.Get()) all.push_back(row);
  }
  return all;
}

Duration ShardPool::OldestRound(MonoTime now) const {
  Duration oldest = Duration::zero();
  for (const auto& runner : runners_) {
    if (runner->thread != nullptr) oldest = std::max(oldest, now - runner->thread->last_round());
  }
  return oldest;
}

}  // namespace quorum::server
