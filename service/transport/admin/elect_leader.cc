#include "service/transport/admin/elect_leader.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/transport/common/call_error.h"

namespace quorum::transport {
namespace {

// How often this node's replica is asked for the new leader.
constexpr Duration kPause = std::chrono::milliseconds(20);

}  // namespace

void ElectLeader::Run(ClientParts& parts, const std::string& topic, const Asked& asked,
                      const CallOptions& options, std::shared_ptr<Forwarder> forwarder,
                      Outcome* outcome, Done done) {
  const std::shared_ptr<ElectLeader> call(new ElectLeader(
      parts, topic, asked, options, std::move(forwarder), outcome, std::move(done)));
  if (!asked.has_partition()) {
    return call->Refuse(InvalidField("partition", "is required, also when it is 0"));
  }
  outcome->set_partition(asked.partition());
  call->Start();
}

// A call that may not be forwarded is answered at once if this node does not lead.
ElectLeader::ElectLeader(ClientParts& parts, std::string topic, const Asked& asked,
                         const CallOptions& options, std::shared_ptr<Forwarder> forwarder,
                         Outcome* outcome, Done done)
    : RoutedCall(parts, options,
                 RouteRules{{},
                            true,
                            /*may_wait=*/options.may_forward,
                            MayRepeat(MethodAt("/quorum.v1.AdminService/ElectLeader"))}),
      topic_(std::move(topic)),
      asked_(asked),
      forwarder_(std::move(forwarder)),
      outcome_(outcome),
      done_(std::move(done)) {}

std::variant<FoundPartition, CallError> ElectLeader::Find() const {
  return LookUp(parts_, topic_, asked_.partition());
}

NodeId ElectLeader::Wanted() const {
  if (asked_.has_node_id()) return NodeId(asked_.node_id());
  return partition().replicas.empty() ? NodeId() : partition().replicas.front();
}

void ElectLeader::TryHere() {
  Describe([this, self = shared_from_this()](const shard::PartitionDescription& own) {
    if (own.role == raft::RoleKind::kLeader) return HandOver(own);
    Ended(AttemptResult::kElsewhere);
  });
}

void ElectLeader::Describe(std::function<void(const shard::PartitionDescription&)> done) {
  shard::DescribeCall call;
  call.partition = partition().id;
  call.done = [this, self = shared_from_this(),
               done = std::move(done)](const shard::PartitionDescription& own) {
    if (own.error == raft::RaftError::kNone) Note(own.hint);
    done(own);
  };
  if (!parts_.shards.ForPartition(partition().id).Post(std::move(call))) {
    Refuse(Throttled("this node has too much to do"));
  }
}

void ElectLeader::HandOver(const shard::PartitionDescription& own) {
  const Voter* voter = own.voters.FindNode(Wanted());
  if (voter == nullptr) {
    return Refuse(
        CallError(v1::ERROR_REASON_VOTER_NOT_FOUND,
                  absl::StrCat("node ", Wanted().value(), " is no voter of the partition")));
  }
  if (voter->key == parts_.self.self) return Settle(own.hint);
  shard::ResignCall call;
  call.partition = partition().id;
  call.preferred = voter->key;
  call.done = [this, self = shared_from_this(), resigned = own.hint.epoch](
                  raft::RaftError error, const shard::LeaderHint& /*hint*/) {
    if (error == raft::RaftError::kNone) return AwaitSuccessor(resigned);
    if (error == raft::RaftError::kBrokerNotAvailable) {
      return Refuse(
          CallError(v1::ERROR_REASON_VOTER_NOT_FOUND,
                    absl::StrCat("node ", Wanted().value(),
                                 " does not answer, is still loading, or has a full disk. So it "
                                 "cannot lead: start it, wait for it, or name another voter")));
    }
    // The replica lost its leadership meanwhile, so it had nothing to hand over.
    Ended(AttemptResult::kElsewhere);
  };
  if (!parts_.shards.ForPartition(partition().id).Post(std::move(call))) {
    Refuse(Throttled("this node has too much to do"));
  }
}

void ElectLeader::AwaitSuccessor(Epoch resigned) {
  if (options().cancelled() || parts_.clock.Now() + kPause >= options().deadline) {
    return Refuse(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT, "no new leader is known yet"));
  }
  RunAfter(kPause, [this, self = shared_from_this(), resigned] {
    Describe([this, resigned](const shard::PartitionDescription& own) {
      // The hint outlives a replica that leaves the partition.
      const shard::LeaderHint hint = parts_.hints.Find(partition().id);
      if (hint.leader.has_value() && hint.epoch > resigned) return Settle(hint);
      if (own.role == raft::RoleKind::kLeader && !own.hands_over) {
        return Refuse(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                                absl::StrCat("node ", Wanted().value(),
                                             " has not caught up in time, so the leader stays: "
                                             "ask again, or name another voter")));
      }
      AwaitSuccessor(resigned);
    });
  });
}

void ElectLeader::TryAt(NodeId target, const std::shared_ptr<grpc::Channel>& channel) {
  forwarder_->Add(
      target, channel, topic_,
      [this](v1::ElectLeaderRequest::Topic* topic) {
        Asked* partition = topic->add_partitions();
        partition->set_partition(asked_.partition());
        partition->set_node_id(Wanted().value());
      },
      [this, self = shared_from_this()](const google::rpc::Status& status, const Outcome& theirs) {
        *outcome_ = theirs;
        outcome_->set_partition(asked_.partition());
        const bool ok = status.code() == static_cast<int>(grpc::StatusCode::OK);
        if (!ok) *outcome_->mutable_error() = status;
        if (!outcome_->has_error()) return Ended(AttemptResult::kDone);
        Ended(ResultOf(outcome_->error(), ErrorInfoOf(outcome_->error()).has_value()));
      });
}

void ElectLeader::Settle(const shard::LeaderHint& hint) {
  outcome_->clear_error();
  outcome_->set_leader_id(hint.leader->id.value());
  outcome_->set_leader_epoch(hint.epoch.value());
  done_();
}

void ElectLeader::Answer() { done_(); }

void ElectLeader::Refuse(const CallError& error) {
  const shard::LeaderHint hint = parts_.hints.Find(partition().id);
  if (hint.leader.has_value()) outcome_->set_leader_id(hint.leader->id.value());
  if (hint.epoch > Epoch(0)) outcome_->set_leader_epoch(hint.epoch.value());
  *outcome_->mutable_error() = error.ToRpc();
  done_();
}

}  // namespace quorum::transport
