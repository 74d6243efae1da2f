// Answers a DescribeCall with the state of a replica. A linearizable call first waits for the proof
// that the replica leads (proofs.h).

#include <cstdint>
#include <utility>
#include <variant>

#include "service/shard/router.h"
#include "service/shard/state/caller.h"
#include "service/shard/state/reader_positions.h"

namespace quorum::shard {
namespace {

// The points below an adopted start are dropped before the replica moves its own start, so the
// segments between the two would look like one.
uint64_t OldestSegmentBytes(const HostedReplica& hosted) {
  const LogPoints& points = hosted.points();
  const PointState* newest = points.NewestCommitted();
  SharedPoint first = newest == nullptr ? nullptr : points.Find(newest->adopted.start);
  if (first == nullptr) first = points.start().state;
  const uint64_t bytes = hosted.log.derived.BytesAbove(first.get());
  for (const SharedPoint& next : points.above_start()) {
    if (first == nullptr || next->offset() > first->offset()) {
      return bytes - hosted.log.derived.BytesAbove(next.get());
    }
  }
  return bytes;
}

}  // namespace

void Router::OnDescribe(DescribeCall call) {
  HostedReplica* hosted = replicas_.Find(call.partition);
  if (hosted == nullptr) {
    RefuseDescribe(call, raft::RaftError::kUnknownTopicOrPartition);
  } else if (!writer_.IsDurable(hosted->election_write) &&
             writer_.IsBehind(CallerOf(call.partition))) {
    context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
    RefuseDescribe(call, raft::RaftError::kThrottled);
  } else if (call.linearizable) {
    proofs_.Await(std::move(call));
  } else {
    Describe(*hosted, call);
  }
}

void Router::Describe(HostedReplica& hosted, const DescribeCall& call) {
  const raft::Replica& replica = hosted.replica;
  // A leader must learn first which peers the sessions have heard, because it may have no timer.
  // One that rests goes on resting: the catalog is described several times a second, also when
  // idle.
  if (replica.role() == raft::RoleKind::kLeader) {
    const raft::TimerFired fired = timers_.Fired(hosted);
    if (hosted.resting) {
      hosted.replica.Renew(fired.seen, context_.now);
    } else {
      Step(hosted, fired);
    }
  }
  PartitionDescription description;
  description.partition = call.partition;
  description.now = context_.now;
  reads_.FillStatus(hosted, &description);
  description.hears_leader = replica.HearsLeader();
  description.voters = replica.voters().Latest();
  description.first_voters = replica.voters().First();
  description.quarantine = WhyQuarantined(hosted);
  description.image_epoch = EpochOfImage(ExposedLogOf(replica), description.image);
  const PointState* start = hosted.points().start().state.get();
  description.log_bytes = hosted.log.derived.BytesAbove(start);
  description.oldest_segment_bytes = OldestSegmentBytes(hosted);
  // An estimate covers only batches below the first point, so a trim removes it.
  description.log_bytes_estimated =
      start == nullptr && hosted.log.derived.producers().summary().bytes_estimated;
  description.compacted = hosted.policy.kind == CleanupPolicy::Kind::kCompact;
  description.log_time_ms = hosted.log.derived.producers().timestamp_ms();
  description.promised_end = replica.election().promised_end;
  description.alarm = agenda_.Alarms(hosted.id);
  plans_.Describe(hosted, &description);
  description.replicas = replica.Describe(context_.now);
  for (raft::ReplicaDescription& row : description.replicas) {
    leader_sessions_.Complete(hosted, &row);
    row.soundness = soundness_.Judge(hosted, row.key);
  }
  // The caller must not see an election state that a crash could take back.
  writer_.AfterWrite(
      hosted.election_write,
      [done = call.done, description = std::move(description)] { done(description); });
}

}  // namespace quorum::shard
