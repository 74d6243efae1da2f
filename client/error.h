// Error and Result: the result of a call that can fail.
//
// There are three kinds of failures. They differ in what they prove about the call:
//   kServer     Quorum refused or failed the call, and gives the reason in a google.rpc.ErrorInfo
//               with our domain.
//   kTransport  Something between the client and the server failed: a broken connection, a
//               time-out, a proxy. The server may have executed the call.
//   kNotSent    Nothing left this process, for example because no node could be reached.
//
// Thread: plain values.

#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/ids.h"
#include "base/time.h"
#include "google/rpc/code.pb.h"
#include "google/rpc/status.pb.h"
#include "quorum/v1/error.pb.h"

namespace quorum::client {

// The domain of our ErrorInfo (error.proto).
inline constexpr char kErrorDomain[] = "quorum.v1";

// The leader of a partition, as far as an error's metadata name it.
struct LeaderHint {
  std::optional<NodeId> node;
  std::optional<Epoch> epoch;
  // `host:port`; empty if the metadata do not name it.
  std::string address;
};

struct Error {
  enum class Origin { kServer, kTransport, kNotSent };

  Origin origin = Origin::kTransport;
  google::rpc::Code code = google::rpc::UNKNOWN;
  std::string message;

  // The name in ErrorInfo, and its value. For a name that this client does not know yet, the value
  // is ERROR_REASON_UNSPECIFIED. Both are set only if the origin is kServer.
  std::string reason_name;
  v1::ErrorReason reason = v1::ERROR_REASON_UNSPECIFIED;
  std::map<std::string, std::string> metadata;

  // How long the server asks the client to wait before the next attempt (RetryInfo).
  std::optional<Duration> retry_delay;

  // "field: what is wrong with it", one per violation (BadRequest).
  std::vector<std::string> violations;

  // True if an earlier attempt of the same call ended without a proof that it was refused. In this
  // case, a later refusal proves nothing about the call as a whole.
  bool earlier_unproven = false;

  // How often the call was sent, this attempt included.
  int attempts = 0;

  // The addresses that were tried, if the error is that no node could be reached.
  std::vector<std::string> unreached = {};

  // With CONDITION_FAILED: the key's value, if it has one of at most 1 KiB.
  std::optional<std::string> found_value = {};

  // The value of this key in the metadata, or "".
  std::string Detail(const std::string& key) const {
    const auto found = metadata.find(key);
    return found == metadata.end() ? "" : found->second;
  }

  // Read from the metadata. Members that they do not name are empty.
  LeaderHint leader() const;

  // The reason, or the gRPC code if there is no reason.
  std::string ReasonName() const;

  // One line: "NOT_LEADER: node 2 does not lead orders:0".
  std::string ToString() const;
};

// True if the error proves that the append is not in the log and never will be: either the server
// says so (our ErrorInfo with `outcome` = "refused"), or nothing was sent. Other errors prove
// nothing, not even errors with a code such as INVALID_ARGUMENT.
bool ProvesRefusal(const Error& error);

// True if the caller is not authenticated, or has no grant for the call. An earlier attempt may
// still have been executed; see Error::earlier_unproven.
bool IsDenial(const Error& error);

// True if a node has refused a bearer token only because it lacks the key that signed it.
bool HasUnknownKey(const Error& error);

// True if a node has ended a tail because it cannot vouch for being current.
bool IsStall(const Error& error);

// True if a failed administrative change may still have been made (admin.proto).
bool MayHaveHappened(const Error& error);

// Reads a failed gRPC status. `details` is the serialised google.rpc.Status of the trailer
// grpc-status-details-bin; empty if there is none. Details that cannot be parsed are ignored.
Error ErrorFromStatus(int code, const std::string& message, absl::string_view details);

// Reads the status of one entry in an answer that has several.
Error ErrorFromStatus(const google::rpc::Status& status);

// The error of a call that never left this process.
Error NotSentError(const std::string& message);
Error NotSentError(google::rpc::Code code, const std::string& message);
// An error that this process has found, for example in an answer. It proves no refusal.
Error ClientError(google::rpc::Code code, const std::string& message);

// A value, or the error that explains why there is none.
template <typename T>
class [[nodiscard]] Result {
 public:
  // Not explicit, so that functions can return either.
  Result(T value) : state_(std::move(value)) {}      // NOLINT(runtime/explicit)
  Result(Error error) : state_(std::move(error)) {}  // NOLINT(runtime/explicit)

  bool ok() const { return std::holds_alternative<T>(state_); }

  // CHECKs ok().
  const T& value() const {
    CHECK(ok()) << "there is no value: " << std::get_if<Error>(&state_)->ToString();
    return *std::get_if<T>(&state_);
  }
  T& value() { return const_cast<T&>(std::as_const(*this).value()); }

  // CHECKs that it is not ok().
  const Error& error() const {
    CHECK(!ok()) << "there is no error";
    return *std::get_if<Error>(&state_);
  }

 private:
  std::variant<T, Error> state_;
};

}  // namespace quorum::client
