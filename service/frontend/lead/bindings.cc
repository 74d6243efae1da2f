#include "service/frontend/lead/bindings.h"

#include <chrono>
#include <cstddef>
#include <expected>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log/control_record.h"
#include "base/mutex.h"
#include "quorum/v1/node.pb.h"
#include "service/frontend/routing/entry_forwarder.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/append_result.h"
#include "service/rpc/entry_countdown.h"
#include "service/rpc/scheduler.h"

namespace quorum::frontend {
namespace {

using BindingOutcome = BindingReport::Outcome;
using AskedBinding = v1::ExchangeBindingsRequest::Partition;
using ToldBinding = v1::ExchangeBindingsResponse::Partition;
using BindingForwarder = EntryForwarder<v1::ExchangeBindingsRequest, v1::ExchangeBindingsResponse>;

// A node that takes longer probably hangs, and its partitions have other leaders by then.
constexpr Duration kBindingHopMax = std::chrono::seconds(10);

void EncodeBound(const BoundProducer& producer, v1::BoundProducer* message) {
  message->set_producer_id(producer.id);
  message->set_producer_epoch(producer.epoch);
}

BoundProducer DecodeBound(const v1::BoundProducer& message) {
  return BoundProducer{message.producer_id(), message.producer_epoch()};
}

void EncodeAsked(const BindingsCall::Entry& entry, AskedBinding* asked) {
  asked->set_partition(entry.partition);
  if (!entry.conditional_bind.has_value()) return;
  asked->set_instance(entry.conditional_bind->instance);
  if (entry.conditional_bind->replaces.has_value()) {
    EncodeBound(*entry.conditional_bind->replaces, asked->mutable_replaces());
  }
}

BindingsCall::Entry DecodeAsked(const AskedBinding& asked) {
  BindingsCall::Entry entry{asked.partition(), std::nullopt};
  if (!asked.has_instance()) return entry;
  entry.conditional_bind = ConditionalBind{std::nullopt, asked.instance()};
  if (asked.has_replaces()) entry.conditional_bind->replaces = DecodeBound(asked.replaces());
  return entry;
}

void EncodeTold(BindingAnswer answer, Epoch leader_epoch, ToldBinding* told) {
  const BindingReport& report = answer.report;
  if (report.outcome == BindingOutcome::kRefused || report.outcome == BindingOutcome::kUnknown) {
    *told->mutable_error() = std::move(answer.error);
    return;
  }
  told->set_leader_epoch(leader_epoch.value());
  if (report.outcome == BindingOutcome::kBound) told->set_data_end(report.data_end.value());
  if (!report.holder.has_value()) return;
  EncodeBound(report.holder->producer, told->mutable_holder());
  const std::optional<OwnershipGrant>& grant = report.holder->grant;
  if (!grant.has_value()) return;
  told->mutable_grant()->set_token(grant->token.value());
  told->mutable_grant()->set_leader_epoch(grant->leader_epoch.value());
  told->mutable_grant()->set_instance(grant->instance);
}

// For an answer without an error.
BindingReport DecodeTold(const ToldBinding& told) {
  BindingReport report{BindingOutcome::kFound, std::nullopt, Offset(told.data_end())};
  if (!told.has_holder()) return report;
  report.holder = NameHolder{DecodeBound(told.holder()), std::nullopt};
  if (!told.has_grant()) return report;
  report.holder->grant = OwnershipGrant{
      Offset(told.grant().token()), Epoch(told.grant().leader_epoch()), told.grant().instance()};
  if (told.has_data_end()) report.outcome = BindingOutcome::kBound;
  return report;
}

// The entries of one topic share this.
struct BindingTarget {
  std::string topic;
  TopicId topic_id;
  std::string name;
  // Null if the entries must not be forwarded.
  std::shared_ptr<BindingForwarder> forwarder;
};

class RoutedBinding : public RoutedCall {
 public:
  // The epoch is that of the leader, if it has answered on this node.
  using Done = std::function<void(BindingAnswer, Epoch)>;

