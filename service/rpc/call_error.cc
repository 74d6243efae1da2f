#include "service/rpc/call_error.h"

#include <array>
#include <atomic>
#include <chrono>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/check.h"
#include "service/rpc/call_deadline.h"

namespace quorum {
namespace {

grpc::StatusCode CodeOf(v1::ErrorReason reason) {
  switch (reason) {
    case v1::ERROR_REASON_INVALID_REQUEST:
    case v1::ERROR_REASON_RECORD_TOO_LARGE:
      return grpc::StatusCode::INVALID_ARGUMENT;
    case v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID:
    case v1::ERROR_REASON_FENCED_LEADER_EPOCH:
    case v1::ERROR_REASON_PRODUCER_FENCED:
    case v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE:
    case v1::ERROR_REASON_UNKNOWN_PRODUCER:
    case v1::ERROR_REASON_NOT_ENOUGH_NODES:
    case v1::ERROR_REASON_FENCED_INCARNATION:
    case v1::ERROR_REASON_INTERNAL_TOPIC:
    case v1::ERROR_REASON_INCONSISTENT_FOUNDING:
    case v1::ERROR_REASON_TOPIC_REPLACED:
    case v1::ERROR_REASON_RESTORING:
    case v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW:
    case v1::ERROR_REASON_WRONG_CLEANUP_POLICY:
    case v1::ERROR_REASON_REFILL_REFUSED:
    case v1::ERROR_REASON_PARTITION_CREATING:
    case v1::ERROR_REASON_NODE_UNFIT:
    case v1::ERROR_REASON_NODE_IN_USE:
    case v1::ERROR_REASON_QUOTA_EXCEEDED:
    case v1::ERROR_REASON_GROUP_LIMIT_REACHED:
    case v1::ERROR_REASON_SCAN_LIMIT_EXCEEDED:
    case v1::ERROR_REASON_DELETION_PROTECTED:
      return grpc::StatusCode::FAILED_PRECONDITION;
    case v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION:
    case v1::ERROR_REASON_VOTER_NOT_FOUND:
    case v1::ERROR_REASON_UNKNOWN_NODE:
      return grpc::StatusCode::NOT_FOUND;
    case v1::ERROR_REASON_NOT_LEADER:
    case v1::ERROR_REASON_LEADER_NOT_AVAILABLE:
    case v1::ERROR_REASON_STORAGE_FAILED:
    case v1::ERROR_REASON_SHUTTING_DOWN:
    case v1::ERROR_REASON_REPLICA_BEHIND:
    case v1::ERROR_REASON_CREDENTIAL_EXPIRED:
    case v1::ERROR_REASON_WRONG_PORT:
    case v1::ERROR_REASON_MEMBER_EXPIRED:
      return grpc::StatusCode::UNAVAILABLE;
    case v1::ERROR_REASON_UNAUTHENTICATED:
      return grpc::StatusCode::UNAUTHENTICATED;
    case v1::ERROR_REASON_ACCESS_DENIED:
      return grpc::StatusCode::PERMISSION_DENIED;
    case v1::ERROR_REASON_OFFSET_OUT_OF_RANGE:
    case v1::ERROR_REASON_HISTORY_COMPACTED:
      return grpc::StatusCode::OUT_OF_RANGE;
    case v1::ERROR_REASON_THROTTLED:
    case v1::ERROR_REASON_STORAGE_FULL:
      return grpc::StatusCode::RESOURCE_EXHAUSTED;
    case v1::ERROR_REASON_COMMIT_UNKNOWN:
    case v1::ERROR_REASON_REQUEST_TIMED_OUT:
      return grpc::StatusCode::DEADLINE_EXCEEDED;
    case v1::ERROR_REASON_OFFSET_MISMATCH:
    case v1::ERROR_REASON_CONDITION_FAILED:
    case v1::ERROR_REASON_SNAPSHOT_SUPERSEDED:
    case v1::ERROR_REASON_PLAN_CHANGED:
    case v1::ERROR_REASON_MEMBER_REPLACED:
      return grpc::StatusCode::ABORTED;
    case v1::ERROR_REASON_TOPIC_ALREADY_EXISTS:
    case v1::ERROR_REASON_DUPLICATE_VOTER:
      return grpc::StatusCode::ALREADY_EXISTS;
    case v1::ERROR_REASON_NOT_IMPLEMENTED:
      return grpc::StatusCode::UNIMPLEMENTED;
    case v1::ERROR_REASON_RECORD_UNREADABLE:
    case v1::ERROR_REASON_RECORDS_LOST:
      return grpc::StatusCode::DATA_LOSS;
    case v1::ERROR_REASON_UNSPECIFIED:
    case v1::ERROR_REASON_INTERNAL:
    case v1::ErrorReason_INT_MIN_SENTINEL_DO_NOT_USE_:
    case v1::ErrorReason_INT_MAX_SENTINEL_DO_NOT_USE_:
      return grpc::StatusCode::INTERNAL;
  }
  return grpc::StatusCode::INTERNAL;
}

// gRPC sends errors in HTTP/2 trailers, whose size is limited. An error may quote what a client has
// sent, which can be long.
constexpr size_t kTextBytesMax = 512;

// Returns at most kTextBytesMax bytes of the text. Does not cut a character of UTF-8 in two.
std::string Shorten(std::string text) {
  if (text.size() <= kTextBytesMax) return text;
  size_t size = kTextBytesMax;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80) --size;
  text.resize(size);
  return text;
}

// The limits lie in all layers, and the entries of a batch fail within a call that succeeds. So the
// only place that sees each refusal, and sees it on one node alone, is the maker of its error.
std::atomic<uint64_t>& RefusalsBy(ThrottleCause cause) {
  static std::array<std::atomic<uint64_t>, kThrottleCauses> counts{};
  return counts[static_cast<size_t>(cause)];
}

CallError UncountedRefusal(ThrottleCause cause, const std::string& what) {
  return CallError(v1::ERROR_REASON_THROTTLED, absl::StrCat(what, " (limit ", NameOf(cause), ")"))
      .With("cause", NameOf(cause))
      .WithRetryAfter(std::chrono::milliseconds(100));
}

}  // namespace

