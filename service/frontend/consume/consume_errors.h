// What Consume tells its client about a request, about its topics, and about a partition that
// pauses. Each command in these texts is safe to paste into a shell, also late or twice.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <optional>
#include <string>

#include "quorum/v1/log.pb.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// Checks all but the acks and the token.
std::optional<CallError> CheckConsumeRequest(const v1::ConsumeRequest& request, bool is_first);

// The remaining functions take the first request of the stream.

// Returns OK if this node's catalog has both topics, and their settings fit.
grpc::Status CheckConsumeTopics(const ClientParts& parts, const v1::ConsumeRequest& first);

grpc::Status HandlerFailed(const v1::ConsumeRequest& first, const Ack& batch,
                           const std::string& message, bool advises_skip);

// Adds the repair to a failure of a read, if that means that the log lacks the position. An absent
// position stands for the earliest record.
grpc::Status ExplainRead(const v1::ConsumeRequest& first, uint32_t partition,
                         const std::optional<GroupPosition>& position, const grpc::Status& cause);
grpc::Status BadPosition(const v1::ConsumeRequest& first, uint32_t partition,
                         const std::string& value, const std::string& why);

grpc::Status ConsumerNotReading();
// An OUT_OF_RANGE, for ExplainRead.
grpc::Status RecordsMissing(const std::string& why);
// The same status with another text, which may be longer than that of a CallError.
grpc::Status Reworded(const grpc::Status& status, const std::string& message);

// What the failure of an inner call means.
enum class Severity { kPassing, kOfPartition, kOfStream };
Severity SeverityOf(const grpc::Status& status);

}  // namespace quorum::frontend