  RoutedBinding(ClientParts& parts, const CallOptions& options,
                std::shared_ptr<const BindingTarget> target, const BindingsCall::Entry& entry,
                Done done)
      : RoutedCall(
            parts, options,
            {/*may_wait=*/options.may_forward, /*may_repeat=*/!entry.conditional_bind.has_value()}),
        target_(std::move(target)),
        entry_(entry),
        done_(std::move(done)) {}

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), target_->topic, entry_.partition, target_->topic_id);
  }

  void TryHere() override {
    auto done = Then(&RoutedBinding::OnResult);
    const MonoTime deadline = options().deadline;
    if (entry_.conditional_bind.has_value()) {
      PostOrRefuse(shard::BindIfCall{partition().id, target_->name, *entry_.conditional_bind,
                                     deadline, done});
    } else {
      PostOrRefuse(shard::WhoIsBoundCall{partition().id, target_->name, deadline, done});
    }
  }

  void OnResult(const shard::BindingResult& result) {
    Note(result.hint);
    report_ = result.report;
    leader_epoch_ = result.hint.epoch;
    error_.Clear();
    if (report_.outcome == BindingOutcome::kBound || report_.outcome == BindingOutcome::kFound) {
      return Ended(AttemptResult::kDone);
    }
    // A grant is a record in the log, so it fails in the same ways as an append.
    shard::AppendResult as_append;
    if (report_.outcome == BindingOutcome::kUnknown) {
      as_append.outcome = shard::AppendResult::Outcome::kUnknown;
    }
    as_append.error = result.error;
    as_append.refusal = result.refusal;
    as_append.cause = result.cause;
    as_append.hint = result.hint;
    error_ = ErrorOf(parts_, as_append, parts_.clock.Now() >= options().deadline);
    Ended(ResultOf(as_append));
  }

  void TryAt(NodeId node, const std::shared_ptr<PeerChannel>& channel) override {
    target_->forwarder->Add(
        node, channel, target_->topic,
        [this](v1::ExchangeBindingsRequest::Topic* topic) {
          topic->set_topic_id(target_->topic_id.value());
          EncodeAsked(entry_, topic->add_partitions());
        },
        EntryAttempt<ToldBinding>([this, node, self = shared_from_this()](
                                      const google::rpc::Status& status, const ToldBinding& told) {
          OnForwarded(node, status, told);
        }));
  }

  void OnForwarded(NodeId node, const google::rpc::Status& status, const ToldBinding& told) {
    error_ = told.has_error() ? told.error() : status;
    if (error_.code() == static_cast<int>(grpc::StatusCode::OK)) {
      report_ = DecodeTold(told);
      NoteAnswered(node, Epoch(told.leader_epoch()));
      return Ended(AttemptResult::kDone);
    }
    const AttemptResult result = ResultOf(error_, IsRefused(error_));
    const bool unknown = entry_.conditional_bind.has_value() && result == AttemptResult::kUnknown;
    report_ = BindingReport();
    if (unknown) report_.outcome = BindingOutcome::kUnknown;
    Ended(result);
  }

  void Answer() override {
    done_(BindingAnswer{entry_.partition, report_, std::move(error_)}, leader_epoch_);
  }

  // No attempt of a conditional bind was unknown, because none follows such an attempt.
  void Refuse(const CallError& error) override {
    report_ = BindingReport();
    error_ = CallError(error).Refused().ToRpc();
    Answer();
  }

  const std::shared_ptr<const BindingTarget> target_;
  const BindingsCall::Entry entry_;
  const Done done_;
  // How the last attempt ended.
  BindingReport report_;
  google::rpc::Status error_;
  Epoch leader_epoch_;
};

// Passes on the answers of one call in few parts. It keeps `hold` until the last one, so that the
// node does not destroy what the entries use.
class BindingGatherer : public std::enable_shared_from_this<BindingGatherer> {
 public:
  BindingGatherer(Scheduler& scheduler, std::shared_ptr<void> hold, size_t entries,
                  std::function<void(std::vector<BindingAnswer>)> take)
      : scheduler_(scheduler),
        take_(std::move(take)),
        hold_(std::move(hold)),
        unanswered_(entries) {}

  void Add(BindingAnswer answer) {
    MutexLock lock(&mutex_);
    answers_.push_back(std::move(answer));
    if (--unanswered_ == 0) {
      take_(std::exchange(answers_, {}));
      hold_ = nullptr;
    } else if (answers_.size() == 1) {
      scheduler_.RunAfter(kGatherTime, [self = shared_from_this()] { self->Flush(); });
    }
  }

