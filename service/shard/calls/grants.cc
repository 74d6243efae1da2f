// The bindings of Lead (base/grant.h). A grant is an append with a condition on the name. A
// lookup of who is bound is answered like the refusal of an append: when the records that the
// answer rests on are committed, and a ReadIndex round has confirmed the leadership.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/generation.h"
#include "base/grant.h"
#include "base/log/control_record.h"
#include "base/plant.h"
#include "base/prng.h"
#include "service/shard/calls/appends.h"

namespace quorum::shard {
namespace {

BindingResult Unbound(raft::RaftError error, AppendRefusal refusal = AppendRefusal::kNone) {
  return BindingResult{BindingReport{}, error, refusal, LeaderHint{}};
}

BindingResult Granted(const ProducerBinding& binding, Offset data_end,
                      const AppendResult& appended) {
  BindingResult result = Unbound(appended.error, appended.refusal);
  result.cause = appended.cause;
  result.hint = appended.hint;
  if (appended.outcome == AppendResult::Outcome::kUnknown) {
    result.report.outcome = BindingReport::Outcome::kUnknown;
  } else if (appended.outcome == AppendResult::Outcome::kCommitted) {
    const NameHolder holder{
        BoundProducer{binding.producer_id, binding.producer_epoch},
        OwnershipGrant{appended.base_offset, appended.epoch, *binding.instance}};
    result.report = BindingReport{BindingReport::Outcome::kBound, holder, data_end};
  }
  return result;
}

bool IsExpected(const ConditionalBind& conditional_bind, const std::optional<NameHolder>& holder) {
  if (Planted(Plant::kBindingIgnoresItsCondition)) return true;
  return holder.has_value() ? conditional_bind.replaces == holder->producer
                            : !conditional_bind.replaces.has_value();
}

// A topic that replaces another one repeats its offsets, and an owner in the old topic may still
// write. The partitions of a new topic get their first grants at one offset. So the id depends on
// the topic and the partition too (docs/adr/0042-ids-of-grants-depend-on-the-topic.md).
int64_t IdOfFirstGrant(PartitionId partition, Offset offset) {
  constexpr uint64_t kIds = kNamedProducerIds / 2;
  const uint64_t hash = Prng(Prng(partition.topic.value()).Next() + partition.index).Next();
  const uint64_t place = hash + static_cast<uint64_t>(offset.value());
  return kNamedProducerIds + static_cast<int64_t>(kIds + place % kIds);
}

}  // namespace

void Appends::OnCall(BindIfCall call, Steps& steps) {
  const HostedReplica* hosted = AdmitBinding(call.partition, call.deadline, call.done);
  if (hosted == nullptr) return;
  const ProducerStates& producers = hosted->log.derived.producers();
  const Epoch epoch = hosted->replica.election().epoch;
  if (!IsExpected(call.conditional_bind, producers.HolderOf(call.name, epoch))) {
    return TellHolder(*hosted, call.name, call.deadline, std::move(call.done));
  }
  // The owner could neither read the records of its predecessors nor write.
  if (IsRestoring(*hosted)) {
    return call.done(Unbound(raft::RaftError::kNone, AppendRefusal::kRestoring));
  }
  if (!rooms_.HasRoomForRecords(*hosted)) {
    context_.seams.observer.OnAppendJudged(rooms_.RefusalOfRecords(*hosted));
    return call.done(Unbound(raft::RaftError::kNone, rooms_.RefusalOfRecords(*hosted)));
  }
  const Offset offset = hosted->replica.log().end();
  ProducerBinding binding = producers.NextBinding(call.name, offset, GenerationOf(epoch));
  if (binding.producer_id == kNamedProducerIds + offset.value()) {
    binding.producer_id = IdOfFirstGrant(call.partition, offset);
  }
  binding.instance = call.conditional_bind.instance;
  if (Planted(Plant::kGrantLeavesBeforeCommit)) {
    AppendResult early;
    early.outcome = AppendResult::Outcome::kCommitted;
    early.base_offset = offset;
    early.epoch = epoch;
    std::exchange(call.done,
                  [](const BindingResult&) {})(Granted(binding, producers.data_end(), early));
  }
  const raft::Token token =
      Await(call.partition, call.name.size(), call.deadline, std::nullopt,
            [binding, data_end = producers.data_end(), done = std::move(call.done)](
                const AppendResult& appended) { done(Granted(binding, data_end, appended)); });
  steps.Add(StepWanted{call.partition, raft::AppendRequested{token, 1, std::nullopt},
                       EncodeControlBatch({binding}, 0)});
}

void Appends::OnCall(WhoIsBoundCall call) {
  const HostedReplica* hosted = AdmitBinding(call.partition, call.deadline, call.done);
  if (hosted != nullptr) TellHolder(*hosted, call.name, call.deadline, std::move(call.done));
}

const HostedReplica* Appends::AdmitBinding(PartitionId partition, MonoTime deadline,
                                           const std::function<void(BindingResult)>& done) {
  if (const auto refusal = WhyRefused(partition, 0, deadline)) {
    BindingResult result = Unbound(refusal->error);
    result.cause = refusal->cause;
    done(result);
    return nullptr;
  }
  const HostedReplica& hosted = *replicas_.Find(partition);
  if (Leads(hosted.replica)) return &hosted;
  // The core is not asked, because a step would wake the replica.
  BindingResult result = Unbound(raft::RaftError::kNotLeaderOrFollower);
  if (writer_.IsDurable(hosted.election_write)) result.hint = HintOf(hosted.replica);
  done(result);
  return nullptr;
}

void Appends::TellHolder(const HostedReplica& hosted, const std::string& name, MonoTime deadline,
                         std::function<void(BindingResult)> done) {
  const ProducerStates& producers = hosted.log.derived.producers();
  // A refusal without a reason: it waits for the ReadIndex round, and no metric counts it.
  Judged judged = JudgedAt(hosted, producers.HolderRestsOn(name), AppendRefusal::kNone);
  judged.token = Await(hosted.id, name.size(), deadline, std::nullopt,
                       [holder = producers.HolderOf(name, judged.epoch),
                        done = std::move(done)](const AppendResult& told) {
                         BindingResult result = Unbound(told.error);
                         result.cause = told.cause;
                         result.hint = told.hint;
                         if (told.outcome == AppendResult::Outcome::kUnknown) {
                           result.error = raft::RaftError::kRequestTimedOut;
                         } else if (told.error == raft::RaftError::kNone) {
                           result.report =
                               BindingReport{BindingReport::Outcome::kFound, holder, Offset(0)};
                         }
                         done(result);
                       });
  Add(hosted, std::move(judged));
}

}  // namespace quorum::shard
