// The one interface through which handlers open calls and streams to other nodes. The server
// implements it with gRPC, and the simulator with its network. A channel adds the headers that name
// the principal and this node's bootstrap voters, so that no call can lack them.
//
// Thread: any.

#pragma once

#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/rpc/messages.h"

namespace quorum {

// Each use has its own connection, so that an election never waits behind megabytes of records.
enum class ChannelUse {
  // Vote, BeginQuorumEpoch, EndQuorumEpoch, RegisterBroker: small and urgent.
  kControl,
  // Fetch.
  kFetch,
  // FetchSnapshot: large, and never urgent.
  kSnapshot,
  // Calls of clients that this node forwards.
  kForward,
  // Proxied tails (streaming reads that follow a log). One TailMany call, which follows many
  // partitions, can use all HTTP/2 streams of a connection, and other calls would wait.
  kTails,
};

// The caller's end of a stream. After Start, it lives at least until `on_end` has run.
class PeerStream {
 public:
  // These callbacks run one at a time on a poller (a gRPC completion-queue thread), and never
  // inside a function of the stream. So a caller may hold a lock. They are destroyed after
  // `on_end`.
  struct Hooks {
    // Runs once for each Read that finds a message.
    std::function<void(grpc::ByteBuffer)> on_message;
    // Runs last: after a Read that finds no more messages, or after Cancel.
    std::function<void(const grpc::Status&)> on_end;
    // Runs once for each Write that has succeeded.
    std::function<void()> on_written = nullptr;
  };

  virtual ~PeerStream() = default;

  // Returns false if this node is shutting down. No hook runs then.
  [[nodiscard]] virtual bool Start(Hooks hooks) = 0;
  // These three follow Start, and do nothing once the stream is ending. Writes are queued, and
  // CloseWrites follows them. At most one Read is outstanding.
  virtual void Write(grpc::ByteBuffer message) = 0;
  virtual void CloseWrites() = 0;
  virtual void Read() = 0;
  // May be called at any time. An outstanding Read may still bring its message.
  virtual void Cancel() = 0;
};

using Trailers = std::map<std::string, std::string>;

// The result of a unary call. The message is valid only if the status is OK.
struct PeerAnswer {
  grpc::Status status;
  grpc::ByteBuffer message = {};
  Trailers trailers = {};
};

// A connection to one address of a node. `principal` is the client for whom a call is forwarded,
// and empty for the node's own call.
class PeerChannel {
 public:
  virtual ~PeerChannel() = default;

  virtual const std::string& address() const = 0;
  // Begins to connect if it returns false.
  virtual bool IsReady() = 0;
  // `done` runs once: on a poller, or at once if this node is shutting down or refuses the call
  // with THROTTLED. It must be quick.
  virtual void Call(const std::string& path, absl::string_view principal,
                    const grpc::ByteBuffer& request, Duration timeout,
                    std::function<void(PeerAnswer)> done) = 0;
  virtual std::shared_ptr<PeerStream> NewStream(const std::string& path,
                                                absl::string_view principal) = 0;
};

// A node that shuts down cancels its calls and streams, and waits for their callbacks.
class Peers {
 public:
  virtual ~Peers() = default;

  // Returns null if the node's address is not known. Ask again for each call, because the
  // connection may be replaced.
  virtual std::shared_ptr<PeerChannel> Find(NodeId node, ChannelUse use) = 0;
  // Returns a guard that delays the shutdown until it is destroyed; null if the shutdown has begun.
  virtual std::shared_ptr<void> Hold() = 0;
};

// The outcome of a call that was not made.
inline grpc::Status ShuttingDownStatus() {
  return {grpc::StatusCode::CANCELLED, "this node is shutting down"};
}

// Returns "/package.Service/Method" for a request of quorum.v1: the first method that takes it.
// Each schema has one service.
template <typename Request>
const std::string& PathOf() {
  static const auto* const path = [] {
    const auto& service = *Request::descriptor()->file()->service(0);
    int index = 0;
    while (service.method(index)->input_type() != Request::descriptor()) ++index;
    return new std::string(
        absl::StrCat("/", service.full_name(), "/", service.method(index)->name()));
  }();
  return *path;
}

// The response is valid only if the status is OK.
template <typename Response>
using UnaryDone = std::function<void(const grpc::Status&, Response)>;

// Returns a callback that parses the response for `done`. Before that, it fills `trailers` unless
// that is null.
template <typename Response>
std::function<void(PeerAnswer)> Parsing(UnaryDone<Response> done, Trailers* trailers = nullptr) {
  return [done = std::move(done), trailers](PeerAnswer answer) {
    Response response;
    if (answer.status.ok()) {
      answer.status = grpc::SerializationTraits<Response>::Deserialize(&answer.message, &response);
    }
    if (trailers != nullptr) *trailers = std::move(answer.trailers);
    done(answer.status, std::move(response));
  };
}

template <typename Response, typename Request>
void CallUnary(PeerChannel& channel, absl::string_view principal, const Request& request,
               Duration timeout, UnaryDone<Response> done, Trailers* trailers = nullptr) {
  channel.Call(PathOf<Request>(), principal, Serialized(request), timeout,
               Parsing(std::move(done), trailers));
}

}  // namespace quorum