 private:
  void Flush() {
    MutexLock lock(&mutex_);
    if (!answers_.empty()) take_(std::exchange(answers_, {}));
  }

  static constexpr Duration kGatherTime = std::chrono::milliseconds(5);

  Scheduler& scheduler_;
  const std::function<void(std::vector<BindingAnswer>)> take_;
  Mutex mutex_;
  std::shared_ptr<void> hold_ ABSL_GUARDED_BY(mutex_);
  std::vector<BindingAnswer> answers_ ABSL_GUARDED_BY(mutex_);
  size_t unanswered_ ABSL_GUARDED_BY(mutex_);
};

bool IsProducerName(const std::string& name) {
  return !name.empty() && name.size() <= kProducerNameMax;
}

void ServeExchangeBindings(
    const ClientCall<v1::ExchangeBindingsRequest, v1::ExchangeBindingsResponse>& call) {
  const v1::ExchangeBindingsRequest& request = call.request;
  std::optional<CallError> error = CheckTopics(call.parts, request);
  if (!IsProducerName(request.name())) {
    error = InvalidField("name", absl::StrCat("1 to ", kProducerNameMax, " bytes"));
  }
  if (error.has_value()) return call.Fail(error->Refused());
  CallOptions options = call.options;
  options.may_forward = false;
  options.forwarded = true;
  // The last entry may end on the thread of a shard, which must not encode the response.
  const auto countdown = std::make_shared<EntryCountdown>(
      [&parts = call.parts, filled = call.FinishOkCallback()] { parts.workers.Post(filled); });
  for (const auto& topic : request.topics()) {
    const auto target = std::make_shared<const BindingTarget>(
        BindingTarget{topic.topic(), TopicId(topic.topic_id()), request.name(), nullptr});
    auto* answers = call.response->add_topics();
    for (const AskedBinding& asked : topic.partitions()) {
      // Each entry fills only its own message, which stays in its place while the list grows.
      ToldBinding* told = answers->add_partitions();
      countdown->Add();
      const auto done = [told, countdown](BindingAnswer answer, Epoch leader_epoch) {
        EncodeTold(std::move(answer), leader_epoch, told);
        countdown->End();
      };
      std::make_shared<RoutedBinding>(call.parts, options, target, DecodeAsked(asked), done)
          ->Start();
    }
  }
  countdown->End();
}

}  // namespace

void ExchangeBindings(ClientParts& parts, BindingsCall call,
                      std::function<void(std::vector<BindingAnswer>)> take) {
  CHECK(IsProducerName(call.name)) << call.name.size();
  if (call.entries.empty()) return;
  std::shared_ptr<void> hold = parts.peers.Hold();
  if (hold == nullptr) {
    const google::rpc::Status error = NodeShuttingDown().Refused().ToRpc();
    std::vector<BindingAnswer> answers;
    answers.reserve(call.entries.size());
    for (const BindingsCall::Entry& entry : call.entries) {
      answers.push_back(BindingAnswer{entry.partition, {}, error});
    }
    return take(std::move(answers));
  }
  const auto gatherer = std::make_shared<BindingGatherer>(parts.scheduler, std::move(hold),
                                                          call.entries.size(), std::move(take));
  CallOptions options;
  options.deadline = call.deadline;
  options.cancelled = [&parts] { return parts.shutting_down.load(); };
  v1::ExchangeBindingsRequest common;
  common.set_name(call.name);
  const auto target = std::make_shared<const BindingTarget>(BindingTarget{
      std::move(call.topic), call.topic_id, std::move(call.name),
      std::make_shared<BindingForwarder>(parts, options, std::move(common), kBindingHopMax)});
  const RoutedBinding::Done done = [gatherer](BindingAnswer answer, Epoch /*leader_epoch*/) {
    gatherer->Add(std::move(answer));
  };
  for (const BindingsCall::Entry& entry : call.entries) {
    std::make_shared<RoutedBinding>(parts, options, target, entry, done)->Start();
  }
  target->forwarder->Flush();
}

BindingService::BindingService(ClientParts& parts) : ClientService("quorum.v1.NodeService", parts) {
  Add("ExchangeBindings", ServeExchangeBindings);
}

}  // namespace quorum::frontend
