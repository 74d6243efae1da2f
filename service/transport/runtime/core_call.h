// CoreCall is a ServerCall on gRPC's C API. Unlike the C++ API, it can write and read in one batch,
// and lets us choose when to read a request.
//
// Lifecycle: AwaitNext creates it to wait for the next call of a server, and it destroys itself.
//
// Thread: as ServerCall.

#pragma once

#include <grpc/grpc.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/tls/peer_names.h"
#include "service/rpc/call_host.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/server_call.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class CoreCall final : public ServerCall {
 public:
  // The server's side. Both functions run on the call's poller (its completion-queue thread).
  class Host : public CallHost {
   public:
    // Must ensure that the call is finished.
    virtual void OnArrived(CoreCall* call, absl::string_view path) = 0;
    // The call has been destroyed, or the server has shut down before one came.
    virtual void OnGone(const CoreCall* call) = 0;
  };

  static void AwaitNext(grpc_server* server, Poller& poller, Host* host);

  // Fills origin(), before the handler runs. Not needed on Port::kShared, the only port of a node
  // without TLS.
  void ReadOrigin(Port port, const tls::PeerNames& peer_names);
  // Tells the call that its server shuts down. Only on the call's poller.
  void Stop();
  // Close stops the timer.
  CallMeter::Timer& timer() { return timer_; }

  Duration remaining() const override;
  std::optional<absl::string_view> Header(absl::string_view key) const override;
  size_t HeaderCount(absl::string_view key) const override;
  const CallOrigin& origin() const override { return origin_; }
  std::string RemoteAddress() const override;
  bool IsCancelled() const override { return cancelled_; }
  bool IsStopping() const override { return stopping_; }
  CallHost* host() const override { return &host_; }
  void AddTrailer(const char* key, const std::string& value) override;
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }
  void Read(grpc::ByteBuffer* into) override;
  void Write(grpc::ByteBuffer* message) override;
  void WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) override;
  void Finish(const grpc::Status& status) override;
  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override;
  void Cancel() override;
  void Hold() override { ++open_; }
  void Release() override;

 private:
  class Batch;

  explicit CoreCall(Host* host);
  ~CoreCall() override;

  // Adds the headers, if they are not sent yet, and the message, if there is one.
  void AddSend(grpc::ByteBuffer* message, Batch* batch);
  void AddRead(grpc::ByteBuffer* into, Batch* batch);
  void OnArrived(bool ok);
  void OnRead(bool ok);
  void OnWritten(bool ok);
  void OnClosed(bool ok);
  void OnEnded(bool ok);

  Host& host_;
  grpc_call* call_ = nullptr;
  grpc_call_details details_;
  grpc_metadata_array headers_;
  CallOrigin origin_;
  Reactor* reactor_ = nullptr;
  std::vector<std::shared_ptr<void>> kept_;
  // Reference count: the pending operations and Holds. Sending the status is counted in advance.
  std::atomic<int> open_{2};
  std::atomic<bool> cancelled_{false};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> ending_{false};
  bool headers_sent_ = false;
  CallMeter::Timer timer_;

  // gRPC refers to these until their operation has ended.
  int closed_by_cancel_ = 0;
  grpc::ByteBuffer* read_into_ = nullptr;
  grpc::ByteBuffer written_;
  std::vector<grpc_metadata> trailers_;
  grpc_slice status_text_;

  MemberEvent<CoreCall, &CoreCall::OnArrived> arrived_{this};
  MemberEvent<CoreCall, &CoreCall::OnRead> read_{this};
  MemberEvent<CoreCall, &CoreCall::OnWritten> write_{this};
  MemberEvent<CoreCall, &CoreCall::OnClosed> closed_{this};
  MemberEvent<CoreCall, &CoreCall::OnEnded> ended_{this};
};

}  // namespace quorum::transport
