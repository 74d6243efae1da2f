// The simulated machine of a node: its disk and its network. It also tells the oracles about each
// write and each message of the node.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/world/sim_node.h"

namespace quorum::sim {
namespace {

// In some seeds, a node pauses after an entry that has lost all its batches. Its backoff and an
// earlier fsync then end in one round, so that a plain Fetch overtakes a gated acknowledgement.
bool PausesAfter(const shard::PeerResult& result, uint64_t seed) {
  if (!result.response.has_value()) return false;
  const auto* answer = std::get_if<shard::FetchAnswer>(&result.response->body);
  const auto lost = [](const auto& entry) { return entry.damaged && entry.batches.empty(); };
  return answer != nullptr && std::any_of(answer->entries.begin(), answer->entries.end(), lost) &&
         Prng(seed).Fork("pause after damage").Chance(300'000);
}

}  // namespace

Duration SimNode::DrawDiskTime() {
  const DiskOptions& disk = world_.options.disk;
  const bool slow = !healed_ && prng_.Chance(disk.slow_ppm);
  return prng_.Between(disk.sync_min, slow ? disk.slow_max : disk.sync_max) + disk_extra_;
}

void SimNode::ScheduleSync() {
  if (sync_scheduled_) return;
  sync_scheduled_ = true;
  const bool single = !healed_ && prng_.Chance(world_.options.disk.single_ppm);
  const size_t count = single ? 1 : disk_.PendingWriteSets();
  world_.queue.After(DrawDiskTime() + worn_extra_, [this, count, life = life_] {
    if (life != life_) return;
    sync_scheduled_ = false;
    if (disk_.CompleteWrites(count) && disk_.HasPending()) ScheduleSync();
  });
}

void SimNode::ScheduleReads() {
  world_.queue.After(DrawDiskTime(), [this, life = life_] {
    if (life == life_) (void)disk_.CompleteReads(SIZE_MAX);
  });
}

uint64_t SimNode::disk_free_min() const {
  // When the disk gets full, some records are already on their way, and must still find room:
  //
  //   * Each fetch session may bring the records of four requests: two that are open, and two more
  //     that leave before the shard knows that the disk is full.
  //   * A leader may have accepted up to `calls` appends.
  constexpr uint64_t kBatchMax = 2'000;
  const uint64_t sessions = uint64_t{world_.options.lanes} * 8;
  const uint64_t calls = 100;
  const uint64_t per_session =
      4 * (world_.options.fetch_bytes_max + kBatchMax) + shard::kBytesWithoutRoomMax;
  return 2 * (sessions * per_session + calls * kBatchMax);
}

void SimNode::SetDiskFree(std::optional<uint64_t> bytes) {
  disk_free_ = bytes;
  fetched_without_room_ = 0;
  WatchDisk();
}

void SimNode::WatchDisk() {
  const uint64_t free = disk_free_.value_or(UINT64_MAX);
  const shard::DiskRoom room = shard::JudgeRoom(disk_room_, free, disk_free_min());
  if (room != disk_room_) disk_room_told_ = false;
  disk_room_ = room;
  if (disk_room_told_) return;
  disk_room_told_ = true;
  for (const auto& shard : slots_) {
    if (!shard->Post(shard::DiskRoomCall{room})) disk_room_told_ = false;
  }
}

// A leader may send a few records to a full node, however little other programs have left there.
bool SimNode::MayFetchWithoutRoom(PartitionId partition, uint64_t bytes) {
  const raft::Replica* replica = Find(partition);
  if (replica == nullptr || replica->role() != raft::RoleKind::kFollower) return false;
  fetched_without_room_ += bytes;
  return fetched_without_room_ <= shard::kBytesWithoutRoomMax;
}

void SimNode::CountRecords(const storage::WriteSet& set) {
  if (!disk_free_.has_value()) return;
  for (const storage::Write& write : set.writes) {
    const auto* append = std::get_if<storage::AppendBatch>(&write);
    if (append == nullptr || append->partition == kMetadataPartition) continue;
    if (append->batch.control()) continue;
    const uint64_t size = append->batch.size();
    // With a small mailbox, a shard may learn very late that the disk is full, and is not to blame.
    if (size > *disk_free_ && world_.options.mailbox_max > 1'000 &&
        !MayFetchWithoutRoom(append->partition, size)) {
      world_.failure.Report("full disk", "node ", id_.value(),
                            " writes records to a disk that is full");
    }
    disk_free_ = *disk_free_ - std::min(*disk_free_, size);
  }
  WatchDisk();
}

namespace {

// Control batches, the metadata log and compacted topics stay plain.
void CheckCompression(const storage::WriteSet& set, World* world) {
  for (const storage::Write& write : set.writes) {
    const auto* append = std::get_if<storage::AppendBatch>(&write);
    if (append == nullptr || !append->batch.is_compressed()) continue;
    world->statistics.Add(Counter::kCompressedBatches);
    const controller::Topic* topic = world->catalog.catalog().FindTopic(append->partition.topic);
    if (append->batch.control() || append->partition == kMetadataPartition ||
        (topic != nullptr && topic->policy.kind == CleanupPolicy::Kind::kCompact)) {
      world->failure.Report("compression", ToText(append->partition), " has a compressed batch at ",
                            append->batch.base_offset().value());
    }
  }
}

}  // namespace

void SimNode::Submit(storage::WriteSet set, std::function<void()> on_durable) {
  CountRecords(set);
  storage::WriteSet watched;
  if (!forgetful_) {
    watched = world_.oracle.WithoutLeftBehind(key_, set);
    world_.catalog.OnSubmit(process(), watched);
    world_.oracle.OnSubmit(process(), watched);
    world_.voters.OnSubmit(watched);
    world_.snapshots.OnSubmit(key_, watched, world_.catalog.AllowedLevel());
    CheckCompression(watched, &world_);
  }
  disk_.Submit(std::move(set), [this, watched, on_durable = std::move(on_durable)] {
    world_.oracle.OnSynced(process(), watched);
    on_durable();
  });
  world_.statistics.Max(Counter::kSyncsInFlightMax, disk_.PendingWriteSets());
  if (after_next_submit_) std::exchange(after_next_submit_, nullptr)();
}

// A node shard grants no credit while the records that it has fetched fill its buffer.
void SimNode::CheckCredit(Lane lane) {
  size_t unsynced = 0;
  for (const PartitionId& partition : slots_[SlotOf(lane)]->Partitions()) {
    const raft::Replica& replica = *Find(partition);
    const raft::LogShape& log = replica.log();
    if (replica.role() != raft::RoleKind::kFollower || log.durable_end() == log.end()) continue;
    // A quarantined replica no longer learns of fsyncs.
    if (replica.quarantine().has_value()) continue;
    const auto& replicas = world_.oracle.partitions().at(partition).replicas;
    if (replicas.count(key_) == 0) continue;
    const ReplicaLog& written = replicas.at(key_).submitted;
    for (size_t i = written.CountBelow(log.durable_end()); i < written.size(); ++i) {
      if (written[i].epoch() == replica.election().epoch) unsynced += written[i].size();
    }
  }
  if (unsynced < world_.options.fetched_unsynced_bytes_max()) return;
  world_.failure.Report("credit", "node ", id_.value(), " grants credit while ", unsynced,
                        " fetched bytes wait for its disk");
}

// A window that grew with more bytes than its link has carried would let responses time out.
void SimNode::CheckThroughput(const ReplicaKey& peer) {
  if (windows_->Arrived(peer) <= carried_from_[peer]) return;
  world_.failure.Report("window", "node ", id_.value(), " counts ", windows_->Arrived(peer),
                        " bytes from ", ToText(peer), ", whose link has carried ",
                        carried_from_[peer]);
}

// Check-quorum may count a follower only for a time at which a message of it has arrived.
void SimNode::CheckSignsOfLife(const shard::PeerIdentity& follower,
                               const shard::LaneResponse& response) {
  if (!shard::HasMore(response)) return;
  const MonoTime heard = pulse_->HeardAt(follower.key, *follower.incarnation);
  for (const shard::FetchAnswerEntry& entry : std::get<shard::FetchAnswer>(response.body).entries) {
    if (!entry.span.has_value() || heard == MonoTime()) continue;
    for (const raft::ReplicaDescription& row : Find(entry.partition)->Describe(clock_.Now())) {
      if (row.key != follower.key || row.last_fetch <= heard) continue;
      world_.failure.Report("check-quorum", ToText(entry.partition), " node ", id_.value(),
                            " counts ", ToText(follower.key), " as alive after its last message");
    }
  }
}

void SimNode::Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) {
  const auto* fetch = std::get_if<shard::FetchBatch>(&request.body);
  if (fetch != nullptr && !forgetful_) {
    world_.oracle.OnFetchLeaves(process(), *fetch);
    if (fetch->session.has_value() && fetch->session->standing) CheckCredit(request.envelope.lane);
    world_.snapshots.OnClock(id_, clock_.WallTimeMs());
    CheckThroughput(request.envelope.to.key);
  }
  const ReplicaKey peer = request.envelope.to.key;
  world_.network.Call(id_, std::move(request), timeout,
                      [this, peer, done = std::move(done)](shard::PeerResult result) {
                        if (result.response.has_value()) {
                          carried_from_[peer] += shard::BytesOnLink(*result.response);
                          world_.voters.OnHeard(id_, result.response->responder.key);
                          liveness_->NoteHeard(result.response->responder.key.id);
                        }
                        if (!healed_ && PausesAfter(result, world_.options.seed)) {
                          const Duration pause =
                              2 * world_.options.raft.retry_backoff + world_.options.disk.sync_max;
                          world_.queue.After(2 * world_.options.round_cost, [this, pause] {
                            paused_until_ = std::max(paused_until_, world_.queue.now() + pause);
                          });
                        }
                        done(std::move(result));
                      });
}

void SimNode::DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) {
  world_.network.DialBack(id_, voter, timeout, std::move(done));
}

