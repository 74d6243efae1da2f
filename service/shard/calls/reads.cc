#include "service/shard/calls/reads.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "base/plant.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/reader_positions.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {
namespace {

// Readers come back at once for more, so one that has just been answered still counts.
constexpr Duration kReaderKept = std::chrono::seconds(1);
// A role that is not synced for so long shows that the disk is stuck.
constexpr Duration kUnsyncedRoleMax = std::chrono::seconds(3);
// A stall can end without a step, if the fetch session hears its leader again.
constexpr Duration kStalledCheckPause = std::chrono::seconds(1);
// The checks of many partitions share a round.
constexpr Duration kStallCheckGrid = std::chrono::milliseconds(100);

// Whether the reader must begin again with the image.
bool NeedsImage(const LogStart& start, const ReadCall& call) {
  const ImageId& image = start.image;
  if (call.from >= image.end) return false;
  if (Planted(Plant::kReaderSkipsTheImage) && call.from > Offset(0)) return false;
  if (call.from < start.data_end()) return true;
  // The log still holds all records that the reader lacks. But a new reader must not see trimmed
  // ones, and gets an image instead of the records for which it stands.
  if (call.continues) return false;
  // A reader that names its epoch resumes an earlier stream, and an upload deletes no information.
  const bool resumes = call.from > Offset(0) && call.position.epoch > Epoch(0);
  if (resumes && image.kind == ImageKind::kUpload) return false;
  return call.from == Offset(0) ||
         (image.kind != ImageKind::kFold && image.end > start.point().offset);
}

bool HasNews(const raft::Replica& replica, const ReadCall& call) {
  if (call.seen_epoch != replica.election().epoch) return true;
  if (!call.seen_high_watermark.has_value()) return true;
  return *call.seen_high_watermark < replica.exposed();
}

// Only records below `exposed` may be shown. A batch that reaches beyond it is left out. That
// should never happen, because watermarks lie between batches.
void Finish(const ReadCall& call, ReadResult result, std::vector<RecordBatch> batches) {
  for (RecordBatch& batch : batches) {
    if (batch.next_offset() > result.exposed) break;
    result.next = batch.next_offset();
    result.batches.push_back(std::move(batch));
  }
  call.done(std::move(result));
}

// This result says nothing about the replica, because its state may not be synced yet, or because
// it does not exist.
void RefuseRead(const ReadCall& call, raft::RaftError error) {
  ReadResult result;
  result.error = error;
  result.next = call.from;
  call.done(std::move(result));
}

// Estimates the size of a read by the average record of the log.
uint64_t ExpectedBytes(const HostedReplica& hosted, const storage::ReadRequest& request) {
  const uint64_t bytes = hosted.log.derived.BytesAbove(hosted.points().start().state.get());
  const int64_t records = hosted.replica.log().end() - hosted.replica.log().start();
  const uint64_t average = 1 + bytes / static_cast<uint64_t>(records);
  const uint64_t backlog = average * static_cast<uint64_t>(request.end - request.from);
  // A new tail first asks for one byte. After a fleet's restart, those would crowd out small reads.
  return request.max_bytes == 1 ? backlog : std::min<uint64_t>(request.max_bytes, backlog);
}

void ReportClosed(const std::weak_ptr<const Subscriber>& subscriber) {
  ReplicaStatus status;
  status.error = raft::RaftError::kUnknownTopicOrPartition;
  if (const auto report = subscriber.lock()) (*report)(status);
}

}  // namespace

bool Reads::OnCall(ReadCall call) {
  const HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) {
    RefuseRead(call, raft::RaftError::kUnknownTopicOrPartition);
    return false;
  }
  Parked& parked = parked_[call.partition];
  parked.last_read = context_.now;
  const bool may_show = writer_.IsDurable(hosted->election_write);
  if (may_show && TryRead(*hosted, call)) return false;
  if (parked.calls.size() >= context_.config.parked_reads_max) {
    context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
    RefuseRead(call, raft::RaftError::kThrottled);
    return false;
  }
  const MonoTime deadline = call.deadline;
  if (call.seen.has_value()) {
    parked.watched = true;
    NoteStep(*hosted);
  }
  parked.calls.push_back(std::move(call));
  if (may_show) {
    deadlines_.Move(hosted->id, &parked.due, std::min(parked.due, deadline));
  } else {
    WakeAfterWrite(*hosted, &parked);
  }
  return true;
}

void Reads::OnCall(const SubscribeCall& call) {
  const HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) return ReportClosed(call.subscriber);
  Parked& parked = parked_[call.partition];
  parked.subscriptions.push_back({call.subscriber, std::nullopt});
  parked.watched = true;
  NoteStep(*hosted);
}

void Reads::NoteStep(const HostedReplica& hosted) {
  const auto found = parked_.find(hosted.id);
  if (found == parked_.end() || !found->second.watched) return;
  deadlines_.Move(hosted.id, &found->second.due, context_.now);
}

void Reads::CheckAll() {
  for (auto& [id, parked] : parked_) {
    if (parked.watched) deadlines_.Move(id, &parked.due, context_.now);
  }
}