CallError::CallError(v1::ErrorReason reason, std::string message)
    : reason_(reason), code_(CodeOf(reason)), message_(Shorten(std::move(message))) {}

CallError& CallError::WithCode(grpc::StatusCode code) {
  code_ = code;
  return *this;
}

CallError& CallError::With(const std::string& key, const std::string& value) {
  metadata_[key] = Shorten(value);
  return *this;
}

CallError& CallError::With(const std::string& key, int64_t value) {
  return With(key, absl::StrCat(value));
}

CallError& CallError::WithField(const std::string& field, const std::string& why) {
  fields_[field] = Shorten(why);
  return *this;
}

CallError& CallError::WithRetryAfter(Duration wait) {
  retry_after_ = wait;
  return *this;
}

google::rpc::Status CallError::ToRpc() const {
  google::rpc::Status status;
  status.set_code(static_cast<int>(code_));
  status.set_message(message_);
  google::rpc::ErrorInfo info;
  info.set_domain(kErrorDomain);
  info.set_reason(ReasonName(reason_));
  for (const auto& [key, value] : metadata_) (*info.mutable_metadata())[key] = value;
  CHECK(status.add_details()->PackFrom(info));
  if (!fields_.empty()) {
    google::rpc::BadRequest bad;
    for (const auto& [field, why] : fields_) {
      google::rpc::BadRequest::FieldViolation* violation = bad.add_field_violations();
      violation->set_field(field);
      violation->set_description(why);
    }
    CHECK(status.add_details()->PackFrom(bad));
  }
  if (retry_after_.has_value()) {
    google::rpc::RetryInfo retry;
    EncodeDuration(*retry_after_, retry.mutable_retry_delay());
    CHECK(status.add_details()->PackFrom(retry));
  }
  return status;
}

