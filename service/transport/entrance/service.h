// Service is the base of every gRPC service of a node, and so the one entrance of all calls. A
// service adds its handlers by the names of their methods:
//
//   NodeService::NodeService(...) : Service("quorum.v1.NodeService") {
//     AddUnary("ReportPlans", this, &NodeService::ReportPlans);
//   }
//
// The services that protoc generates are not used, because they parse a request before any code of
// ours can look at it, and because they find a method by its position in the schema.
//
// Guarantees:
//   1. Each method that is added has a row in methods.cc, and its handler has the type of request
//      that the schema names. Otherwise the process ends.
//   2. No handler gets a request that RequestParser has refused. A handler of a stream of requests
//      gets bytes, and the parser for them.
//
// Thread: methods are added before the server starts. Handlers run on gRPC's threads.

#pragma once

#include <google/protobuf/descriptor.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/codegen/server_callback_handlers.h>
#include <grpcpp/impl/rpc_service_method.h>
#include <grpcpp/impl/serialization_traits.h>
#include <grpcpp/impl/service_type.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/server_callback.h>

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/transport/common/call_error.h"
#include "service/transport/entrance/methods.h"
#include "service/transport/entrance/request_parser.h"

namespace quorum::transport {

// The --memory-max of a service that is not told the real one.
inline constexpr size_t kMemoryMaxDefault = size_t{1} << 30;

// The single request of a call. gRPC owns this object until the call is done.
template <typename Request>
struct Arrival {
  // Empty once the request is parsed.
  grpc::ByteBuffer wire;
  Request request;
  // The memory that `request` takes.
  size_t parsed_bytes = 0;
  // An object of the handler that must live as long as the request.
  std::shared_ptr<void> kept;
};

}  // namespace quorum::transport

namespace grpc {

// Makes gRPC hand over the bytes of a request instead of parsing them.
template <typename Request>
class SerializationTraits<quorum::transport::Arrival<Request>, void> {
 public:
  static Status Deserialize(ByteBuffer* buffer, quorum::transport::Arrival<Request>* arrival) {
    arrival->wire.Swap(buffer);
    return Status::OK;
  }
};

}  // namespace grpc

namespace quorum::transport {

// Returns a reactor that ends its call with `error`.
template <typename Reactor>
Reactor* Refusing(const CallError& error) {
  struct Ended final : Reactor {
    void OnDone() override { delete this; }
  };
  Reactor* const reactor = new Ended;
  reactor->Finish(error.ToGrpc());
  return reactor;
}

// One unary call whose request is parsed. A completion may keep a copy. The references and the
// pointers are valid until the call is finished.
template <typename Request, typename Response>
struct ServedCall {
  // One of these must be called, once.
  void Finish(const grpc::Status& status) const { reactor->Finish(status); }
  void Fail(const CallError& error) const { reactor->Finish(error.ToGrpc()); }

  // Returns a completion that finishes the call, after `response` has been filled.
  std::function<void()> Filled() const {
    return [to = reactor] { to->Finish(grpc::Status::OK); };
  }

  grpc::CallbackServerContext& context;
  const Request& request;
  Response* response;
  grpc::ServerUnaryReactor* reactor;
};

class Service : public grpc::Service {
 protected:
  using Context = grpc::CallbackServerContext;

  // `name` is the full name of the service. `memory_max` is the value of --memory-max.
  explicit Service(std::string name, size_t memory_max = kMemoryMaxDefault)
      : name_(std::move(name)), memory_max_(memory_max) {}

  // A method with one request and one response. `serve` is called as
  // `grpc::ServerUnaryReactor* serve(Context*, Arrival<Request>&, Response*)`.
  template <typename Request, typename Response, typename Serve>
  void AddUnary(const char* name, Serve serve) {
    const RequestParser* parser = ParserFor(name, *Request::descriptor());
    Register(*parser, grpc::internal::RpcMethod::NORMAL_RPC,
             new grpc::internal::CallbackUnaryHandler<Arrival<Request>, Response>(
                 [parser, serve](Context* context, const Arrival<Request>* given,
                                 Response* response) -> grpc::ServerUnaryReactor* {
                   auto& arrival = const_cast<Arrival<Request>&>(*given);
                   const std::optional<CallError> error =
                       parser->Parse(&arrival.wire, &arrival.request, &arrival.parsed_bytes);
                   if (error.has_value()) return Refusing<grpc::ServerUnaryReactor>(*error);
                   return serve(context, arrival, response);
                 }));
  }

  // The same for a member function of `self`.
  template <typename Self, typename Request, typename Response>
  void AddUnary(const char* name, Self* self,
                void (Self::*serve)(const ServedCall<Request, Response>&)) {
    AddUnary<Request, Response>(
        name, [self, serve](Context* context, Arrival<Request>& arrival, Response* response) {
          grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
          (self->*serve)({*context, arrival.request, response, reactor});
          return reactor;
        });
  }

  // A method with one request and a stream of responses. `serve` is called as
  // `grpc::ServerWriteReactor<Response>* serve(Context*, Arrival<Request>&)`.
  template <typename Request, typename Response, typename Serve>
  void AddResponseStream(const char* name, Serve serve) {
    using Reactor = grpc::ServerWriteReactor<Response>;
    const RequestParser* parser = ParserFor(name, *Request::descriptor());
    Register(*parser, grpc::internal::RpcMethod::SERVER_STREAMING,
             new grpc::internal::CallbackServerStreamingHandler<Arrival<Request>, Response>(
                 [parser, serve](Context* context, const Arrival<Request>* given) -> Reactor* {
                   auto& arrival = const_cast<Arrival<Request>&>(*given);
                   const std::optional<CallError> error =
                       parser->Parse(&arrival.wire, &arrival.request, &arrival.parsed_bytes);
                   if (error.has_value()) return Refusing<Reactor>(*error);
                   return serve(context, arrival);
                 }));
  }

  // A method with a stream of requests and one response. `serve` is called as
  // `grpc::ServerReadReactor<grpc::ByteBuffer>* serve(Context*, const RequestParser&, Response*)`.
  template <typename Request, typename Response, typename Serve>
  void AddRequestStream(const char* name, Serve serve) {
    const RequestParser* parser = ParserFor(name, *Request::descriptor());
    Register(*parser, grpc::internal::RpcMethod::CLIENT_STREAMING,
             new grpc::internal::CallbackClientStreamingHandler<grpc::ByteBuffer, Response>(
                 [parser, serve](Context* context, Response* response) {
                   return serve(context, *parser, response);
                 }));
  }

  // A method with streams in both directions, or any other method whose handler decides when a
  // request is read. `serve` is called as
  // `grpc::ServerBidiReactor<grpc::ByteBuffer, Response>* serve(Context*, const RequestParser&)`.
  template <typename Request, typename Response, typename Serve>
  void AddTwoWayStream(const char* name, Serve serve) {
    const RequestParser* parser = ParserFor(name, *Request::descriptor());
    Register(*parser, grpc::internal::RpcMethod::BIDI_STREAMING,
             new grpc::internal::CallbackBidiHandler<grpc::ByteBuffer, Response>(
                 [parser, serve](Context* context) { return serve(context, *parser); }));
  }

 private:
  const RequestParser* ParserFor(const char* name, const google::protobuf::Descriptor& request);
  // Takes the ownership of `handler`.
  void Register(const RequestParser& parser, grpc::internal::RpcMethod::RpcType type,
                grpc::internal::MethodHandler* handler);

  const std::string name_;
  const size_t memory_max_;
  std::list<RequestParser> parsers_;
};

}  // namespace quorum::transport
