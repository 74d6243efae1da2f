// Stubs: the generated gRPC stubs for one node, and helpers for calls. The tests do not use our
// client library, because its retries would hide the behaviour of the server.
//
// Thread: any.

#pragma once

#include <grpcpp/grpcpp.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "base/time.h"
#include "google/rpc/status.pb.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "quorum/v1/voter.grpc.pb.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/history.h"

namespace quorum::integration {

// Opens a channel that reconnects quickly, so that a test soon reaches a node that was restarted.
std::shared_ptr<grpc::Channel> Connect(const std::string& address);

// Sets the deadline of a call.
void SetDeadline(grpc::ClientContext* context, Duration limit);

struct Stubs {
  explicit Stubs(const std::string& address);

  const std::shared_ptr<grpc::Channel> channel;
  const std::unique_ptr<v1::LogService::Stub> log;
  const std::unique_ptr<v1::AdminService::Stub> admin;
  const std::unique_ptr<v1::ObserverService::Stub> observer;
  const std::unique_ptr<v1::VoterService::Stub> voter;
  const std::unique_ptr<grpc::health::v1::Health::Stub> health;
};

// Makes a blocking call with a deadline:
//   Call(*stubs.log, &v1::LogService::Stub::Append, request, &response)
template <typename Stub, typename Request, typename Response>
grpc::Status Call(Stub& stub,
                  grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                  const Request& request, Response* response, Duration limit = kWaitMax) {
  grpc::ClientContext context;
  SetDeadline(&context, limit);
  return (stub.*method)(&context, request, response);
}

// The status of a call and its details. `reason` and `metadata` come from our ErrorInfo, and are
// empty if the status has none.
struct Failure {
  grpc::StatusCode code = grpc::StatusCode::OK;
  std::string reason;
  std::map<std::string, std::string> metadata;
  std::string message;
  // The fields that BadRequest names.
  std::vector<std::string> fields;
};

Failure FailureOf(const grpc::Status& status);
Failure FailureOf(const google::rpc::Status& status);
std::ostream& operator<<(std::ostream& out, const Failure& failure);

// The outcome of an append, by the rule for clients in every language: an append is refused only if
// our ErrorInfo says so. After every other failure its outcome is unknown.
Outcome OutcomeOf(const grpc::Status& status);

// Makes an append of records with these values and without keys.
v1::AppendRequest AppendOf(const std::string& topic, uint32_t partition,
                           const std::vector<std::string>& values);

// The records and the end of one Tail stream.
struct TailRun {
  grpc::Status status;
  std::vector<LoggedRecord> records;
  // The arrival time of each record.
  std::vector<MonoTime> seen;
  // The offset at which another Tail would go on; empty if no message has named it.
  std::optional<int64_t> next_offset;
  std::optional<int64_t> high_watermark;
};

// Reads a Tail stream until it ends, until `enough` returns true, or until `limit`. The payload of
// each returned record is its value.
TailRun RunTail(v1::LogService::Stub& stub, const v1::TailRequest& request, Duration limit,
                const std::function<bool(const TailRun&)>& enough = nullptr);

}  // namespace quorum::integration
