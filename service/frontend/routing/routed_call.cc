#include "service/frontend/routing/routed_call.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <utility>
#include <vector>

#include "base/plant.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

constexpr Duration kFilesLostPatience = std::chrono::seconds(1);

// A relay cancels the stream that its node does not acknowledge in time.
bool IsUnanswered(const google::rpc::Status& status) {
  const auto code = static_cast<grpc::StatusCode>(status.code());
  return (code == grpc::StatusCode::DEADLINE_EXCEEDED || code == grpc::StatusCode::CANCELLED) &&
         !ErrorInfoOf(status).has_value();
}

}  // namespace

RoutedCall::RoutedCall(ClientParts& parts, CallOptions options, Rules rules)
    : parts_(parts),
      options_(std::move(options)),
      rules_{parts.self.self.id, options_.may_forward, rules.may_wait, rules.may_repeat,
             rules.any_replica},
      channel_use_(rules.channel_use) {}

void RoutedCall::Start() {
  const auto known = [this] {
    const std::expected<FoundPartition, CallError> found = Find();
    return found || found.error().reason() != v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
  };
  AwaitCatalog(parts_, options_, known, [self = shared_from_this()] { self->Begin(); });
}

void RoutedCall::Begin() {
  // Checked first: a Tail that was cancelled may have outlived the gRPC server, and `parts_` with
  // it.
  if (options_.cancelled()) return Refuse(Cancelled());
  // A stream, or a call that has waited, may be older than the verdict.
  if (const auto stray = RefuseAsStray(parts_.self.founding)) return Refuse(*stray);
  std::expected<FoundPartition, CallError> found = Find();
  if (!found) {
    const CallError& error = found.error();
    const bool maybe_behind = error.reason() == v1::ERROR_REASON_LEADER_NOT_AVAILABLE;
    const bool denies = error.reason() == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION &&
                        !Planted(Plant::kLaggingCatalogDeniesTopic);
    if (!(maybe_behind || denies) || options_.resolved || !parts_.catalog.CaughtUp())
      return Refuse(error);
    return AwaitCurrentCatalog(
        parts_, options_,
        [self = shared_from_this()](const CallOptions& resolved) {
          self->options_.resolved = true;
          self->options_.catalog_current = resolved.catalog_current;
          self->Begin();
        },
        denies ? CatalogWait::kBrief : CatalogWait::kFull);
  }
  partition_ = *std::move(found);
  if (options_.may_forward) avoided_ = parts_.liveness.UnresponsiveNodes(parts_.clock.Now());
  std::vector<NodeId> replicas = partition_.replicas;
  for (const NodeId node : avoided_) {
    replicas.erase(std::remove(replicas.begin(), replicas.end(), node), replicas.end());
  }
  if (replicas.empty()) {
    avoided_.clear();
    replicas = partition_.replicas;
  }
  if (route_.has_value()) {
    route_->SetReplicas(std::move(replicas));
  } else {
    route_.emplace(rules_, std::move(replicas), options_.deadline);
  }
  Do(route_->Begin(Leader(), parts_.clock.Now()));
}

void RoutedCall::Do(const CallRoute::Next& next) {
  switch (next.step) {
    case CallRoute::Step::kHere:
      way_ = nullptr;
      return AvoidsOwnDisk() ? Ended(AttemptResult::kElsewhere) : TryHere();
    case CallRoute::Step::kForward:
      return Forward(next.target);
    case CallRoute::Step::kWait:
      return parts_.scheduler.RunAfter(next.wait, [self = shared_from_this()] { self->Begin(); });
    case CallRoute::Step::kAnswer:
      return Answer();
    case CallRoute::Step::kGiveUp:
      return Refuse(GivenUp());
  }
}

bool RoutedCall::AvoidsOwnDisk() const {
  if (!parts_.liveness.IsDiskStalled() || !(options_.may_forward || options_.forwarded))
    return false;
  return Leader().value_or(rules_.self) != rules_.self;
}

// A follower that is slow to answer a read may be loading its table for it.
GiveUp RoutedCall::GiveUpRule() const {
  const bool asks_follower = rules_.any_replica && Leader() != target_;
  return rules_.may_repeat && !asks_follower ? GiveUp::kIfReplaced : GiveUp::kIfReplacedAndSilent;
}