ReadResult Reads::StatusOf(const HostedReplica& hosted, Offset next) const {
  ReadResult result;
  FillStatus(hosted, &result);
  result.next = next;
  result.watermark_named = hosted.replica.watermark_named();
  result.last_epoch = EpochBefore(ExposedLogOf(hosted.replica), next);
  return result;
}

void Reads::FillStatus(const HostedReplica& hosted, ReplicaStatus* status) const {
  const raft::Replica& replica = hosted.replica;
  status->hint = HintOf(replica);
  status->role = replica.role();
  status->ready_leader = replica.is_ready_leader();
  status->hands_over = replica.hands_over();
  if (const auto* leader = std::get_if<raft::Leader>(&replica.state().role)) {
    status->leads_since = leader->since;
    status->storage_full = !rooms_.HasRoomForRecords(hosted);
  }
  status->exposed = replica.exposed();
  status->high_watermark = replica.high_watermark();
  status->log_start = replica.log().start();
  status->log_end = replica.log().end();
  status->data_end = hosted.log.derived.producers().committed_data_end();
  status->image = hosted.points().start().image;
  status->complete_since_ms = hosted.points().CompleteSinceMs();
  status->loading = IsLoading(hosted);
  status->as_of = sessions_.AsOf(hosted);
  // A full disk still gets the records of the catalog.
  const bool lacks_room = rooms_.own() >= DiskRoom::kNone && hosted.id != kMetadataPartition;
  status->freshness = hosted.stall_clock.Judge(replica, sessions_.Seen(hosted), hosted.resting,
                                               lacks_room, context_.now);
  Stall& stall = status->freshness.stall;
  if (stall == Stall::kDiskFull && rooms_.own() == DiskRoom::kFilesLost) stall = Stall::kBehind;
}

// Answers the call if there is anything to say. False if it has to wait.
bool Reads::TryRead(const HostedReplica& hosted, const ReadCall& call) {
  const raft::Replica& replica = hosted.replica;
  const auto refuse = [&](PositionFate told) {
    ReadResult result = StatusOf(hosted, call.from);
    result.error = raft::RaftError::kBrokerNotAvailable;
    result.fate = told;
    call.done(std::move(result));
    return true;
  };
  if (replica.quarantine().has_value()) return refuse(PositionFate::kKept);
  const LogStart& start = hosted.points().start();
  const PositionFate fate = FateOf(ExposedLogOf(replica), call.position);
  // A reader that may have seen lost records begins again. A call that only waits for news is left
  // alone.
  const bool unsure = fate == PositionFate::kTrimmed && call.from == call.position.offset;
  const bool needs_image = unsure || NeedsImage(start, call);
  // Between the two offsets there were only control records.
  const Offset from = std::max(call.from, replica.log().start());
  const bool lacks = IsLoading(hosted) && (needs_image || from >= replica.exposed());
  const auto unchanged = [&] { return call.seen->Version() == StatusOf(hosted, from).Version(); };
  if (lacks && call.seen.has_value() && unchanged()) return false;
  if (lacks) return refuse(PositionFate::kKept);
  if (fate == PositionFate::kLost || fate == PositionFate::kUndecided) return refuse(fate);
  if (needs_image) {
    ReadResult result = StatusOf(hosted, start.image.end);
    result.below_log_start = true;
    result.fate = fate;
    result.last_epoch = EpochOfImage(ExposedLogOf(replica), start.image);
    call.done(std::move(result));
    return true;
  }
  if (from < replica.exposed()) {
    auto cached = cache_.Read(hosted.id, from, replica.exposed(), call.max_bytes);
    if (cached.has_value()) {
      Finish(call, StatusOf(hosted, from), *std::move(cached));
    } else {
      ReadFromDisk(hosted, call, from);
    }
    return true;
  }
  const bool waits = call.seen.has_value() ? unchanged() : !HasNews(replica, call);
  if (waits && context_.now < call.deadline) return false;
  call.done(StatusOf(hosted, from));
  return true;
}

// The result counts only while the replica that was asked is open. Another replica of the same
// partition has other records, and must not be quarantined for a read that was not its own.
void Reads::ReadFromDisk(const HostedReplica& hosted, const ReadCall& call, Offset from) {
  const ReadResult status = StatusOf(hosted, call.from);
  storage::ReadRequest request{hosted.id, from, status.exposed, call.max_bytes};
  request.turn = storage::ReadTurn::OfClient(ExpectedBytes(hosted, request), call.renew);
  if (CallerOf(hosted.id) == Caller::kPeer) request.turn.rank = storage::ReadTurn::Rank::kOwn;
  ReadLog(context_, request,
          [this, call, status, from, began = context_.now, life = hosted.life](
              const storage::ReadResult& read, Steps& steps) {
            const HostedReplica* asked = replicas_.Find(call.partition);
            if (asked == nullptr || asked->life != life) {
              const bool refills = asked != nullptr && IsLoading(*asked);
              RefuseRead(call, refills ? raft::RaftError::kBrokerNotAvailable
                                       : raft::RaftError::kUnknownTopicOrPartition);
              return;
            }
            const absl::Status how = StatusOfRead(read);
            if (!how.ok() && from < asked->replica.log().start()) {
              // The records were trimmed after the read began.
              (void)OnCall(call);
              return;
            }
            steps.NoteRead(call.partition, from, how);
            ReadResult result = status;
            if (result.as_of.has_value()) *result.as_of += context_.now - began;
            if (how.ok()) {
              Finish(call, std::move(result), *read);
              return;
            }
            result.error = absl::IsResourceExhausted(how) ? raft::RaftError::kThrottled
                                                          : raft::RaftError::kBrokerNotAvailable;
            call.done(std::move(result));
          });
}

