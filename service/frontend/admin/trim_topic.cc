// TrimTopic has the leaders of partitions delete their oldest records. Each partition is routed by
// itself. Asking twice is harmless, so an attempt with an unknown outcome is repeated.
#include <expected>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/admin/partition_change.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/start_error.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

namespace {

class PartitionTrim : public PartitionChange<v1::TrimTopicRequest, v1::TrimTopicResponse> {
 public:
  PartitionTrim(ClientParts& parts, const CallOptions& options, Entry entry)
      : PartitionChange(parts, options, std::move(entry), /*may_wait=*/!options.forwarded) {}

 private:
  Offset before() const { return Offset(entry_.asked.before_offset()); }

  std::expected<FoundPartition, CallError> Find() const override {
    if (!entry_.asked.has_partition()) return std::unexpected(MissingIndex("partition"));
    if (!entry_.asked.has_before_offset() || before() < Offset(0) || before() >= kOffsetLimit) {
      return std::unexpected(
          InvalidField("before_offset", "is required, and must be in [0, 2^62)"));
    }
    std::expected<FoundPartition, CallError> found = PartitionChange::Find();
    if (!found) return found;
    if (found->id == kMetadataPartition) {
      return std::unexpected(
          CallError(v1::ERROR_REASON_INTERNAL_TOPIC,
                    "the metadata log is compacted automatically: clients cannot trim it"));
    }
    // The first lookup fixes the id, so that no later attempt trims a new topic of the same name.
    const TopicId meant =
        entry_.asked.has_topic_id() ? TopicId(entry_.asked.topic_id()) : partition().id.topic;
    if (meant == found->id.topic || (meant == TopicId() && !entry_.asked.has_topic_id())) {
      return found;
    }
    // Ids rise. So this node's catalog is behind that of the node that has forwarded the call.
    if (options().forwarded && meant > found->id.topic)
      return std::unexpected(UnknownTopic(parts_, entry_.topic));
    return std::unexpected(
        CallError(v1::ERROR_REASON_TOPIC_REPLACED,
                  absl::StrCat("the topic ", entry_.topic, " has the id ", found->id.topic.value(),
                               ", not ", meant.value(), ": look at its offsets before you trim it"))
            .With("topic", entry_.topic)
            .With("topic_id", absl::StrCat(found->id.topic.value())));
  }

  void TryHere() override {
    PostOrRefuse(shard::TrimCall{partition().id, before(), options().deadline,
                                 Then(&PartitionTrim::OnResult)});
  }

  void OnResult(const shard::StartResult& result) {
    Note(result.hint);
    if (const auto refusal = StartRefusalError(result)) return FailEntry(*refusal);
    if (result.error == raft::RaftError::kThrottled) {
      return FailEntry(
          Throttled(ThrottleCause::kSnapshotCalls, "too many calls wait for this partition"));
    }
    if (result.error == raft::RaftError::kRequestTimedOut) {
      return FailEntry(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                                 "the trim is not committed yet, and may still happen: retry"),
                       AttemptResult::kUnknown);
    }
    if (result.error != raft::RaftError::kNone) return Ended(AttemptResult::kElsewhere);
    if (result.image.kind != ImageKind::kEmpty && before() > Offset(0)) {
      return FailEntry(InvalidField(
          "before_offset",
          absl::StrCat("lies inside a snapshot, which can only be deleted whole: name at least ",
                       result.image.end.value())));
    }
    entry_.outcome.clear_error();
    entry_.outcome.set_earliest_offset(result.image.end.value());
    Ended(AttemptResult::kDone);
  }

  void FailEntry(const CallError& error, AttemptResult result = AttemptResult::kRefused) {
    *entry_.outcome.mutable_error() = error.ToRpc();
    Ended(result);
  }

  void Complete(Asked* forwarded) const override {
    forwarded->set_topic_id(partition().id.topic.value());
  }
};

}  // namespace

void ServeTrimTopic(const ClientCall<v1::TrimTopicRequest, v1::TrimTopicResponse>& call) {
  PartitionTrim::ServeAll<PartitionTrim>(call);
}

}  // namespace quorum::frontend
