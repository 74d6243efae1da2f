#include "service/frontend/consume/consume_errors.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "base/topics/topic_name.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

constexpr size_t kMemberBytesMax = 255;
constexpr size_t kFailureBytesMax = 1 << 10;

std::string CreationAdvice(const std::string& group, size_t partitions) {
  if (!topics::FindTopicNameFault(group).empty()) return "";
  return absl::StrCat("; to create a group, run: quorumctl topic create --partitions=", partitions,
                      " --config=cleanup.policy=compact --config=segment.bytes=1MiB -- ", group);
}

std::string RepairAdvice(const v1::ConsumeRequest& first, uint32_t partition) {
  return absl::StrCat("; run: quorumctl seek --group=", first.group(), " --repair -- ",
                      first.topic(), ":", partition);
}

grpc::Status UnfitTopic(const char* field, const std::string& why, const std::string& advice = "") {
  return Reworded(InvalidField(field, why).ToGrpc(), why + advice);
}

// Cuts UTF-8 between two characters.
absl::string_view CutText(absl::string_view text, size_t bytes) {
  while (bytes < text.size() && (text[bytes] & 0xC0) == 0x80) --bytes;
  return text.substr(0, bytes);
}

bool HasOpeningField(const v1::ConsumeRequest& request) {
  return !request.topic().empty() || !request.group().empty() || !request.member().empty() ||
         request.start_case() != v1::ConsumeRequest::START_NOT_SET || request.max_records() > 0 ||
         request.window() > 0 || request.window_bytes() > 0 || request.has_batch_time_max() ||
         request.has_store_interval() || request.as_text() || request.until_end() ||
         !request.resume_token().empty() || !request.cluster_id().empty();
}

}  // namespace

std::optional<CallError> CheckConsumeRequest(const v1::ConsumeRequest& request, bool is_first) {
  if (!request.handler_times().empty() && request.handler_times_size() != request.acks_size()) {
    return InvalidField("handler_times", "must be empty, or have one entry for each of acks");
  }
  if (!is_first) {
    if (!HasOpeningField(request)) return std::nullopt;
    return InvalidField("topic",
                        "belongs only into the first request of a stream, like all fields up to "
                        "cluster_id: send only the answers");
  }
  if (request.topic().empty()) return InvalidField("topic", "is required in the first request");
  if (request.group().empty()) return InvalidField("group", "is required in the first request");
  if (request.group() == request.topic()) {
    return InvalidField("group",
                        "is the topic itself, but its positions need a topic of their own");
  }
  if (request.member().size() > kMemberBytesMax) {
    return InvalidField("member", "must have at most 255 bytes");
  }
  if (request.has_earliest() && !request.earliest())
    return InvalidField("earliest", "must be true");
  if (request.has_latest() && !request.latest()) return InvalidField("latest", "must be true");
  if (request.timestamp_ms() < 0) return InvalidField("timestamp_ms", "must be at least 0");
  if (!DecodeDuration(request.store_interval()).has_value()) {
    return InvalidField("store_interval", "must be a duration of at least 0s");
  }
  if (request.has_batch_time_max() &&
      DecodeDuration(request.batch_time_max()) <= Duration::zero()) {
    return InvalidField("batch_time_max", "must be a duration above 0s");
  }
  return std::nullopt;
}

grpc::Status CheckConsumeTopics(const ClientParts& parts, const v1::ConsumeRequest& first) {
  using Kind = CleanupPolicy::Kind;
  const auto input = parts.catalog.FindTopic(first.topic());
  if (input == nullptr) return UnknownTopic(parts, first.topic()).ToGrpc();
  if (input->policy.kind == Kind::kSnapshot) {
    return UnfitTopic("topic",
                      "the topic has cleanup.policy=snapshot, so it keeps a state and not every "
                      "record; follow it with a Tail or a machine");
  }
  if (input->policy.kind == Kind::kCompact && !input->policy.keeps_history()) {
    return UnfitTopic("topic",
                      "the topic has cleanup.policy=compact and no history.ms, so compaction may "
                      "remove a change before the group has read it; set history.ms with "
                      "AlterTopic or quorumctl topic alter");
  }
  const size_t partitions = input->partitions.size();
  const auto group = parts.catalog.FindTopic(first.group());
  if (group == nullptr) {
    const CallError unknown = UnknownTopic(parts, first.group());
    if (unknown.reason() != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) return unknown.ToGrpc();
    return Reworded(unknown.ToGrpc(),
                    "the group's topic does not exist" + CreationAdvice(first.group(), partitions));
  }
  if (group->policy.kind != Kind::kCompact) {
    return UnfitTopic("group", "the group's topic needs cleanup.policy=compact",
                      CreationAdvice("NAME", partitions));
  }
  if (group->policy.hashes_keys()) {
    return UnfitTopic(
        "group",
        "the group's topic has key.partitioner, but each of its partitions needs the same key",
        CreationAdvice("NAME", partitions));
  }
  if (group->partitions.size() >= partitions) return grpc::Status::OK;
  return UnfitTopic("group",
                    absl::StrCat("the topic has ", partitions,
                                 " partitions, but the group has only ", group->partitions.size()),
                    absl::StrCat("; to grow the group, run: quorumctl topic alter --partitions=",
                                 partitions, " --force -- ", first.group()));
}

