#include "service/transport/admin/trim_topic.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/common/call_error.h"
#include "service/transport/routing/entry_countdown.h"
#include "service/transport/routing/entry_forwarder.h"
#include "service/transport/routing/partition_lookup.h"
#include "service/transport/routing/routed_call.h"
#include "service/transport/routing/start_error.h"

namespace quorum::transport {

namespace {

using Asked = v1::TrimTopicRequest::Partition;
using Outcome = v1::TrimTopicResponse::Partition;
using Forwarder = EntryForwarder<v1::TrimTopicRequest, v1::TrimTopicResponse>;

CallError OutcomeUnknown() {
  return CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                   "the trim is not committed yet, and may still happen: ask again");
}

class PartitionTrim : public RoutedCall {
 public:
  // Shared by all partitions of one call.
  struct Shared {
    std::shared_ptr<Forwarder> forwarder;
    std::shared_ptr<EntryCountdown> countdown;
  };

  PartitionTrim(ClientParts& parts, const CallOptions& options, Shared shared,
                const std::string& topic, const Asked& asked, Outcome* outcome)
      : RoutedCall(parts, options,
                   RouteRules{{},
                              true,
                              /*may_wait=*/!options.forwarded,
                              MayRepeat(MethodAt("/quorum.v1.AdminService/TrimTopic"))}),
        shared_(std::move(shared)),
        topic_(topic),
        asked_(asked),
        outcome_(outcome) {
    if (asked.has_partition()) outcome->set_partition(asked.partition());
    shared_.countdown->Add();
  }

 private:
  Offset before() const { return Offset(asked_.before_offset()); }

  std::variant<FoundPartition, CallError> Find() const override {
    if (!asked_.has_partition()) return InvalidField("partition", "is required, also when it is 0");
    if (!asked_.has_before_offset() || before() < Offset(0) || before() >= kOffsetLimit) {
      return InvalidField("before_offset", "is required, and must be in [0, 2^62)");
    }
    std::variant<FoundPartition, CallError> found = LookUp(parts_, topic_, asked_.partition());
    const auto* place = std::get_if<FoundPartition>(&found);
    if (place == nullptr) return found;
    if (place->id == kMetadataPartition) {
      return CallError(v1::ERROR_REASON_INTERNAL_TOPIC,
                       "the catalog compacts itself: clients cannot trim it");
    }
    // The first lookup fixes the id, so that no later attempt trims a new topic of the same name.
    const TopicId meant = asked_.has_topic_id() ? TopicId(asked_.topic_id()) : partition().id.topic;
    if (meant == place->id.topic || (meant == TopicId() && !asked_.has_topic_id())) return found;
    // Ids rise. So this node's catalog is behind that of the node that has forwarded the call.
    if (options().forwarded && meant > place->id.topic) return UnknownTopic(parts_, topic_);
    return CallError(
               v1::ERROR_REASON_TOPIC_REPLACED,
               absl::StrCat("the topic ", topic_, " has the id ", place->id.topic.value(), ", not ",
                            meant.value(), ": look at its offsets before you trim it"))
        .With("topic", topic_)
        .With("topic_id", absl::StrCat(place->id.topic.value()));
  }

  void TryHere() override {
    shard::TrimCall call{
        partition().id, before(), options().deadline,
        [this, self = shared_from_this()](const shard::StartResult& result) { OnResult(result); }};
    if (parts_.shards.ForPartition(partition().id).Post(std::move(call))) return;
    Fail(Throttled("this node has too much to do"), AttemptResult::kRefused);
  }

  void OnResult(const shard::StartResult& result) {
    Note(result.hint);
    if (const std::optional<CallError> refusal = StartRefusalError(result)) {
      return Fail(*refusal, AttemptResult::kRefused);
    }
    if (result.error == raft::RaftError::kThrottled) {
      return Fail(Throttled("too many calls wait for this partition"), AttemptResult::kRefused);
    }
    if (result.error == raft::RaftError::kRequestTimedOut) {
      return Fail(OutcomeUnknown(), AttemptResult::kUnknown);
    }
    if (result.error != raft::RaftError::kNone) return Ended(AttemptResult::kElsewhere);
    if (result.image.kind != ImageKind::kEmpty && before() > Offset(0)) {
      return Fail(
          InvalidField(
              "before_offset",
              absl::StrCat("lies inside an image, which can only be deleted whole: name at least ",
                           result.image.end.value())),
          AttemptResult::kRefused);
    }
    outcome_->clear_error();
    outcome_->set_earliest_offset(result.image.end.value());
    Ended(AttemptResult::kDone);
  }

  void Fail(const CallError& error, AttemptResult result) {
    *outcome_->mutable_error() = error.ToRpc();
    Ended(result);
  }

  void TryAt(NodeId target, const std::shared_ptr<grpc::Channel>& channel) override {
    shared_.forwarder->Add(
        target, channel, topic_,
        [this](v1::TrimTopicRequest::Topic* topic) {
          Asked* entry = topic->add_partitions();
          *entry = asked_;
          entry->set_topic_id(partition().id.topic.value());
        },
        [this, self = shared_from_this()](const google::rpc::Status& status,
                                          const Outcome& theirs) { OnForwarded(status, theirs); });
  }

  void OnForwarded(const google::rpc::Status& status, const Outcome& theirs) {
    *outcome_ = theirs;
    outcome_->set_partition(asked_.partition());
    if (status.code() == static_cast<int>(grpc::StatusCode::UNIMPLEMENTED)) {
      return Fail(CallError(v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW,
                            "the leader runs a program that cannot trim: update all nodes, and run "
                            "`quorumctl cluster upgrade`"),
                  AttemptResult::kRefused);
    }
    if (status.code() != static_cast<int>(grpc::StatusCode::OK)) {
      *outcome_->mutable_error() = status;
    }
    if (!outcome_->has_error()) return Ended(AttemptResult::kDone);
    Ended(ResultOf(outcome_->error(), ErrorInfoOf(outcome_->error()).has_value()));
  }

  void Answer() override { shared_.countdown->End(); }

  void Refuse(const CallError& error) override {
    *outcome_->mutable_error() = error.ToRpc();
    Answer();
  }

  const Shared shared_;
  const std::string& topic_;
  const Asked& asked_;
  Outcome* const outcome_;
};

}  // namespace

void TrimTopic(ClientParts& parts, const v1::TrimTopicRequest& request, const CallOptions& options,
               v1::TrimTopicResponse* response, std::function<void()> done) {
  const PartitionTrim::Shared shared{
      std::make_shared<Forwarder>(parts, "/quorum.v1.AdminService/TrimTopic", options.deadline),
      std::make_shared<EntryCountdown>(
          [&parts, done = std::move(done)] { parts.workers.Post(done); })};
  // All entries are added to the response first, because a message must not grow while other
  // threads fill it.
  std::vector<std::shared_ptr<PartitionTrim>> trims;
  for (const v1::TrimTopicRequest::Topic& asked : request.topics()) {
    v1::TrimTopicResponse::Topic* topic = response->add_topics();
    topic->set_topic(asked.topic());
    for (const Asked& entry : asked.partitions()) {
      trims.push_back(std::make_shared<PartitionTrim>(parts, options, shared, asked.topic(), entry,
                                                      topic->add_partitions()));
    }
  }
  const Forwarder::Gathering gathering(shared.forwarder);
  for (const std::shared_ptr<PartitionTrim>& trim : trims) trim->Start();
  shared.countdown->End();
}

}  // namespace quorum::transport
