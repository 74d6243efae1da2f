#include "service/frontend/admin/describe_quorum.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <vector>

#include "service/controller/api/move_reason.h"
#include "service/raft/replica.h"
#include "service/raft/trace.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/endpoint_codec.h"
#include "service/rpc/enum_table.h"
#include "service/rpc/image_id_codec.h"
#include "service/rpc/plan_waits.h"
#include "service/rpc/soundness_codec.h"

namespace quorum::frontend {
namespace {

using ReplicaState = v1::DescribeQuorumResponse::ReplicaState;

v1::ReplicaRole ToRole(raft::RoleKind kind) {
  switch (kind) {
    case raft::RoleKind::kUnattached:
      return v1::REPLICA_ROLE_UNATTACHED;
    case raft::RoleKind::kProspective:
      return v1::REPLICA_ROLE_PROSPECTIVE;
    case raft::RoleKind::kCandidate:
      return v1::REPLICA_ROLE_CANDIDATE;
    case raft::RoleKind::kLeader:
      return v1::REPLICA_ROLE_LEADER;
    case raft::RoleKind::kFollower:
      return v1::REPLICA_ROLE_FOLLOWER;
    case raft::RoleKind::kResigned:
      return v1::REPLICA_ROLE_RESIGNED;
  }
  return v1::REPLICA_ROLE_UNSPECIFIED;
}

// Writes a time of the monotonic clock as an age, and as wall-clock time for people.
void EncodeInstant(MonoTime instant, MonoTime now, int64_t wall_ms,
                   google::protobuf::Timestamp* time, google::protobuf::Duration* age) {
  const Duration passed = std::max(now - instant, Duration::zero());
  EncodeDuration(passed, age);
  EncodeTime(wall_ms - passed / std::chrono::milliseconds(1), time);
}

void EncodeRow(const raft::ReplicaDescription& row, const ClientParts& parts,
               const shard::PartitionDescription& own, ReplicaState* state) {
  EncodeName(row.key, state);
  if (row.key == parts.self.self) {
    state->set_role(ToRole(own.role));
  } else if (!row.voter) {
    state->set_role(v1::REPLICA_ROLE_OBSERVER);
  } else if (row.log_end.has_value() || row.loading.has_value()) {
    state->set_role(v1::REPLICA_ROLE_FOLLOWER);
  }
  if (row.log_end.has_value()) state->set_log_end_offset(row.log_end->value());
  if (row.high_watermark.has_value()) state->set_high_watermark(row.high_watermark->value());
  if (row.loading.has_value()) {
    state->mutable_loading_snapshot()->set_end_offset(row.loading->offset.value());
    state->mutable_loading_snapshot()->set_epoch(row.loading->epoch.value());
  }
  state->set_refilling(row.refilling);
  if (row.soundness.has_value()) state->set_soundness(EncodeSoundness(*row.soundness));
  const int64_t wall_ms = parts.clock.WallTimeMs();
  if (row.last_fetch.has_value()) {
    EncodeInstant(*row.last_fetch, own.now, wall_ms, state->mutable_last_fetch_time(),
                  state->mutable_last_fetch_age());
  }
  if (row.last_caught_up.has_value()) {
    EncodeInstant(*row.last_caught_up, own.now, wall_ms, state->mutable_last_caught_up_time(),
                  state->mutable_last_caught_up_age());
  }
}

// Writes what a replica knows that does not lead: the voters, the leader, and its own state.
void EncodeOwnView(const ClientParts& parts, const shard::PartitionDescription& own,
                   v1::DescribeQuorumResponse::Partition* answer) {
  for (const Voter& voter : own.voters) {
    ReplicaState* state = answer->add_current_voters();
    EncodeName(voter.key, state);
    if (voter.key == parts.self.self) {
      state->set_role(ToRole(own.role));
      state->set_log_end_offset(own.log_end.value());
      state->set_refilling(own.promised_end.has_value());
    } else if (voter.key == own.hint.leader) {
      state->set_role(v1::REPLICA_ROLE_LEADER);
    }
  }
}

void EncodeStart(const shard::PartitionDescription& own,
                 v1::DescribeQuorumResponse::Partition* answer) {
  if (own.log_bytes.has_value()) answer->set_log_bytes(static_cast<int64_t>(*own.log_bytes));
  answer->set_log_bytes_estimated(own.log_bytes_estimated);
  answer->set_oldest_segment_bytes(static_cast<int64_t>(own.oldest_segment_bytes));
  answer->set_compacted(own.compacted);
  answer->set_alarm(own.alarm);
  answer->set_loading(own.loading);
  answer->set_restoring(own.image.IsAwaited());
  if (own.image == ImageId()) return;
  EncodeImage(own.image, answer->mutable_image());
  if (own.image.kind == ImageKind::kFold) answer->set_compaction_horizon(own.image.end.value());
  // A replica that has just installed a snapshot may know a watermark below the end of its image.
  if (own.high_watermark.has_value()) {
    answer->set_image_distance(std::max<int64_t>(*own.high_watermark - own.image.end, 0));
  }
}

void EncodeChange(const shard::PartitionDescription& own,
                  v1::DescribeQuorumResponse::Partition* answer) {
  using PendingChange = v1::DescribeQuorumResponse::PendingChange;
  if (own.pending_change.has_value()) {
    PendingChange* change = answer->mutable_pending_change();
    change->set_kind(own.pending_change->added ? PendingChange::KIND_ADD
                                               : PendingChange::KIND_REMOVE);
    EncodeName(own.pending_change->replica, change->mutable_replica());
    change->set_offset(own.pending_change->offset.value());
    for (const Voter& voter : own.committed_voters.value_or(VoterSet())) {
      EncodeName(voter.key, answer->add_committed_voters());
    }
  }
  if (!own.plan_wait.has_value()) return;
  v1::DescribeQuorumResponse::PlanWait* wait = answer->mutable_plan_wait();
  wait->set_kind(ToWire(kPlanWaits, own.plan_wait->kind).value_or(""));
  if (own.plan_wait->replica.has_value()) wait->set_node_id(own.plan_wait->replica->id.value());
  wait->set_text(own.plan_wait_text);
}

// A replica that knows no voters yet does not differ.
bool Differs(const VoterSet& voters, const std::vector<ReplicaKey>& assignment) {
  const auto votes = [&voters](const ReplicaKey& key) { return voters.Contains(key); };
  return !voters.empty() && (voters.size() != assignment.size() ||
                             !std::all_of(assignment.begin(), assignment.end(), votes));
}

void EncodePlan(const ClientParts& parts, const shard::PartitionDescription& own,
                v1::DescribeQuorumResponse::Partition* answer) {
  const PartitionId partition = own.partition;
  const std::shared_ptr<const controller::TopicView> topic =
      parts.catalog.FindTopic(partition.topic);
  if (topic == nullptr || partition.index >= topic->partitions.size()) return;
  const controller::PartitionView& view = topic->partitions[partition.index];
  for (const ReplicaKey& key : view.assignment) EncodeName(key, answer->add_target_replicas());
  answer->set_plan_version(view.plan_version.value());
  answer->set_moving(view.moving() || own.pending_change.has_value() ||
                     Differs(own.voters, view.assignment));
  answer->set_move_reason(controller::Explain(view.reason));
}

}  // namespace

bool DescribeQuorumTraits::Fill(const ClientParts& parts, const shard::PartitionDescription& own,
                                bool stale, Response::Partition* answer) {
  if (own.quarantine.has_value()) return false;
  if (own.hint.leader.has_value()) {
    answer->set_leader_id(own.hint.leader->id.value());
    answer->set_leader_directory_id(own.hint.leader->directory.ToString());
  }
  if (own.hint.epoch > Epoch(0)) answer->set_leader_epoch(own.hint.epoch.value());
  if (own.high_watermark.has_value()) answer->set_high_watermark(own.high_watermark->value());
  answer->set_log_start_offset(own.log_start.value());
  answer->set_log_end_offset(own.log_end.value());
  answer->set_log_time_ms(own.log_time_ms);
  answer->set_epoch_committed(own.ready_leader);
  answer->set_stale(stale);
  EncodeStart(own, answer);
  if (stale) {
    EncodeOwnView(parts, own, answer);
  } else {
    for (const raft::ReplicaDescription& row : own.replicas) {
      EncodeRow(row, parts, own,
                row.voter ? answer->add_current_voters() : answer->add_observers());
    }
  }
  EncodeChange(own, answer);
  EncodePlan(parts, own, answer);
  return true;
}

void DescribeQuorumTraits::Finish(const ClientParts& parts, Response* response) {
  for (const controller::NodeView& node : parts.catalog.Nodes()) {
    v1::NodeEndpoints* endpoints = response->add_nodes();
    endpoints->set_node_id(node.key.id.value());
    for (const controller::NodeEndpoint& endpoint : node.endpoints) {
      EncodeEndpoint(endpoint, endpoints->add_endpoints());
    }
  }
}

}  // namespace quorum::frontend
