// ElectLeader makes the leader of one partition hand its leadership over to a wanted node, and
// waits until a new leader is known. To ask twice is harmless, because nothing happens if the
// wanted node leads already.
#include <chrono>
#include <functional>
#include <memory>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/admin/partition_change.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"
#include "service/transport/runtime/run_after.h"

namespace quorum::transport {
namespace {

// How often this node's replica is asked for the new leader.
constexpr Duration kPause = std::chrono::milliseconds(20);

class ElectLeader : public PartitionChange<v1::ElectLeaderRequest, v1::ElectLeaderResponse> {
 public:
  // A call that may not be forwarded is answered at once if this node does not lead.
  ElectLeader(ClientParts& parts, const CallOptions& options, Entry entry)
      : PartitionChange(parts, options, std::move(entry), /*may_wait=*/options.may_forward) {}

 private:
  std::variant<FoundPartition, CallError> Find() const override {
    if (!entry_.asked.has_partition()) {
      return InvalidField("partition", "is required, also when it is 0");
    }
    return LookUp(parts_, entry_.topic, entry_.asked.partition());
  }

  NodeId Wanted() const {
    if (entry_.asked.has_node_id()) return NodeId(entry_.asked.node_id());
    return partition().replicas.empty() ? NodeId() : partition().replicas.front();
  }

  void TryHere() override {
    Describe([this, self = shared_from_this()](const shard::PartitionDescription& own) {
      if (own.role == raft::RoleKind::kLeader) return HandOver(own);
      Ended(AttemptResult::kElsewhere);
    });
  }

  // Asks this node's own replica.
  void Describe(std::function<void(const shard::PartitionDescription&)> done) {
    shard::DescribeCall call;
    call.partition = partition().id;
    call.done = [this, self = shared_from_this(),
                 done = std::move(done)](const shard::PartitionDescription& own) {
      if (own.error == raft::RaftError::kNone) Note(own.hint);
      done(own);
    };
    PostOrRefuse(std::move(call));
  }

  void HandOver(const shard::PartitionDescription& own) {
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
    PostOrRefuse(std::move(call));
  }

  // Waits until a node leads in a later epoch than `resigned`.
  void AwaitSuccessor(Epoch resigned) {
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

  void TryAt(NodeId target, const std::shared_ptr<grpc::Channel>& channel) override {
    entry_.forwarder->Add(
        target, channel, entry_.topic,
        [this](v1::ElectLeaderRequest::Topic* topic) {
          Asked* partition = topic->add_partitions();
          partition->set_partition(entry_.asked.partition());
          partition->set_node_id(Wanted().value());
        },
        [this, self = shared_from_this()](const google::rpc::Status& status,
                                          const Outcome& theirs) { OnForwarded(status, theirs); });
  }

  void Settle(const shard::LeaderHint& hint) {
    entry_.outcome.clear_error();
    entry_.outcome.set_leader_id(hint.leader->id.value());
    entry_.outcome.set_leader_epoch(hint.epoch.value());
    Answer();
  }

  void Refuse(const CallError& error) override {
    const shard::LeaderHint hint = parts_.hints.Find(partition().id);
    if (hint.leader.has_value()) entry_.outcome.set_leader_id(hint.leader->id.value());
    if (hint.epoch > Epoch(0)) entry_.outcome.set_leader_epoch(hint.epoch.value());
    PartitionChange::Refuse(error);
  }
};

}  // namespace

void ServeElectLeader(const ClientCall<v1::ElectLeaderRequest, v1::ElectLeaderResponse>& call) {
  ElectLeader::ServeAll<ElectLeader>(call);
}

}  // namespace quorum::transport
