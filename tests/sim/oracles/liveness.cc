// The second phase of a run. The first phase shows that nothing wrong happens under faults; a
// cluster that does nothing at all would pass it. So now all faults are healed, and three things
// must follow, each within a limit:
//
//   1. Every partition has a leader, which commits new records.
//   2. Every replica holds and shows all records, every node knows the catalog, and every call of a
//      client is answered.
//      The voters of each partition equal its assignment (liveness_voters.cc).
//   3. The nodes do almost nothing while nobody asks for anything. A loop that never rests shows
//      here.
//
// Damaged replicas are no exception: they must be refilled. In step 2 each replica must also reach
// the adopted start, and keep no image that nobody needs. At the end, some replica must have
// trimmed a prefix.
//
// In a seed with members of Lead, step 3 is that their groups come to rest (lead_workload.h).
// In one with users of keys, it is that their leases expire and their watchers catch up.

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "storage/layout/key_codec.h"
#include "tests/sim/world/sim_cluster.h"

namespace quorum::sim {

void SimCluster::RunUntil(Duration limit, const char* what,
                          const std::function<std::string()>& missing) {
  const WorldTime end = queue_.now() + limit;
  // `missing` looks at all nodes and partitions, so it is too slow to run after each event.
  while (!failure_.over() && queue_.now() < end) {
    if (missing().empty()) return;
    RunFor(options_.raft.election_timeout / 4);
  }
  const std::string still = missing();
  if (!failure_.over() && !still.empty()) {
    failure_.Report("liveness", what, " within ", limit.count() / 1'000'000, " ms: ", still);
  }
}

void SimCluster::NoteTargets() {
  targets_.clear();
  for (const auto& [partition, fact] : catalog_.partitions()) {
    if (partition == kMetadataPartition || faults_->IsLost(partition)) continue;
    Offset target(0);
    for (const auto& node : nodes_) {
      const raft::Replica* replica = node->Find(partition);
      if (replica != nullptr) target = std::max(target, replica->log().end());
    }
    targets_[partition] = target + 1;
  }
}

const raft::Replica* SimCluster::LeaderOf(PartitionId partition) const {
  const raft::Replica* leader = nullptr;
  for (const auto& node : nodes_) {
    const raft::Replica* replica = node->Find(partition);
    if (replica == nullptr || !replica->is_ready_leader()) continue;
    if (leader == nullptr || replica->election().epoch > leader->election().epoch) leader = replica;
  }
  return leader;
}

std::string SimCluster::WhatLeadersMiss() const {
  for (const auto& [partition, target] : targets_) {
    // The partition may have been deleted or lost after the targets were noted.
    if (catalog_.partitions().count(partition) == 0 || faults_->IsLost(partition)) continue;
    const raft::Replica* leader = LeaderOf(partition);
    if (leader == nullptr) return absl::StrCat(ToText(partition), " has no leader");
    if (leader->committed() >= target) continue;
    return absl::StrCat(ToText(partition), " has committed ", leader->committed().value(), " of ",
                        target.value());
  }
  return "";
}

std::string SimCluster::WhatReplicasMiss(PartitionId partition, const PartitionFact& fact) const {
  if (!fact.created) return absl::StrCat(ToText(partition), " is still being created");
  const raft::Replica* leader = LeaderOf(partition);
  if (leader == nullptr) return absl::StrCat(ToText(partition), " has no leader");
  const std::string moving = WhatPlanMisses(partition, fact);
  if (!moving.empty()) return absl::StrCat(ToText(partition), " ", moving);
  const Offset end = leader->log().end();
  for (const auto& node : nodes_) {
    const raft::Replica* replica = node->Find(partition);
    const bool needed = partition == kMetadataPartition || fact.NamesVoter(node->key());
    if (replica == nullptr && !needed) continue;
    const Offset shown = replica == nullptr ? Offset(-1) : replica->exposed();
    if (shown == end) {
      const std::string missing = WhatStartMisses(partition, *node);
      if (missing.empty()) continue;
      return absl::StrCat(ToText(partition), " node ", node->id().value(), " ", missing);
    }
    return absl::StrCat(ToText(partition), " node ", node->id().value(), " shows ", shown.value(),
                        " of ", end.value());
  }
  const std::string missing = WhatStartMisses(partition);
  return missing.empty() ? "" : absl::StrCat(ToText(partition), " ", missing);
}

// Points may then carry times of the future, so nobody knows when their records go.
bool SimCluster::ClocksWereWrong() const {
  return options_.Has(FaultKind::kClock) || options_.Has(FaultKind::kWrongClock);
}

std::string SimCluster::WhatStartMisses(PartitionId partition) const {
  const PointState& now = world_.snapshots.Model(partition).now();
  const ImageId& image = now.adopted.image;
  if (image.IsAwaited()) return "is not restored";
  if (now.offer.has_value() && now.offer->image.kind == ImageKind::kFold) {
    // A topic that a recovered catalog has found keeps all records, so its offer stays open.
    if (catalog_.catalog().WasFound(partition.topic)) return "";
    return absl::StrCat("has not adopted the fold at ", now.offer->image.end.value());
  }
  const controller::Topic* topic = catalog_.catalog().FindTopic(partition.topic);
  if (topic != nullptr && topic->policy.compaction_lag_ms.has_value() &&
      (image.end < now.summary.data_end || image.kind == ImageKind::kRestored)) {
    return absl::StrCat("has not folded the records from ", image.end.value(), " by time");
  }
  if (topic != nullptr && topic->policy.keeps_history() && !ClocksWereWrong()) {
    const ReplicaLog& log = world_.oracle.Committed(partition);
    uint64_t bytes = 0;
    for (size_t i = log.CountBelow(image.end); i < log.size(); ++i)
      bytes += log[i].control() ? 0 : log[i].size();
    if (bytes >= std::max(topic->policy.segment_bytes, image.size)) return "keeps an old history";
  }
  const bool ages =
      topic != nullptr && topic->policy.retention_ms.has_value() && !ClocksWereWrong();
  if (!ages) return "";
  // The records of an image expire too.
  if (image.kind != ImageKind::kEmpty) return "keeps an old image";
  if (image.end >= now.summary.data_end) return "";
  return absl::StrCat("keeps the old records from ", image.end.value());
}

std::string SimCluster::WhatStartMisses(PartitionId partition, SimNode& node) const {
  const raft::Replica& replica = *node.Find(partition);
  if (replica.quarantine().has_value()) return "is not refilled";
  if (replica.loading().has_value()) return "still loads a snapshot";
  if (replica.election().promised_end.has_value()) return "still has a promised end";
  PointState now = world_.snapshots.Model(partition).now();
  const LogStart& start = *node.FindStart(partition);
  const ImageId logged = now.adopted.image;
  // A recovery may have lost the record that has adopted this start.
  if (oracle_.partitions().at(partition).recovered_in > Epoch(0) &&
      start.point().offset >= now.adopted.start && start.image.end >= now.adopted.image.end) {
    now.adopted = Adoption{start.point().offset, start.image};
  }
  if (start.point().offset != now.adopted.start || start.image != now.adopted.image) {
    // All holders of the image were moved away before another voter had loaded it. The voters keep
    // their longer logs until the next image (docs/guarantees.md). A holder that was buried may
    // have returned without the image.
    std::vector<ReplicaKey> voters;
    const auto& views = oracle_.partitions().at(partition).replicas;
    for (const ReplicaKey& voter : catalog_.Fact(partition).voters) {
      if (views.count(voter) > 0 && views.at(voter).given_up.empty()) voters.push_back(voter);
    }
    const ImageId& image = now.adopted.image;
    if (image.IsStored() && !world_.snapshots.HasHeld(partition, image, voters)) return "";
    return absl::StrCat("has the start ", start.point().offset.value(), " of ",
                        now.adopted.start.value(), " and the image ", start.image.end.value(),
                        " of ", now.adopted.image.end.value());
  }
  const auto& log = node.disk().image().family(storage::ColumnFamily::kLog);
  const auto first = log.lower_bound(storage::PartitionKey(partition));
  if (first != log.lower_bound(storage::OffsetKey(partition, now.adopted.start)))
    return "keeps batches below its start";
  const bool scrubs = options_.snapshots.config.scrub_period > Duration::zero();
  if (scrubs && oracle_.partitions().at(partition).replicas.at(node.key()).damaged) {
    const auto is_sound = [&](const auto& row) {
      return RecordBatch::Parse(partition, row.second).ok();
    };
    if (!std::all_of(first, log.lower_bound(storage::PartitionEndKey(partition)), is_sound))
      return "has not found a flipped bit";
  }
  // Such a replica keeps the image that its log has adopted, too.
  if (start.image != logged) return "";
  if (now.offer.has_value() && catalog_.catalog().WasFound(partition.topic)) return "";
  return node.images().WhatIsWrong(partition, now);
}

std::string SimCluster::WhatMembersMiss() const {
  std::string missing = WhatCatalogMisses();
  if (!missing.empty()) return missing;
  for (const auto& [partition, fact] : catalog_.partitions()) {
    missing = WhatReplicasMiss(partition, fact);
    if (!missing.empty()) return missing;
  }
  missing = producers_->WhatIsMissing();
  if (!missing.empty()) return missing;
  const size_t pending = workload_->pending() + tables_->pending() + movers_->pending() +
                         operator_->pending() + applicants_->pending() +
                         (growers_ == nullptr ? 0 : growers_->pending());
  if (pending == 0) return "";
  return absl::StrCat(pending, " calls of clients are not answered");
}

std::string SimCluster::WhatCatalogMisses() const {
  std::string missing = topics_->WhatIsMissing();
  if (!missing.empty()) return missing;
  // A cluster that began with old programs rises no higher without `cluster upgrade`.
  if (catalog_.catalog().format_level() < kFormatLevelMin) return "the upgrade is not done";
  for (const auto& node : nodes_) {
    missing = WhatNodeMisses(*node);
    if (missing.empty()) missing = WhatIsLeft(*node);
    if (!missing.empty()) return absl::StrCat("node ", node->id().value(), " ", missing);
  }
  return "";
}

std::string SimCluster::WhatNodeMisses(SimNode& node) const {
  if (!node.up()) return "does not run";
  const controller::NodeController& own = *node.controller();
  if (!own.caught_up() || own.catalog().position() != catalog_.position()) {
    return absl::StrCat("has read the catalog up to ", own.catalog().position().value(), " of ",
                        catalog_.position().value());
  }
  if (!own.registered()) return "is not registered";
  if (!own.leads()) return "";
  // A node sends no Fetch while it syncs the records of the last one. On a worn disk that takes so
  // long that the controller sometimes counts the node as dead.
  if (options_.disk.worn_ppm > 0) return "";
  for (const controller::NodeView& other : own.view().Nodes()) {
    if (other.live == true) continue;
    std::string heard = ", never heard of";
    for (const raft::ReplicaDescription& row :
         node.Find(kMetadataPartition)->Describe(node.clock().Now())) {
      if (row.key != other.key || !row.last_fetch.has_value()) continue;
      const Duration silent = node.clock().Now() - *row.last_fetch;
      heard = absl::StrCat(", heard of ", silent.count() / 1'000'000, " ms ago");
    }
    return absl::StrCat("is the controller, and counts node ", ToText(other.key), " as dead",
                        heard);
  }
  return "";
}

std::string SimCluster::WhatIsLeft(SimNode& node) const {
  for (const PartitionId& partition : node.Partitions()) {
    const bool knows_voters = !node.Find(partition)->voters().Latest().empty();
    if (catalog_.forgotten().count(partition) > 0 && knows_voters) {
      return absl::StrCat("holds ", ToText(partition), ", which the catalog has not found again");
    }
    if (catalog_.deleted().count(partition) == 0) continue;
    return absl::StrCat("still holds the deleted ", ToText(partition));
  }
  const auto& records = node.disk().image().family(storage::ColumnFamily::kLog);
  for (const auto& [partition, fact] : catalog_.deleted()) {
    if (!node.images().WhatIsWrong(partition, PointState()).empty()) {
      return absl::StrCat("still has an image of the deleted ", ToText(partition));
    }
    const std::string prefix = storage::PartitionKey(partition);
    const auto first = records.lower_bound(prefix);
    if (first == records.end() || first->first.compare(0, prefix.size(), prefix) != 0) continue;
    return absl::StrCat("still has records of the deleted ", ToText(partition), " on its disk");
  }
  return "";
}

// Appends to partitions that have not reached their target. The target is the end of the longest
// log when the faults were healed. That log may be truncated since, and then only new records can
// bring the high watermark to the target.
void SimCluster::ProbeSometimes() {
  if (!probing_) return;
  for (const auto& [partition, target] : targets_) {
    for (const auto& node : nodes_) {
      const raft::Replica* replica = node->Find(partition);
      if (replica == nullptr || !replica->is_ready_leader()) continue;
      if (replica->committed() < target) workload_->Probe(partition, *node);
    }
  }
  queue_.After(options_.raft.election_timeout / 2, [this] { ProbeSometimes(); });
}

// The time that the slowest node may need to fetch all records that it misses. In the worst case
// each fetch brings one record. On a worn disk, a sync may have to wait for the one before it.
Duration SimCluster::TransferTime() const {
  const Duration turn = 2 * options_.network.delay_max + options_.disk.sync_max +
                        2 * options_.disk.worn_extra + 8 * options_.round_cost;
  Duration longest = Duration::zero();
  for (const auto& node : nodes_) {
    Duration time = Duration::zero();
    for (const auto& [partition, target] : targets_) {
      const raft::Replica* replica = node->Find(partition);
      const Offset end = replica == nullptr ? Offset(0) : replica->log().end();
      if (end < target) time += turn * (target - end);
    }
    longest = std::max(longest, time);
  }
  // Each piece of a snapshot takes a turn too. A producer takes up to about 200 bytes of its head.
  for (const auto& [partition, fact] : catalog_.partitions()) {
    const auto& points = world_.snapshots.Model(partition).points();
    if (points.empty()) continue;
    const PointState& state = points.rbegin()->second;
    const uint64_t bytes = state.adopted.image.size + 200 * state.producers.size();
    longest += turn * static_cast<int64_t>(2 + bytes / options_.snapshots.config.piece_bytes_max);
  }
  return 2 * longest;
}

// For a scrub, a slow replica, the next try of a failed fold, and the rest of a partial image.
Duration SimCluster::UpkeepTime() const {
  const shard::SnapshotConfig& config = options_.snapshots.config;
  return config.scrub_period + config.patience + 64 * config.retry + 10 * config.linger;
}

// The other partitions of such a topic have shown by now that they work.
void SimCluster::DeleteLostTopics(Duration limit) {
  const WorldTime end = queue_.now() + limit + UpkeepTime() + TransferTime();
  while (!failure_.over() && faults_->AwaitsRebuild() && queue_.now() < end) {
    RunFor(options_.raft.election_timeout);
  }
  topics_->DeleteLost([this](TopicId topic) {
    if (!faults_->IsLost(topic)) return false;
    deleted_unrebuilt_ =
        deleted_unrebuilt_ || !faults_->IsLost(topic, /*counts_corrupt_logs=*/false);
    return true;
  });
  if (!topics_->has_deleted_lost()) return;
  RunUntil(limit + options_.topics.deadline_max, "lost topics not deleted",
           [this] { return topics_->WhatIsMissing(); });
}

// The other clients go on meanwhile, so that the logs are compacted.
void SimCluster::AwaitExpiries(Duration limit) {
  key_users_->AbandonLeases();
  NoteTargets();
  if (options_.keys.lockers > 0) {
    // A locker may wait for an abandoned lock, and for the turns that pass all liars.
    const Duration each = key_users_->LifeOf(options_.keys.ttl_max) + std::chrono::seconds(6);
    RunUntil(limit + TransferTime() + options_.keys.lockers * each, "lock not acquired",
             [this] { return key_users_->WhoLacksLock(); });
  }
  RunUntil(limit + TransferTime() + 2 * key_users_->LifeOf(options_.keys.ttl_max),
           "leases not expired", [this] { return key_users_->WhatHasNotExpired(); });
  key_users_->Stop();
}

void SimCluster::CheckLiveness() {
  tracer_.Note(NodeId(0), "everything is healed");
  faults_->Heal();
  if (tailers_ != nullptr) tailers_->Heal();
  if (lead_workload_ != nullptr) lead_workload_->Heal();
  if (consumers_ != nullptr) {
    consumers_->Heal();
    holders_->Heal();
  }
  if (growers_ != nullptr) growers_->Stop();
  movers_->Stop();
  operator_->Stop();
  applicants_->Stop();
  topics_->Settle();
  const Duration limit = 30 * (options_.raft.fetch_timeout + options_.disk.worn_extra);
  NoteTargets();
  probing_ = true;
  ProbeSometimes();
  RunUntil(limit + TransferTime(), "not recovered", [this] { return WhatLeadersMiss(); });
  probing_ = false;
  DeleteLostTopics(limit);
  if (options_.voters.kills_leader) CheckElectionsAfterKill();
  if (key_users_ != nullptr) AwaitExpiries(limit);
  if (consumers_ != nullptr) AwaitConsumers(limit);
  workload_->Stop();
  producers_->Stop();
  tables_->Stop();
  getters_->Stop();
  RunFor(options_.raft.election_timeout);
  NoteTargets();
  RunUntil(limit + UpkeepTime() + TransferTime() + options_.workload.deadline_max +
               options_.topics.deadline_max,
           "not up to date", [this] { return WhatMembersMiss(); });
  if (tailers_ != nullptr) {
    // The timeouts of a relay do not shrink with those of the seed.
    RunUntil(limit + TransferTime() + std::chrono::seconds(15), "tails not at the end",
             [this] { return tailers_->WhatIsMissing(); });
    tailers_->Stop();
  }
  if (consumers_ != nullptr) {
    return RunUntil(limit + options_.topics.deadline_max, "topics not settled",
                    [this] { return topics_->WhatIsMissing(); });
  }
  if (key_users_ != nullptr) {
    return RunUntil(limit + TransferTime() + std::chrono::seconds(15), "watchers not at the end",
                    [this] {
                      const std::string missing = topics_->WhatIsMissing();
                      return missing.empty() ? key_users_->WhatIsMissing() : missing;
                    });
  }
  if (lead_workload_ != nullptr) {
    // The workload has a tighter limit, which begins again whenever a call of a coordinator fails.
    // A lost binding may be awaited for 8 s.
    RunUntil(limit + 10 * options_.lead.settings.timeout + std::chrono::seconds(8),
             "members not at rest", [this]() -> std::string {
               // The members use the oldest topic. It may be lost, or a recovery may not
               // have found its partition 0.
               const auto oldest = catalog_.partitions().upper_bound(kMetadataPartition);
               if (oldest == catalog_.partitions().end() || oldest->first.index != 0) return "";
               return faults_->IsLost(oldest->first.topic) ? "" : lead_workload_->WhatIsMissing();
             });
    // A topic may have been lost meanwhile, and its deletion needs time too.
    return RunUntil(limit + options_.topics.deadline_max, "topics not settled",
                    [this] { return topics_->WhatIsMissing(); });
  }
  if (!failure_.over()) CheckIdle();
  if (!failure_.over() && prng_.Chance(200'000)) CheckIsolation();
  if (!failure_.over() && options_.voters.moves()) CheckProofsInChange();
  if (!failure_.over() && !HasTrimmed()) ForceTrim();
}

void SimCluster::AwaitConsumers(Duration limit) {
  const auto is_lost = [this](const char* name) {
    const controller::Topic* topic = catalog_.catalog().FindTopic(name);
    return topic == nullptr || faults_->IsLost(topic->id);
  };
  // The back-offs and the limits of inner calls do not shrink with the times of the seed.
  RunUntil(limit + 10 * options_.lead.settings.timeout + std::chrono::seconds(30),
           "consumers not at the end", [&]() -> std::string {
             const bool can_end = !is_lost(kInputTopic) && !is_lost(kGroupTopic);
             const std::string missing = can_end ? consumers_->WhatIsMissing() : "";
             return missing.empty() && !is_lost(kLockTopic) ? holders_->WhoStillWaits() : missing;
           });
  consumers_->Stop();
  holders_->Stop();
}

void SimCluster::ForceTrim() {
  tracer_.Note(NodeId(0), "no prefix was trimmed so far");
  world_.statistics.Add(Counter::kSeedsWithoutTrim);
  const Duration limit = 30 * (options_.raft.fetch_timeout + options_.disk.worn_extra) +
                         UpkeepTime() + options_.topics.deadline_max;
  const std::string name = topics_->CreateShortLived();
  RunUntil(limit, "no topic for a trim", [this] { return WhatMembersMiss(); });
  if (failure_.over()) return;
  // Appends go on until the trim.
  targets_ = {{PartitionId{catalog_.catalog().FindTopic(name)->id, 0}, kOffsetLimit}};
  probing_ = true;
  ProbeSometimes();
  RunUntil(limit, "no trim", [&] { return HasTrimmed() ? "" : name + " keeps its records"; });
  probing_ = false;
  RunUntil(limit + options_.workload.deadline_max, "not up to date after a trim",
           [this] { return WhatMembersMiss(); });
}

// Nobody appends, reads or creates topics any more. Only long polls and timers still run, and no
// replica may campaign while its leader works. The cluster must also recover from a short
// disturbance now, although no new record wakes a replica.
void SimCluster::CheckIdle() {
  const Duration fetch = options_.raft.fetch_timeout;
  tracer_.Note(NodeId(0), "nothing is asked for any more");
  faults_->DisturbOnce(3 * fetch);
  RunFor(3 * fetch);
  // The controller may move replicas now. Only then is there more time, to copy whole logs.
  const Duration limit = 20 * (fetch + options_.disk.worn_extra);
  const auto moves = [this] { return !catalog_.catalog().moving().empty(); };
  RunUntil(limit, "not up to date after a disturbance",
           [&] { return moves() ? "" : WhatMembersMiss(); });
  if (moves()) {
    NoteTargets();
    RunUntil(limit + TransferTime(), "not up to date after a disturbance and a move",
             [this] { return WhatMembersMiss(); });
  }
  // The last records still get a point, leave their history, and may then be compacted.
  if (options_.snapshots.histories) RunFor(30 * options_.raft.election_timeout + UpkeepTime());
  // The disturbance may have swallowed a Fetch. Its sender notices that only after a timeout, which
  // is ten ordinary waits long in an idle session.
  AwaitLastMove(3 * fetch + 10 * options_.raft.fetch_max_wait + options_.raft.request_timeout);
  std::vector<std::pair<uint64_t, uint64_t>> before;
  // A read of the scrub takes two rounds: one for its timer, and one for its result.
  const auto rounds = [](const SimNode& node) { return node.rounds() - 2 * node.scrub_reads(); };
  for (const auto& node : nodes_) before.emplace_back(rounds(*node), node->controller_rounds());
  const uint64_t points_before = world_.statistics.Get(Counter::kPoints);
  const auto image_end = [this] {
    return world_.snapshots.Model(kMetadataPartition).now().adopted.image.end;
  };
  const Offset image_before = image_end();
  const auto campaigns = [this] {
    return world_.statistics.Get(Counter::kElections) +
           world_.statistics.Get(Counter::kVotesRefused);
  };
  const uint64_t campaigns_before = campaigns();
  const uint64_t asked_before = world_.statistics.Get(Counter::kLeadsAskedBack);
  const Duration length = 3 * fetch;
  RunFor(length);
  // A preferred leader whose election has failed asks again after a long pause.
  if (failure_.over() || world_.statistics.Get(Counter::kLeadsAskedBack) > asked_before) return;
  if (campaigns() > campaigns_before) {
    failure_.Report("stability", "somebody campaigned while everything was well");
  }
  if (const uint64_t points = world_.statistics.Get(Counter::kPoints) - points_before; points > 0) {
    // An idle controller notices only in its next round that the catalog is worth one more fold.
    // That takes a point for the offer, and one for the adoption.
    if (points <= 2 && image_end() > image_before) return;
    if (!ClocksWereWrong()) failure_.Report("busy loop", "an idle partition has got a new point");
    return;
  }
  // Crowds of waiting readers keep the nodes busy, too (workload.cc).
  const bool crowded = options_.raft.parked_fetches_max < raft::Config().parked_fetches_max;
  if (crowded) return;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    CheckBusy(i, static_cast<int64_t>(rounds(*nodes_[i]) - before[i].first),
              static_cast<int64_t>(nodes_[i]->controller_rounds() - before[i].second), length);
  }
}

void SimCluster::CheckBusy(size_t index, int64_t rounds, int64_t controller_rounds,
                           Duration length) {
  SimNode& node = *nodes_[index];
  const auto peers = static_cast<int64_t>(nodes_.size());
  const auto partitions = static_cast<int64_t>(catalog_.partitions().size());
  // The limits are several times what long polls, timers and the controller need. A loop that never
  // rests exceeds them by far.
  const int64_t polls = length / options_.raft.fetch_max_wait + 1;
  // A controller regularly looks for unfinished changes and for nodes that are dead.
  const int64_t looks = 10 * (length / options_.raft.fetch_timeout + 1) +
                        2 * (length / options_.raft.request_timeout + 1);
  const int64_t rounds_max =
      10 + 5 * polls * static_cast<int64_t>(options_.lanes) * peers + 12 * partitions + 3 * looks;
  if (rounds > rounds_max) {
    failure_.Report("busy loop", "node ", index + 1, " ran ", rounds,
                    " rounds while idle; at most ", rounds_max, " are needed");
  }
  if (controller_rounds > 10 + 4 * looks) {
    failure_.Report("busy loop", "the controller of node ", index + 1, " ran ", controller_rounds,
                    " rounds while idle; at most ", 10 + 4 * looks, " are needed");
  }
  // A worn disk may still be busy with the last records.
  if (options_.disk.worn_ppm == 0 && node.unsynced_bytes() > 0) {
    failure_.Report("bounds", "node ", index + 1, " has unsynced bytes while idle");
  }
  node.CheckAll(static_cast<size_t>(partitions * (peers + 2)) + 8);
}

}  // namespace quorum::sim