std::function<void(const shard::LaneResponse&)> SimNode::Watch(const shard::LaneRequest& request) {
  if (forgetful_) return nullptr;
  auto start = world_.voters.Watch(process(), request);
  const auto* votes = std::get_if<shard::VoteBatch>(&request.body);
  if (votes == nullptr) {
    return [this, start, from = request.envelope.from](const shard::LaneResponse& response) {
      if (start) start(response);
      CheckSignsOfLife(from, response);
    };
  }
  return [start, vote = world_.oracle.WatchVotes(process(), *votes)](const auto& response) {
    if (start) start(response);
    vote(response);
  };
}

void SimNode::OnStart(PartitionId partition, shard::StartChange change, const LogStart& start) {
  const char* what = " trims to ";
  if (change == shard::StartChange::kInstalled) {
    what = " installs ";
    world_.sessions.OnInstalled(id_, partition, start.point().offset);
    world_.statistics.Add(Counter::kInstallations);
    if (partition == kMetadataPartition) world_.statistics.Add(Counter::kCatalogInstallations);
  } else if (change == shard::StartChange::kRefillBegun) {
    what = " is refilled from ";
    world_.statistics.Add(Counter::kRefills);
  }
  world_.tracer.Note(id_, absl::StrCat(ToText(partition), what, start.point().offset.value(),
                                       ", image ", start.image.end.value()));
  on_progress_(partition, change);
}

