#include "service/transport/entrance/exchange.h"

#include <utility>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {
namespace {

class FirstRead final : public Reactor {
 public:
  FirstRead(ServerCall& call, std::function<void(grpc::ByteBuffer*)> serve)
      : Reactor(call), serve_(std::move(serve)) {
    call.Read(&wire_);
  }

  void OnReadDone(bool /*ok*/) override {
    ServerCall& call = server_call();
    call.Bind(nullptr);
    call.IsCancelled() ? call.Close(nullptr, grpc::Status::CANCELLED) : serve_(&wire_);
    delete this;
  }
  // The call has another reactor, or none, by then.
  void OnDone() override {}

 private:
  const std::function<void(grpc::ByteBuffer*)> serve_;
  grpc::ByteBuffer wire_;
};

class UnaryCall final : public Reactor, public UnaryAnswer {
 public:
  UnaryCall(ServerCall& call, std::unique_ptr<Exchange> exchange)
      : Reactor(call), exchange_(std::move(exchange)) {
    call.Read(&wire_);
  }

  void OnReadDone(bool /*ok*/) override {
    ServerCall& call = server_call();
    if (call.IsCancelled()) return call.Close(nullptr, grpc::Status::CANCELLED);
    exchange_->Serve(call, &wire_, this);
  }

  void Finish(const grpc::Status& status) override {
    if (!status.ok()) return server_call().Finish(status);
    grpc::ByteBuffer response = exchange_->TakeResponse();
    server_call().Close(&response, status);
  }

  void OnDone() override { delete this; }

 private:
  const std::unique_ptr<Exchange> exchange_;
  grpc::ByteBuffer wire_;
};

// The thread that makes `reading_` false goes on with the call.
class KeptCall final : public Reactor, public UnaryAnswer {
 public:
  KeptCall(ServerCall& call, const MakeExchange& make) : Reactor(call), make_(make) {
    call.Read(&wire_);
  }

  void OnReadDone(bool ok) override {
    if (!EndReading()) return;
    if (!ok) return server_call().Close(nullptr, grpc::Status::OK);
    exchange_ = make_();
    exchange_->Serve(server_call(), &wire_, this);
  }

  void Finish(const grpc::Status& status) override {
    ServerCall& call = server_call();
    if (!status.ok()) return call.Finish(status);
    grpc::ByteBuffer response = std::exchange(exchange_, nullptr)->TakeResponse();
    {
      MutexLock lock(&mutex_);
      if (!call.IsStopping()) {
        reading_ = true;
        return call.WriteAndRead(&response, &wire_);
      }
    }
    call.Close(&response, Stopped());
  }

  void OnStop() override {
    if (EndReading()) server_call().Close(nullptr, Stopped());
  }

  void OnDone() override { delete this; }

 private:
  static grpc::Status Stopped() {
    return CallError(v1::ERROR_REASON_SHUTTING_DOWN, "this node is shutting down")
        .Refused()
        .ToGrpc();
  }

  bool EndReading() {
    MutexLock lock(&mutex_);
    return std::exchange(reading_, false);
  }

  const MakeExchange& make_;
  std::unique_ptr<Exchange> exchange_;
  grpc::ByteBuffer wire_;
  Mutex mutex_;
  bool reading_ ABSL_GUARDED_BY(mutex_) = true;
};

}  // namespace

// The reactors destroy themselves.
// NOLINTBEGIN(clang-analyzer-cplusplus.NewDeleteLeaks)
void ServeUnary(ServerCall& call, std::unique_ptr<Exchange> exchange) {
  new UnaryCall(call, std::move(exchange));
}

void ServeKept(ServerCall& call, const MakeExchange& make) { new KeptCall(call, make); }

void ReadRequest(ServerCall& call, std::function<void(grpc::ByteBuffer* wire)> serve) {
  new FirstRead(call, std::move(serve));
}
// NOLINTEND(clang-analyzer-cplusplus.NewDeleteLeaks)

}  // namespace quorum::transport
