// ServerCall is one incoming RPC. A Reactor serves it, as in gRPC's callback API: it starts reads
// and writes, and its hooks (the On... callbacks) report their completion.
//
// Guarantees:
//   1. All hooks of a call run on one poller (a gRPC completion-queue thread), after the handler
//      that made the reactor has returned.
//   2. OnDone is the last hook. It runs after Finish or Close, when all operations have ended. The
//      call is destroyed after it.
//
// Rules: at most one read and one write are outstanding. Each call is ended exactly once, also a
// cancelled one, and no operation begins after or during that. A write may still be outstanding.
//
// Thread: any, within these rules. No hook runs inside a function of this class.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "base/tls/names.h"

namespace quorum {

class Caller;
class CallHost;
class Reactor;

enum class Port {
  // The one port of a node without --tls-dir.
  kShared,
  kClient,
  kPeer,
};

// The port on which a call has arrived, and the identity that TLS has verified.
struct CallOrigin {
  Port port = Port::kShared;
  bool tls = false;
  // The names of the caller's certificate, which the port has verified against its CAs.
  std::optional<tls::Names> certificate;
  // The node ids that the caller may act as. Present only on the peer port, and only if the
  // certificate has a name of --peer-names.
  std::optional<tls::AllowedNodeIds> node;
};

class ServerCall {
 public:
  virtual ~ServerCall() = default;

  // The time until the caller's deadline; Duration::max() if it has none.
  virtual Duration remaining() const = 0;
  // The first value of a header of the request. It lives as long as the call.
  virtual std::optional<absl::string_view> Header(absl::string_view key) const = 0;
  // How often the request has this header.
  virtual size_t HeaderCount(absl::string_view key) const = 0;
  // Lives as long as the call.
  virtual const CallOrigin& origin() const = 0;
  // The other end of the connection as HOST:PORT, for logs.
  virtual std::string RemoteAddress() const = 0;
  // The caller as the authorizer has authenticated it, before the handler runs. Null on a node
  // without TLS.
  const std::shared_ptr<Caller>& caller() const { return caller_; }
  void set_caller(std::shared_ptr<Caller> caller) { caller_ = std::move(caller); }
  // The caller has gone, or the deadline has passed.
  virtual bool IsCancelled() const = 0;
  // The authorizer has ended the call. IsCancelled is true too, although the caller has not gone.
  virtual bool IsInterrupted() const { return false; }
  // The server has begun to shut down.
  virtual bool IsStopping() const = 0;
  // The server, for a call that carries further calls (carried_call.h).
  virtual CallHost* host() const { return nullptr; }
  // The node makes this call as a step of another one (inner_calls.h).
  virtual bool IsInner() const { return false; }
  // The node repeats a call whose bytes the caller's quota has already counted.
  virtual bool IsPaidFor() const { return false; }

  // `key` must be a constant.
  virtual void AddTrailer(const char* key, const std::string& value) = 0;
  // Keeps an object until the call is destroyed.
  virtual void Keep(std::shared_ptr<void> object) = 0;
  // Sets the object that gets the hooks from now on; null for none. Only on the call's poller.
  virtual void Bind(Reactor* reactor) = 0;

  // `into` must live until OnReadDone.
  virtual void Read(grpc::ByteBuffer* into) = 0;
  // The functions that write take the bytes out of `message`.
  virtual void Write(grpc::ByteBuffer* message) = 0;
  // Writes and reads as one operation, which ends with OnReadDone alone. gRPC sends a packet for
  // each read that begins by itself, so this halves the packets.
  virtual void WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) = 0;

  // Ends the call with the outcome of a request. The server counts it if it is an error.
  virtual void Finish(const grpc::Status& status) = 0;
  // Ends a call in which no request has failed, after sending `last` unless that is null.
  virtual void Close(grpc::ByteBuffer* last, const grpc::Status& status) = 0;
  // Makes all operations end at once. It does not replace Finish or Close.
  virtual void Cancel() = 0;

  // Hold begins an operation that does nothing but delay OnDone. Release ends it, and may destroy
  // the call. Release must run on the call's poller, and not inside a hook.
  virtual void Hold() = 0;
  virtual void Release() = 0;

 private:
  std::shared_ptr<Caller> caller_;
};

class Reactor {
 public:
  virtual ~Reactor() = default;
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // `ok` is false if the caller has sent its last message, or has gone.
  virtual void OnReadDone(bool /*ok*/) {}
  virtual void OnWriteDone(bool /*ok*/) {}
  // IsCancelled has become true before the call was ended.
  virtual void OnCancel() {}
  // IsStopping has become true.
  virtual void OnStop() {}
  virtual void OnDone() = 0;

 protected:
  explicit Reactor(ServerCall& call) : call_(call) { call.Bind(this); }

  // Valid until OnDone returns.
  ServerCall& server_call() const { return call_; }

 private:
  ServerCall& call_;
};

}  // namespace quorum