grpc::Status HandlerFailed(const v1::ConsumeRequest& first, const Ack& batch,
                           const std::string& message, bool advises_skip) {
  const int64_t last = batch.next.offset - 1;
  const bool is_single = batch.first_offset == last;
  std::string text =
      is_single ? absl::StrCat("the handler failed on offset ", last)
                : absl::StrCat("the handler failed on offsets ", batch.first_offset, " to ", last);
  if (!message.empty()) absl::StrAppend(&text, ": ", CutText(message, kFailureBytesMax));
  if (is_single && advises_skip) {
    absl::StrAppend(&text, "; to skip the record, run: quorumctl seek --group=", first.group(),
                    " --skip=", last, " --topic-id=", batch.next.topic_id, " -- ", first.topic(),
                    ":", batch.grant.partition);
  }
  return {grpc::StatusCode::ABORTED, text};
}

grpc::Status ExplainRead(const v1::ConsumeRequest& first, uint32_t partition,
                         const std::optional<GroupPosition>& position, const grpc::Status& cause) {
  const google::rpc::Status error = RpcStatusOf(cause);
  const bool is_foreign = HasReason(error, v1::ERROR_REASON_TOPIC_REPLACED) ||
                          HasReason(error, v1::ERROR_REASON_RECORDS_LOST);
  if (!HasReason(error, v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) &&
      !(is_foreign && position.has_value())) {
    return cause;
  }
  const std::string which =
      position.has_value() ? "the position " + FormatPosition(*position) : "the earliest position";
  return Reworded(cause, absl::StrCat(which, " is gone: ",
                                      is_foreign ? ErrorInfoOf(error)->reason() + ": " : "",
                                      cause.error_message(), RepairAdvice(first, partition)));
}

grpc::Status BadPosition(const v1::ConsumeRequest& first, uint32_t partition,
                         const std::string& value, const std::string& why) {
  return {grpc::StatusCode::FAILED_PRECONDITION,
          absl::StrCat("the stored value \"", text::Shown(value), "\" is no position: ", why,
                       RepairAdvice(first, partition))};
}

grpc::Status ConsumerNotReading() {
  return Throttled(ThrottleCause::kSlowClient, "the consumer does not read its stream").ToGrpc();
}

grpc::Status RecordsMissing(const std::string& why) {
  return CallError(v1::ERROR_REASON_OFFSET_OUT_OF_RANGE, why).ToGrpc();
}

grpc::Status Reworded(const grpc::Status& status, const std::string& message) {
  google::rpc::Status reworded = RpcStatusOf(status);
  reworded.set_message(message);
  return StatusOf(reworded);
}

Severity SeverityOf(const grpc::Status& status) {
  const google::rpc::Status error = RpcStatusOf(status);
  const auto is = [&error](v1::ErrorReason reason) { return HasReason(error, reason); };
  if (is(v1::ERROR_REASON_ACCESS_DENIED) || is(v1::ERROR_REASON_UNAUTHENTICATED) ||
      is(v1::ERROR_REASON_CREDENTIAL_EXPIRED) || is(v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID)) {
    return Severity::kOfStream;
  }
  // The stream's own check of the topics tells whether one is gone.
  if (is(v1::ERROR_REASON_THROTTLED) || is(v1::ERROR_REASON_STORAGE_FULL) ||
      is(v1::ERROR_REASON_RESTORING) || is(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION)) {
    return Severity::kPassing;
  }
  switch (status.error_code()) {
    case grpc::StatusCode::UNAVAILABLE:
    case grpc::StatusCode::UNKNOWN:
    case grpc::StatusCode::INTERNAL:
    case grpc::StatusCode::DEADLINE_EXCEEDED:
    case grpc::StatusCode::CANCELLED:
      return Severity::kPassing;
    default:
      return Severity::kOfPartition;
  }
}

}  // namespace quorum::frontend
