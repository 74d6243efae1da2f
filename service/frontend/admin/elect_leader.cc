// ElectLeader makes the leader of one partition hand its leadership over to a wanted node, and
// waits until a new leader is known. To ask twice is harmless, because nothing happens if the
// wanted node leads already.
#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/admin/partition_change.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

// A cancelled call is not announced, so the wait for a new leader asks for that this often.
constexpr Duration kElectionCancelCheck = std::chrono::milliseconds(500);

class ElectLeader : public PartitionChange<v1::ElectLeaderRequest, v1::ElectLeaderResponse> {
 public:
  // A call that may not be forwarded is answered at once if this node does not lead.
  ElectLeader(ClientParts& parts, const CallOptions& options, Entry entry)
      : PartitionChange(parts, options, std::move(entry), /*may_wait=*/options.may_forward) {}

 private:
  NodeId Wanted() const {
    if (entry_.asked.has_node_id()) return NodeId(entry_.asked.node_id());
    return partition().replicas.empty() ? NodeId() : partition().replicas.front();
  }

  void TryHere() override {
    const auto done = [this, self = shared_from_this()](const shard::PartitionDescription& own) {
      Note(own.hint);
      own.role == raft::RoleKind::kLeader ? HandOver(own) : Ended(AttemptResult::kElsewhere);
    };
    PostOrRefuse(shard::DescribeCall{partition().id, done});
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
    const auto subscriber = std::make_shared<const shard::Subscriber>(
        [this, self = shared_from_this(), resigned](const shard::ReplicaStatus& own) {
          OnStatus(own, resigned);
        });
    {
      MutexLock lock(&mutex_);
      subscriber_ = subscriber;
      WatchDeadline();
    }
    const shard::SubscribeCall call{partition().id, subscriber};
    if (!parts_.shards.ForPartition(call.partition).Post(call) && EndWait()) {
      Refuse(ShardQueueFull());
    }
  }

  void OnStatus(const shard::ReplicaStatus& own, Epoch resigned) {
    const bool succeeded = own.hint.leader.has_value() && own.hint.epoch > resigned;
    const bool stays = own.role == raft::RoleKind::kLeader && !own.hands_over;
    const bool gone = own.error != raft::RaftError::kNone;
    if (!(succeeded || stays || gone) || !EndWait()) return;
    Note(own.hint);
    if (succeeded) return Settle(own.hint);
    if (gone) return Ended(AttemptResult::kElsewhere);
    Refuse(CallError(
        v1::ERROR_REASON_REQUEST_TIMED_OUT,
        absl::StrCat(
            "node ", Wanted().value(),
            " has not caught up in time, so the leader stays: retry, or name another voter")));
  }

  // The lock keeps the call open while its options are used.
  void WatchDeadline() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const Duration wait =
        std::clamp(options().deadline - parts_.clock.Now(), Duration::zero(), kElectionCancelCheck);
    parts_.scheduler.RunAfter(wait, [this, self = shared_from_this()] {
      {
        MutexLock lock(&mutex_);
        if (subscriber_ == nullptr) return;
        if (!options().cancelled() && parts_.clock.Now() < options().deadline) {
          return WatchDeadline();
        }
        subscriber_.reset();
      }
      Refuse(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT, "no new leader is known yet"));
    });
  }

  // Returns false if the wait has ended before.
  bool EndWait() {
    MutexLock lock(&mutex_);
    return std::exchange(subscriber_, nullptr) != nullptr;
  }

  void Complete(Asked* forwarded) const override { forwarded->set_node_id(Wanted().value()); }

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

  Mutex mutex_;
  // Set during AwaitSuccessor.
  std::shared_ptr<const shard::Subscriber> subscriber_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void ServeElectLeader(const ClientCall<v1::ElectLeaderRequest, v1::ElectLeaderResponse>& call) {
  ElectLeader::ServeAll<ElectLeader>(call);
}

}  // namespace quorum::frontend