grpc::Status RoutedCall::LeaderReplaced() {
  return {grpc::StatusCode::UNAVAILABLE, "the leader was replaced before it answered"};
}

void RoutedCall::Forward(NodeId target) {
  target_ = target;
  if (confirmed_ == target) confirmed_.reset();
  answers_before_ = parts_.addresses.Answers(target);
  way_ = parts_.peers.Find(target, channel_use_);
  const std::shared_ptr<PeerChannel> channel = way_;
  // A request that is given to a broken connection fails in the same way as one that was lost after
  // it was sent, and then nobody knows whether it was executed. So nothing is sent until the
  // connection is ready.
  if (channel == nullptr || !channel->IsReady()) return Ended(AttemptResult::kNotSent);
  TryAt(target, channel);
}

// Often runs on the thread of a shard. The next attempt encodes or copies the whole request, which
// would take too long there, so the workers do it.
void RoutedCall::Ended(AttemptResult result) {
  if (way_ != nullptr && result == AttemptResult::kDone) parts_.liveness.NoteHeard(target_);
  const CallRoute::Next next = route_->After(result, Leader(), parts_.clock.Now());
  if (next.step == CallRoute::Step::kHere || next.step == CallRoute::Step::kForward) {
    parts_.workers.Post([self = shared_from_this(), next] { self->Do(next); });
  } else {
    Do(next);
  }
}

void RoutedCall::Fail(const CallError& error, AttemptResult result) {
  status_ = error.ToGrpc();
  Ended(result);
}

void RoutedCall::PostOrRefuse(shard::ShardCall call) {
  if (PostToShard(parts_, partition_.id, std::move(call))) return;
  Refuse(ShardQueueFull());
}

void RoutedCall::Note(const shard::LeaderHint& hint) {
  if (hint.epoch > Epoch(0)) parts_.hints.Note(partition_.id, hint);
  if (hint.leader.has_value()) confirmed_ = hint.leader->id;
}

void RoutedCall::NoteAnswered(NodeId leader, Epoch epoch) {
  const shard::LeaderHint known = parts_.hints.Find(partition_.id);
  if (epoch < known.epoch || (epoch == known.epoch && known.leader.has_value())) return;
  const std::optional<ReplicaKey> key = KeyOfNode(parts_.catalog, leader);
  if (key.has_value()) Note({*key, epoch});
}

bool RoutedCall::LeaveWrongPort(const google::rpc::Status& status) {
  const bool misled = HasReason(status, v1::ERROR_REASON_WRONG_PORT) ||
                      HasReason(status, v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID);
  if (way_ == nullptr || !misled) return false;
  parts_.addresses.Failed(target_, way_->address(), answers_before_);
  return true;
}

AttemptResult RoutedCall::ResultOf(const google::rpc::Status& status, bool proven) {
  if (LeaveWrongPort(status)) return AttemptResult::kNotSent;
  if (way_ != nullptr && IsUnanswered(status)) {
    parts_.liveness.NoteUnanswered(target_, answers_before_, parts_.clock.Now());
  }
  if (!proven) return AttemptResult::kUnknown;
  const std::optional<shard::LeaderHint> hint = HintIn(parts_, status);
  if (hint.has_value()) Note(*hint);
  if (MetadataText(status, kFilesLostKey).has_value()) return AfterFilesLost();
  for (const v1::ErrorReason reason :
       {v1::ERROR_REASON_NOT_LEADER, v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
        v1::ERROR_REASON_SHUTTING_DOWN, v1::ERROR_REASON_STORAGE_FAILED,
        v1::ERROR_REASON_REPLICA_BEHIND}) {
    if (HasReason(status, reason)) return AttemptResult::kElsewhere;
  }
  // The other node may not know a new topic yet, so the call is tried elsewhere. The controller
  // knows all topics, so its answer is final.
  const bool behind = HasReason(status, v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) &&
                      partition_.id != kMetadataPartition;
  return behind ? AttemptResult::kElsewhere : AttemptResult::kRefused;
}