void Reads::Wake(const HostedReplica& hosted) {
  const auto found = parked_.find(hosted.id);
  if (found == parked_.end() || found->second.calls.empty()) return;
  writer_.AfterWrite(hosted.election_write, [this, id = hosted.id] { WakeParked(id); });
}

void Reads::WakeParked(PartitionId partition) {
  const auto found = parked_.find(partition);
  const HostedReplica* hosted = replicas_.Find(partition);
  if (found == parked_.end() || hosted == nullptr) return;
  Parked& parked = found->second;
  if (!writer_.IsDurable(hosted->election_write)) return AwaitRole(*hosted, &parked);
  parked.unsynced_since = kNever;
  parked.watched = false;
  std::vector<ReadCall> calls = std::exchange(parked.calls, {});
  MonoTime due = kNever;
  for (ReadCall& call : calls) {
    if ((call.seen.has_value() && call.owner.expired()) || TryRead(*hosted, call)) continue;
    parked.watched = parked.watched || call.seen.has_value();
    due = std::min(due, call.deadline);
    parked.calls.push_back(std::move(call));
  }
  parked.watched = parked.watched || !parked.subscriptions.empty();
  if (parked.watched) due = std::min(due, Report(*hosted, &parked));
  deadlines_.Move(partition, &parked.due, due);
}

void Reads::AwaitRole(const HostedReplica& hosted, Parked* parked) {
  if (!parked->calls.empty() || parked->watched) WakeAfterWrite(hosted, parked);
  if (!parked->watched) return deadlines_.Move(hosted.id, &parked->due, kNever);
  parked->unsynced_since = std::min(parked->unsynced_since, context_.now);
  if (context_.now >= parked->unsynced_since + kUnsyncedRoleMax) {
    parked->unsynced_since = context_.now;
    for (ReadCall& call : std::exchange(parked->calls, {})) {
      if (call.seen.has_value()) {
        RefuseRead(call, raft::RaftError::kRequestTimedOut);
      } else {
        parked->calls.push_back(std::move(call));
      }
    }
  }
  deadlines_.Move(hosted.id, &parked->due, parked->unsynced_since + kUnsyncedRoleMax);
}

MonoTime Reads::Report(const HostedReplica& hosted, Parked* parked) {
  ReplicaStatus status;
  FillStatus(hosted, &status);
  if (hosted.replica.quarantine().has_value()) status.error = raft::RaftError::kBrokerNotAvailable;
  for (Subscription& one : std::exchange(parked->subscriptions, {})) {
    const std::shared_ptr<const Subscriber> report = one.subscriber.lock();
    if (report == nullptr) continue;
    if (!one.reported.has_value() || one.reported->Leadership() != status.Leadership()) {
      (*report)(status);
    }
    parked->subscriptions.push_back({one.subscriber, status});
  }
  const Freshness& freshness = status.freshness;
  const bool stalled = freshness.stall != Stall::kNone;
  const MonoTime due = stalled ? context_.now + kStalledCheckPause : freshness.stalls_at;
  return due == kNever ? kNever : RoundUp(due, kStallCheckGrid);
}

// One item at the gate is enough for all calls that wait for the same write.
void Reads::WakeAfterWrite(const HostedReplica& hosted, Parked* parked) {
  if (parked->wake_after == hosted.election_write) return;
  parked->wake_after = hosted.election_write;
  writer_.AfterWrite(hosted.election_write, [this, id = hosted.id] { WakeParked(id); });
}

void Reads::Expire() {
  while (deadlines_.IsDue(context_.now)) WakeParked(deadlines_.first());
}

void Reads::Forget(PartitionId partition) {
  const auto found = parked_.find(partition);
  if (found == parked_.end()) return;
  deadlines_.Move(partition, &found->second.due, kNever);
  const Parked parked = std::move(found->second);
  parked_.erase(found);
  for (const ReadCall& call : parked.calls) {
    RefuseRead(call, raft::RaftError::kUnknownTopicOrPartition);
  }
  for (const Subscription& one : parked.subscriptions) ReportClosed(one.subscriber);
}

bool Reads::HasReaders(PartitionId partition) const {
  const auto found = parked_.find(partition);
  if (found == parked_.end()) return false;
  return !found->second.calls.empty() || context_.now - found->second.last_read <= kReaderKept;
}

}  // namespace quorum::shard
