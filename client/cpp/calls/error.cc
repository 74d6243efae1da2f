#include "client/error.h"

#include <cstdint>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "google/rpc/error_details.pb.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {
namespace {

google::rpc::Code CodeOf(int code) {
  return google::rpc::Code_IsValid(code) ? static_cast<google::rpc::Code>(code)
                                         : google::rpc::UNKNOWN;
}

// The delay comes from a server that may be broken or hostile, so it must neither overflow nor be
// negative.
Duration BoundedDelay(const google::protobuf::Duration& delay) {
  constexpr int64_t kSecondsMax = 3600;
  if (delay.seconds() < 0 || delay.nanos() < 0) return Duration(0);
  if (delay.seconds() >= kSecondsMax) return std::chrono::seconds(kSecondsMax);
  return std::chrono::seconds(delay.seconds()) + Duration(delay.nanos());
}

void TakeErrorInfo(const google::rpc::ErrorInfo& info, Error* error) {
  if (info.domain() != kErrorDomain) return;
  error->origin = Error::Origin::kServer;
  error->reason_name = info.reason();
  if (!v1::ErrorReason_Parse(absl::StrCat("ERROR_REASON_", info.reason()), &error->reason)) {
    error->reason = v1::ERROR_REASON_UNSPECIFIED;
  }
  error->metadata.insert(info.metadata().begin(), info.metadata().end());
}

void TakeDetail(const google::protobuf::Any& detail, Error* error) {
  google::rpc::ErrorInfo info;
  google::rpc::RetryInfo retry;
  google::rpc::BadRequest bad;
  if (detail.UnpackTo(&info)) {
    TakeErrorInfo(info, error);
  } else if (detail.UnpackTo(&retry)) {
    error->retry_delay = BoundedDelay(retry.retry_delay());
  } else if (v1::KeyEntry entry; detail.UnpackTo(&entry)) {
    if (entry.has_value()) error->found_value = entry.value();
    if (entry.has_binary_value()) error->found_value = entry.binary_value();
  } else if (detail.UnpackTo(&bad)) {
    for (const auto& violation : bad.field_violations()) {
      error->violations.push_back(absl::StrCat(violation.field(), ": ", violation.description()));
    }
  }
}

}  // namespace

LeaderHint Error::leader() const {
  LeaderHint hint;
  int32_t node = 0;
  int64_t epoch = 0;
  if (absl::SimpleAtoi(Detail("leader_id"), &node) && node > 0) hint.node = NodeId(node);
  if (absl::SimpleAtoi(Detail("leader_epoch"), &epoch)) hint.epoch = Epoch(epoch);
  hint.address = Detail("leader_endpoint");
  return hint;
}

std::string Error::ReasonName() const {
  return reason_name.empty() ? google::rpc::Code_Name(code) : reason_name;
}

std::string Error::ToString() const {
  std::string text = absl::StrCat(ReasonName(), ": ", message);
  for (const std::string& violation : violations) {
    // The message of an invalid request is its violation.
    if (!absl::StrContains(message, violation)) absl::StrAppend(&text, "; ", violation);
  }
  return absl::StrReplaceAll(text, {{"\n", " "}, {"\r", " "}});
}

bool ProvesRefusal(const Error& error) {
  if (error.origin == Error::Origin::kNotSent) return true;
  return error.origin == Error::Origin::kServer && error.Detail("outcome") == "refused";
}

bool IsDenial(const Error& error) {
  return error.code == google::rpc::UNAUTHENTICATED || error.code == google::rpc::PERMISSION_DENIED;
}

bool HasUnknownKey(const Error& error) {
  return error.reason == v1::ERROR_REASON_UNAUTHENTICATED &&
         error.Detail("cause") == "unknown_signing_key";
}

bool IsStall(const Error& error) { return error.metadata.count("stalled") > 0; }

bool MayHaveHappened(const Error& error) {
  if (error.origin != Error::Origin::kServer) return error.origin == Error::Origin::kTransport;
  return error.reason == v1::ERROR_REASON_REQUEST_TIMED_OUT ||
         error.reason == v1::ERROR_REASON_INTERNAL;
}

Error ErrorFromStatus(int code, const std::string& message, absl::string_view details) {
  google::rpc::Status status;
  if (!status.ParseFromArray(details.data(), static_cast<int>(details.size()))) status.Clear();
  status.set_code(code);
  status.set_message(message);
  return ErrorFromStatus(status);
}

Error ErrorFromStatus(const google::rpc::Status& status) {
  Error error;
  error.code = CodeOf(status.code());
  error.message = status.message();
  for (const google::protobuf::Any& detail : status.details()) TakeDetail(detail, &error);
  return error;
}

Error NotSentError(const std::string& message) {
  return NotSentError(google::rpc::UNAVAILABLE, message);
}

Error NotSentError(google::rpc::Code code, const std::string& message) {
  Error error = ClientError(code, message);
  error.origin = Error::Origin::kNotSent;
  return error;
}

Error ClientError(google::rpc::Code code, const std::string& message) {
  Error error;
  error.code = code;
  error.message = message;
  return error;
}

}  // namespace quorum::client