void SimNode::OnFolded(PartitionId partition, const ImageId& image) {
  world_.statistics.Add(Counter::kFolds);
  world_.tracer.Note(id_, absl::StrCat(ToText(partition), " folds up to ", image.end.value(),
                                       " into ", image.size, " bytes"));
}

void SimNode::OnHistoryLost(PartitionId partition, shard::HistoryLoss cause) {
  world_.tracer.Note(
      id_, absl::StrCat(ToText(partition), " loses its history, cause ", static_cast<int>(cause)));
  world_.snapshots.OnHistoryLost(partition, cause);
}

void SimNode::OnDownloaded(size_t) { on_progress_(PartitionId(), std::nullopt); }

void SimNode::OnAlarm(PartitionId partition, shard::Alarm alarm, const std::string& text) {
  if (alarm == shard::Alarm::kClocksDisagree && !text.empty())
    world_.statistics.Add(Counter::kClockAlarms);
  world_.tracer.Note(id_,
                     absl::StrCat(ToText(partition), " alarm: ", text.empty() ? "over" : text));
}

void SimNode::OnTrace(PartitionId partition, const raft::TraceEvent& event) {
  world_.tracer.Trace(id_, partition, event);
  if (event.kind == raft::TraceKind::kTransition)
    hints_->Note(partition, {event.leader, event.epoch});
  if (event.kind == raft::TraceKind::kHighWatermark)
    hints_->NoteCommitted(partition, {event.offset, event.epoch});
  // Seeds without the detector keep their runs.
  const bool returns = world_.options.raft.silence_timeout.has_value() &&
                       world_.options.voters.leader_return_after > Duration::zero();
  if (event.deposed && returns && controller_ != nullptr) controller_->NoteDeposed(partition);
  if (forgetful_) return;
  world_.oracle.OnTrace(process(), partition, event);
  const bool resigns = event.kind == raft::TraceKind::kTransition &&
                       event.from == raft::RoleKind::kLeader &&
                       event.to == raft::RoleKind::kResigned;
  const bool steps = resigns || event.kind == raft::TraceKind::kVoterChange;
  if (steps && on_leader_step_) on_leader_step_(partition, event);
}

