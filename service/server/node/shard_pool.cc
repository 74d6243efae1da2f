// A Runner is a shard with its thread, its statistics and its census.

#include "service/server/node/shard_pool.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/prng.h"
#include "service/server/process/loop_thread.h"
#include "service/shard/shard.h"

namespace quorum::server {

struct ShardPool::Runner {
  Runner(const shard::ShardConfig& config, const Parts& parts, PeerPulse* pulse,
         PeerWindows* windows, SilenceDetector* silence, shard::ShardMeter* meter)
      : clock(parts.clock),
        observer(&stats, &parts.clock, parts.outputs),
        loop(&parts.clock, [this] { return Round(); }),
        shard(
            config,
            shard::ShardSeams{parts.clock, parts.writer, parts.reader, parts.transport, observer,
                              parts.starts, *pulse, *windows, parts.images, silence},
            [this] { loop.WakeInline(); }, meter),
        collector(CensusCollector::Parts{shard, observer, stats}, config.self, parts.facts_max) {}

  MonoTime Round() {
    const MonoTime next = shard.RunOnce();
    stats.unsynced_bytes = shard.unsynced_bytes();
    stats.waiters = shard.waiter_count();
    return std::min(next, collector.Round(clock.Now()));
  }

  const Clock& clock;
  ShardStats stats;
  NodeObserver observer;
  LoopThread loop;
  shard::Shard shard;
  CensusCollector collector;
};

shard::SnapshotConfig ShareOf(const shard::SnapshotConfig& node, size_t count) {
  shard::SnapshotConfig part = node;
  part.rate = std::max<uint64_t>(node.rate / count, 1);
  part.memory = std::max<size_t>(node.memory / count, 1);
  part.scrub_rate = std::max<uint64_t>(node.scrub_rate / count, 1);
  part.paced_fold_rate = std::max<uint64_t>(node.paced_fold_rate / count, 1);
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
  part.shard_count = static_cast<uint32_t>(count);
  part.cache_bytes_max = config.cache_bytes_max / count;
  part.unsynced_bytes_max = config.unsynced_bytes_max / count;
  part.fetched_unsynced_bytes_max = config.fetched_unsynced_bytes_max / count;
  part.snapshots = ShareOf(config.snapshots, count);
  for (size_t i = 0; i < count; ++i) {
    part.seed = seeds.Fork(absl::StrCat("shard ", i)).Next();
    runners_.push_back(
        std::make_unique<Runner>(part, parts_, &pulse_, &windows_, &silence_, meters_.AddShard()));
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
  for (size_t i = 0; i < runners_.size(); ++i) runners_[i]->loop.Start(absl::StrCat("shard-", i));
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
  for (const auto& runner : runners_) runner->loop.Stop();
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

Census ShardPool::census() const {
  Census sum = runners_.front()->collector.census();
  for (size_t i = 1; i < runners_.size(); ++i) sum.Add(runners_[i]->collector.census());
  return sum;
}

void ShardPool::AskForCensus(MonoTime event) {
  for (const auto& runner : runners_) {
    if (runner->collector.RequestRefresh(event)) runner->loop.WakeInline();
  }
}

std::vector<QuarantinedReplica> ShardPool::Quarantined() const {
  std::vector<QuarantinedReplica> all;
  for (const auto& runner : runners_) {
    absl::c_move(runner->observer.Quarantined(), std::back_inserter(all));
  }
  return all;
}

std::set<PartitionId> ShardPool::LostImages() const {
  std::set<PartitionId> all;
  for (const auto& runner : runners_) all.merge(runner->observer.LostImages());
  return all;
}

std::vector<PartitionFacts> ShardPool::facts() const {
  std::vector<PartitionFacts> all;
  if (replica_count() > parts_.facts_max) return all;
  for (const auto& runner : runners_)
    absl::c_move(runner->collector.facts(), std::back_inserter(all));
  return all;
}

Duration ShardPool::OldestRound(MonoTime now) const {
  Duration oldest = Duration::zero();
  for (const auto& runner : runners_) {
    if (runner->loop.started()) oldest = std::max(oldest, now - runner->loop.last_round());
  }
  return oldest;
}

}  // namespace quorum::server
