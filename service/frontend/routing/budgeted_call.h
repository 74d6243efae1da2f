// ServeBudgeted serves a call whose requests are read only when the node has memory for them.
// Otherwise thousands of large appends could use up the memory of the node before any code of ours
// could refuse one.
//
//   arrives -> [waits for memory] -> request is read -> served -> answered
//                                         ^                           |
//                                         +------ a kept stream ------+
//
// A request that gets no memory in time is refused with THROTTLED. It has not been read, so it was
// certainly not executed.
//
// A kept stream holds memory while it waits for its next request, because the client may send that
// at any time. So the node ends it when it is idle, when other calls need the memory, and when the
// node stops. That status is a refusal too: a request that crosses it is never executed.
//
// Thread: a poller.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "absl/strings/string_view.h"
#include "service/base/time.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/rpc/server_call.h"
#include "service/rpc/wire_limits.h"
#include "service/transport/entrance/request_reader.h"

namespace quorum::transport {

// The memory that gRPC uses for a call whose message has not been asked for: the first bytes of the
// message, which the client may send at once, and the objects of the call.
inline constexpr size_t kUnreadCallBytes = kStreamWindowBytes + (8 << 10);
// How long a call waits for memory. After a longer wait the client's own time-out could come before
// the refusal, and a time-out does not tell the client that nothing was executed.
inline constexpr Duration kMemoryWaitMax = std::chrono::milliseconds(500);
// A call whose message takes longer to arrive is refused if other calls wait for memory.
inline constexpr Duration kArrivalMax = std::chrono::seconds(5);
// A kept stream ends if the next request takes longer to arrive.
inline constexpr Duration kStreamIdleMax = std::chrono::seconds(1);

// One request with its response.
class BudgetedRequest {
 public:
  using Answer = std::function<void(const grpc::Status&)>;

  virtual ~BudgetedRequest() = default;
  // As RequestReader::Parse. The object may refer to `wire`.
  virtual std::optional<CallError> Parse(const RequestReader& reader, absl::string_view wire,
                                         size_t* parsed_bytes) = 0;
  // Fills the response, then calls `answer` once. That may destroy this object.
  virtual void Serve(ClientParts& parts, ServerCall& call, const Answer& answer) = 0;
  virtual google::protobuf::Message& response() = 0;
};

struct BudgetedMethod {
  std::unique_ptr<BudgetedRequest> (*make)();
  // A request is read when there is memory for one of so many bytes. Once it has arrived, its real
  // size is charged instead.
  size_t usual_max;
  // The call is a stream of requests.
  bool kept;
};

void ServeBudgeted(ClientParts& parts, ServerCall& call, const RequestReader& reader,
                   const BudgetedMethod& method);

}  // namespace quorum::transport