void SimNode::OnQuarantine(PartitionId partition, const std::string& reason) {
  world_.statistics.Add(Counter::kQuarantines);
  world_.tracer.Note(id_, absl::StrCat(ToText(partition), " is quarantined: ", reason));
  if (forgetful_) return;
  const auto& replicas = world_.oracle.partitions().at(partition).replicas;
  const auto found = replicas.find(key_);
  if (found != replicas.end() && (found->second.damaged || found->second.left_behind)) return;
  world_.failure.Report("quarantine", ToText(partition), " ", ToText(key_),
                        " quarantines itself for no fault of its disk: ", reason);
}

void SimNode::OnMessageLeaves(PartitionId partition) {
  if (!forgetful_) world_.oracle.OnMessageLeaves(process(), partition);
}

void SimNode::OnVoteLeaves(PartitionId partition, Epoch epoch, const ReplicaKey& candidate) {
  if (!forgetful_) world_.oracle.OnVoteLeaves(process(), partition, epoch, candidate);
}

// Does the regular work of the server process outside of its shards: it watches for a stuck disk,
// raises the acked floor of an idle disk, watches the free space, and looks for the leader of the
// catalog.
void SimNode::Housekeep() {
  const Duration period = world_.options.raft.fetch_timeout / 4;
  world_.queue.After(period, [this] { Housekeep(); });
  if (!up() || world_.queue.now() < paused_until_) return;
  const MonoTime now = clock_.Now();
  liveness_->NoteDisk(disk_.watchdog().Outstanding(now) > world_.options.raft.fetch_timeout, now);
  if (liveness_->IsDiskStalled()) {
    world_.tracer.Note(id_, "the disk does not answer: hands over");
    for (const auto& shard : slots_) (void)shard->Post(shard::ResignAllCall{});
  }
  if (!disk_.HasPending()) disk_.RaiseIdleFloor();
  // Tells the shards again, so that they hand over their leaderships once another node has room.
  if (disk_room_ != shard::DiskRoom::kPlenty) disk_room_told_ = false;
  WatchDisk();
  LookForLeader();
}

size_t SimNode::waiter_count() const {
  size_t count = 0;
  for (const auto& shard : slots_) count += shard->waiter_count();
  return count;
}

size_t SimNode::unsynced_bytes() const {
  size_t bytes = 0;
  for (const auto& shard : slots_) bytes += shard->unsynced_bytes();
  return bytes;
}

void SimNode::CheckAll(size_t waiters_max) {
  if (forgetful_) return;
  // A refusal never expires, so a wrong one could stop a cluster permanently.
  if (up() && starts_->is_refused()) {
    world_.failure.Report("fenced", ToText(key_), " is refused although it has forgotten nothing");
  }
  for (const PartitionId& partition : Partitions()) {
    world_.oracle.CheckReplica(process(), partition);
  }
  // Answers may wait for a slow disk. The shard limits their number, but takes the whole request
  // that reaches the limit. Once the disk has caught up, no such answer may be left.
  for (const auto& shard : slots_) {
    if (shard->gated_count() > 0) waiters_max += kGatedMax + shard->Partitions().size();
  }
  if (waiter_count() > waiters_max) {
    world_.failure.Report("bounds", "node ", id_.value(), " waits for ", waiter_count(),
                          " answers; at most ", waiters_max, " can be open");
  }
}

}  // namespace quorum::sim
