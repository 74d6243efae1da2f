// CallError is the error that a client gets for a failed call, or for a failed entry of a batched
// call (proto/quorum/v1/error.proto). It can be turned into a gRPC status with google.rpc details,
// or into the google.rpc.Status of an entry. Both say the same.
//
//   return CallError(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic orders")
//       .With("topic", "orders").Refused().ToGrpc();
//
// Texts are cut at 512 bytes.
//
// Thread: plain values.

#pragma once

#include <google/rpc/error_details.pb.h>
#include <google/rpc/status.pb.h>
#include <grpcpp/support/status.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/throttle_cause.h"
#include "base/time.h"
#include "quorum/v1/error.pb.h"
#include "service/rpc/founding.h"

namespace quorum {

// The domain of every ErrorInfo of ours.
inline constexpr char kErrorDomain[] = "quorum.v1";

// This metadata key with this value promises that an append is not in the log and never will be.
inline constexpr char kOutcomeKey[] = "outcome";
inline constexpr char kOutcomeRefused[] = "refused";
// On STORAGE_FAILED from a leader that no other node can replace, because files are lost.
inline constexpr char kFilesLostKey[] = "files_lost";

class CallError {
 public:
  // Sets the gRPC code that error.proto names for the reason.
  CallError(v1::ErrorReason reason, std::string message);

  // Sets another code, for the reasons that have two.
  CallError& WithCode(grpc::StatusCode code);
  // Adds a key to ErrorInfo.metadata.
  CallError& With(const std::string& key, const std::string& value);
  CallError& With(const std::string& key, int64_t value);
  // Adds the name of the wrong field, and what is wrong with it, as BadRequest.
  CallError& WithField(const std::string& field, const std::string& why);
  // Adds the time after which the client should try again, as RetryInfo.
  CallError& WithRetryAfter(Duration wait);
  // For appends only: promises that this attempt is not in the log and never will be.
  CallError& Refused() { return With(kOutcomeKey, kOutcomeRefused); }

  v1::ErrorReason reason() const { return reason_; }
  grpc::StatusCode code() const { return code_; }

  google::rpc::Status ToRpc() const;
  grpc::Status ToGrpc() const;

 private:
  v1::ErrorReason reason_;
  grpc::StatusCode code_;
  std::string message_;
  std::map<std::string, std::string> metadata_;
  std::map<std::string, std::string> fields_;
  std::optional<Duration> retry_after_;
};

// An INVALID_REQUEST about one field.
CallError InvalidField(const std::string& field, const std::string& why);
// The refusal of a call that names another cluster. `cluster_id` is the cluster of this node.
CallError OtherCluster(const std::string& cluster_id);
// The refusal of a client by a stray (founding.h); absent if `founding` is null or no stray's.
std::optional<CallError> RefuseAsStray(const Founding* founding);
// The refusal of a call because this node has reached a limit. It counts the refusal, so call it
// once for each, and pass the error of another node on instead.
CallError Throttled(ThrottleCause cause, const std::string& what);
// Throttled because the mailbox of a node shard is full.
CallError ShardQueueFull();
// The refusals of this process so far.
uint64_t ThrottledCount(ThrottleCause cause);

// Throttled and Refused for the limits that act when the CPU is short. It encodes its status once.
class FrequentRefusal {
 public:
  FrequentRefusal(ThrottleCause cause, const std::string& what);
  // Counts a refusal.
  const grpc::Status& Refuse() const;

 private:
  const ThrottleCause cause_;
  const grpc::Status status_;
};

// Returns the name of a reason without its prefix, as it stands in ErrorInfo.
std::string ReasonName(v1::ErrorReason reason);

// Returns the status of another node with its details. If it has none, or if they cannot be parsed,
// the result has the code and the message only.
google::rpc::Status RpcStatusOf(const grpc::Status& status);

// Returns the same status as gRPC sends it.
grpc::Status StatusOf(const google::rpc::Status& status);

// Returns our ErrorInfo from the details, or nothing if there is none with our domain.
std::optional<google::rpc::ErrorInfo> ErrorInfoOf(const google::rpc::Status& status);

// Adds a key to the metadata of our ErrorInfo, if the status has one.
grpc::Status WithMetadata(const grpc::Status& status, const std::string& key,
                          const std::string& value);

// True if the status has an ErrorInfo of ours with this reason.
bool HasReason(const google::rpc::Status& status, v1::ErrorReason reason);

// True if the status promises that the append is not in the log and never will be.
bool IsRefused(const google::rpc::Status& status);

// Returns the value of a metadata key of our ErrorInfo, or nothing if it is missing.
std::optional<std::string> MetadataText(const google::rpc::Status& status, const std::string& key);
// The same for a value that must be a number.
std::optional<int64_t> MetadataNumber(const google::rpc::Status& status, absl::string_view key);

}  // namespace quorum