AttemptResult RoutedCall::ResultOf(const shard::AppendResult& result) {
  if (result.outcome == shard::AppendResult::Outcome::kCommitted) return AttemptResult::kDone;
  if (result.outcome != shard::AppendResult::Outcome::kRefused) return AttemptResult::kUnknown;
  if (result.refusal == shard::AppendRefusal::kFilesLost) return AfterFilesLost();
  if (result.refusal != shard::AppendRefusal::kNone) return AttemptResult::kRefused;
  const bool elsewhere = result.error == raft::RaftError::kUnknownTopicOrPartition ||
                         result.error == raft::RaftError::kNotLeaderOrFollower ||
                         result.error == raft::RaftError::kBrokerNotAvailable;
  return elsewhere ? AttemptResult::kElsewhere : AttemptResult::kRefused;
}

// A new leader may hear the voter that has lost its files before it hears a sound one, and refuses
// records until then. The retries end before the deadline, so that the client learns the cause.
AttemptResult RoutedCall::AfterFilesLost() {
  const MonoTime now = parts_.clock.Now();
  files_lost_at_ = std::min(files_lost_at_, now);
  const bool retries = options_.may_forward && rules_.may_wait &&
                       now < files_lost_at_ + kFilesLostPatience &&
                       now + kFilesLostPatience / 4 < options_.deadline;
  return retries ? AttemptResult::kElsewhere : AttemptResult::kRefused;
}

AttemptResult RoutedCall::ResultOfRepeatable(const google::rpc::Status& status) {
  return ResultOf(
      status, ErrorInfoOf(status).has_value() && !HasReason(status, v1::ERROR_REASON_THROTTLED));
}

std::optional<NodeId> RoutedCall::Leader() const {
  const shard::LeaderHint hint = parts_.hints.Find(partition_.id);
  if (!hint.leader.has_value()) return std::nullopt;
  const NodeId leader = hint.leader->id;
  const bool avoided = std::count(avoided_.begin(), avoided_.end(), leader) > 0;
  return avoided && confirmed_ != leader ? std::nullopt : std::optional(leader);
}

CallError RoutedCall::Cancelled() {
  return CallError(v1::ERROR_REASON_SHUTTING_DOWN, "the call was cancelled");
}

CallError RoutedCall::GivenUp() const {
  if (parts_.shutting_down.load()) return NodeShuttingDown();
  shard::LeaderHint hint = parts_.hints.Find(partition_.id);
  // If this node could forward the call, the hinted leader has refused it or was unreachable until
  // the deadline, so the client is not sent there. If it could not forward, the client needs the
  // hint.
  if (options_.may_forward || hint.leader == parts_.self.self) hint.leader.reset();
  return NotLeader(parts_, hint);
}

bool PostToShard(ClientParts& parts, PartitionId partition, shard::ShardCall call) {
  std::shared_ptr<AttemptWatch::Attempt> attempt;
  const auto watch = [&](auto* done, auto make_unanswered) {
    const auto kept = std::make_shared<std::decay_t<decltype(*done)>>(std::move(*done));
    attempt = parts.attempts.Add(partition, parts.self.self.id, GiveUp::kIfReplacedAndSilent,
                                 [kept, make_unanswered] { (*kept)(make_unanswered()); });
    *done = [attempt, kept](auto answer) {
      if (attempt->Claim()) (*kept)(std::move(answer));
    };
  };
  if (auto* append = std::get_if<shard::AppendCall>(&call)) {
    watch(&append->done, [] {
      shard::AppendResult unknown;
      unknown.outcome = shard::AppendResult::Outcome::kUnknown;
      return unknown;
    });
  } else if (auto* describe = std::get_if<shard::DescribeCall>(&call)) {
    watch(&describe->done, [] {
      shard::PartitionDescription refusal;
      refusal.error = raft::RaftError::kNotLeaderOrFollower;
      return refusal;
    });
  }
  return parts.shards.ForPartition(partition).Post(std::move(call)) ||
         (attempt != nullptr && !attempt->Claim());
}

CallOptions LeaveTimeToAnswer(CallOptions options, MonoTime now) {
  if (!options.may_forward || options.caller_deadline == kNever) return options;
  const Duration reserve = (options.caller_deadline - now) / 3;
  options.deadline = std::min(options.deadline, options.caller_deadline - reserve);
  return options;
}

}  // namespace quorum::frontend