grpc::Status CallError::ToGrpc() const { return StatusOf(ToRpc()); }

CallError InvalidField(const std::string& field, const std::string& why) {
  return std::move(CallError(v1::ERROR_REASON_INVALID_REQUEST, absl::StrCat(field, ": ", why))
                       .WithField(field, why));
}

CallError OtherCluster(const std::string& cluster_id) {
  return CallError(v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID,
                   absl::StrCat("this node belongs to the cluster ", cluster_id))
      .With("cluster_id", cluster_id);
}

// The clients of all releases take this reason as a cause to try their other addresses.
std::optional<CallError> RefuseAsStray(const Founding* founding) {
  if (founding == nullptr || !founding->stray()) return std::nullopt;
  return CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE, kStrayReason).With("stray", "true");
}

CallError Throttled(ThrottleCause cause, const std::string& what) {
  RefusalsBy(cause).fetch_add(1, std::memory_order_relaxed);
  return UncountedRefusal(cause, what);
}

CallError ShardQueueFull() {
  return Throttled(ThrottleCause::kShardQueue, "this node is overloaded");
}

uint64_t ThrottledCount(ThrottleCause cause) { return RefusalsBy(cause).load(); }

FrequentRefusal::FrequentRefusal(ThrottleCause cause, const std::string& what)
    : cause_(cause), status_(UncountedRefusal(cause, what).Refused().ToGrpc()) {}

const grpc::Status& FrequentRefusal::Refuse() const {
  RefusalsBy(cause_).fetch_add(1, std::memory_order_relaxed);
  return status_;
}

std::string ReasonName(v1::ErrorReason reason) {
  return std::string(absl::StripPrefix(v1::ErrorReason_Name(reason), "ERROR_REASON_"));
}

google::rpc::Status RpcStatusOf(const grpc::Status& status) {
  google::rpc::Status rpc;
  if (!status.error_details().empty() && rpc.ParseFromString(status.error_details()) &&
      rpc.code() == static_cast<int>(status.error_code())) {
    return rpc;
  }
  rpc.Clear();
  rpc.set_code(static_cast<int>(status.error_code()));
  rpc.set_message(status.error_message());
  return rpc;
}

grpc::Status StatusOf(const google::rpc::Status& status) {
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), status.message(),
                      status.SerializeAsString());
}

std::optional<google::rpc::ErrorInfo> ErrorInfoOf(const google::rpc::Status& status) {
  for (const google::protobuf::Any& detail : status.details()) {
    google::rpc::ErrorInfo info;
    if (detail.UnpackTo(&info) && info.domain() == kErrorDomain) return info;
  }
  return std::nullopt;
}

grpc::Status WithMetadata(const grpc::Status& status, const std::string& key,
                          const std::string& value) {
  google::rpc::Status error = RpcStatusOf(status);
  for (google::protobuf::Any& detail : *error.mutable_details()) {
    google::rpc::ErrorInfo info;
    if (!detail.UnpackTo(&info)) continue;
    (*info.mutable_metadata())[key] = value;
    CHECK(detail.PackFrom(info));
  }
  return StatusOf(error);
}

bool HasReason(const google::rpc::Status& status, v1::ErrorReason reason) {
  const std::optional<google::rpc::ErrorInfo> info = ErrorInfoOf(status);
  return info.has_value() && info->reason() == ReasonName(reason);
}

bool IsRefused(const google::rpc::Status& status) {
  return MetadataText(status, kOutcomeKey) == kOutcomeRefused;
}

std::optional<std::string> MetadataText(const google::rpc::Status& status, const std::string& key) {
  const std::optional<google::rpc::ErrorInfo> info = ErrorInfoOf(status);
  if (!info.has_value() || !info->metadata().contains(key)) return std::nullopt;
  return info->metadata().at(key);
}

std::optional<int64_t> MetadataNumber(const google::rpc::Status& status, absl::string_view key) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(MetadataText(status, std::string(key)).value_or(""), &number)) {
    return std::nullopt;
  }
  return number;
}

}  // namespace quorum
