// Each attempt stores its outcome in outcome_, and the client usually gets the last one. There is
// one exception. After an attempt whose outcome is unknown, the batch may be in the log, and the
// refusal of a later attempt does not change that. So unknown_ keeps the first unknown outcome, and
// Answer prefers it to a refusal, unless that refusal covers all attempts.

#include "service/frontend/write/append_flow.h"

#include <expected>
#include <optional>
#include <utility>

#include "base/plant.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/append_result.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

class AppendFlow : public RoutedCall {
 public:
  AppendFlow(ClientParts& parts, const AppendEntry& entry, const CallOptions& options,
             std::shared_ptr<AppendForwarder> forwarder, AppendFlowDone done)
      : RoutedCall(parts, options,
                   {/*may_wait=*/!options.forwarded,
                    MayRepeat<v1::AppendBatchRequest>(entry.producer != nullptr)}),
        entry_(entry),
        forwarder_(std::move(forwarder)),
        done_(std::move(done)) {}

  void Run() {
    const std::optional<CallError> error = CheckEntry(entry_);
    error.has_value() ? Refuse(*error) : Start();
  }

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), entry_.topic, *entry_.partition, entry_.topic_id);
  }

  void TryHere() override {
    auto encoded = EncodeRecords(entry_, partition(), parts_.limits);
    if (!encoded) return Refuse(encoded.error());
    shard::AppendCall call;
    call.partition = partition().id;
    call.draft = *std::move(encoded);
    if (entry_.leader_epoch.has_value()) call.leader_epoch = Epoch(*entry_.leader_epoch);
    if (entry_.expected_offset.has_value()) call.expected_offset = Offset(*entry_.expected_offset);
    call.same_keys = entry_.same_keys;
    call.deadline = options().deadline;
    call.done = Then(&AppendFlow::OnAppended);
    PostOrRefuse(std::move(call));
  }

  void OnAppended(const shard::AppendResult& result) {
    Note(result.hint);
    if (result.outcome != shard::AppendResult::Outcome::kCommitted) {
      return FailAppend(ErrorOf(parts_, result, parts_.clock.Now() >= options().deadline),
                        result.outcome == shard::AppendResult::Outcome::kRefused, ResultOf(result));
    }
    v1::AppendBatchResponse::Committed& committed = *outcome_.mutable_committed();
    committed.set_base_offset(result.base_offset.value());
    committed.set_leader_epoch(result.epoch.value());
    committed.set_duplicate(result.duplicate);
    committed.set_topic_id(partition().id.topic.value());
    if (result.hint.leader.has_value()) committed.set_leader_id(result.hint.leader->id.value());
    Ended(AttemptResult::kDone);
  }

  void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) override {
    // A single append is forwarded as a batch too, but has no other entries to wait for.
    const bool alone = forwarder_ == nullptr;
    const auto forwarder =
        alone ? std::make_shared<AppendForwarder>(parts_, options()) : forwarder_;
    forwarder->Add(
        target, channel, entry_.topic,
        [this](v1::AppendBatchRequest::Topic* topic) { AddTo(entry_, topic); },
        EntryAttempt<AppendOutcome>(Then(&AppendFlow::OnForwarded)));
    if (alone) forwarder->Flush();
  }

  // A refusal must carry the promise that the batch will never be in the log, and an unknown
  // outcome must not. An answer that contradicts itself proves nothing, so its outcome is unknown.
  void OnForwarded(const google::rpc::Status& status, const AppendOutcome& answer) {
    if (answer.has_committed()) {
      *outcome_.mutable_committed() = answer.committed();
      // The epoch of a duplicate is that of the first attempt, perhaps under another leader.
      if (!answer.committed().duplicate()) {
        NoteAnswered(NodeId(answer.committed().leader_id()),
                     Epoch(answer.committed().leader_epoch()));
      }
      return Ended(AttemptResult::kDone);
    }
    google::rpc::Status error = status;
    if (answer.has_refused()) error = answer.refused();
    if (answer.has_unknown()) error = answer.unknown();
    const bool ok = error.code() == static_cast<int>(grpc::StatusCode::OK);
    const bool promised = IsRefused(error);
    const bool refused = !ok && promised && !answer.has_unknown();
    if (ok || promised != refused) {
      error.Clear();
      error.set_code(static_cast<int>(grpc::StatusCode::UNAVAILABLE));
      error.set_message("the leader's answer does not say whether it appended the batch");
    }
    FailAppend(error, refused, ResultOf(error, refused));
  }

  // Ends an attempt that has not committed the batch.
  void FailAppend(const google::rpc::Status& error, bool refused, AttemptResult result) {
    *(refused ? outcome_.mutable_refused() : outcome_.mutable_unknown()) = error;
    if (result == AttemptResult::kUnknown && !unknown_.has_value()) unknown_ = outcome_;
    Ended(result);
  }

  void Answer() override {
    const bool refuses_all = HasReason(outcome_.refused(), v1::ERROR_REASON_FENCED_LEADER_EPOCH) &&
                             MetadataNumber(outcome_.refused(), "log_end").has_value();
    if (refuses_all || Planted(Plant::kRefusalHidesUnknown)) unknown_.reset();
    done_(outcome_.has_refused() && unknown_.has_value() ? *unknown_ : outcome_);
  }

  void Refuse(const CallError& error) override {
    *outcome_.mutable_refused() = CallError(error).Refused().ToRpc();
    Answer();
  }

  const AppendEntry entry_;
  const std::shared_ptr<AppendForwarder> forwarder_;
  const AppendFlowDone done_;
  // The outcome of the last attempt.
  AppendOutcome outcome_;
  // The outcome of the first attempt that ended as unknown.
  std::optional<AppendOutcome> unknown_;
};

}  // namespace

void StartAppend(ClientParts& parts, const AppendEntry& entry, const CallOptions& options,
                 std::shared_ptr<AppendForwarder> forwarder, AppendFlowDone done) {
  std::make_shared<AppendFlow>(parts, entry, options, std::move(forwarder), std::move(done))->Run();
}

}  // namespace quorum::frontend
