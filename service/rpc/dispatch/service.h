// Service is the base of every gRPC service of a node, and so the one entry point of all calls. A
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
//   2. No handler gets a request that RequestReader has refused. A handler of a stream of requests
//      gets bytes, and the reader for them.
//   3. On the client port and the peer port of a node with TLS, no handler gets a call that the
//      authorizer has not admitted.
//
// Thread: methods are added before the server starts. Handlers run on a poller, which is
// the thread of a completion queue.

#pragma once

#include <google/protobuf/descriptor.h>
#include <grpcpp/support/byte_buffer.h>

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/exchange.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/dispatch/request_parser.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/messages.h"
#include "service/rpc/server_call.h"

namespace quorum {

// The --memory-max of a service that is not told the real one.
inline constexpr size_t kMemoryMaxDefault = size_t{1} << 30;

// A parsed request. It lives until the response is sent.
template <typename Request>
struct ParsedRequest {
  Request request;
  // The memory that `request` takes.
  size_t parsed_bytes = 0;
};

// One parsed request and its response. A callback may keep a copy. The references and the
// pointers are valid until the call is finished.
template <typename Request, typename Response>
struct ServedCall {
  // One of these must be called, once.
  void Finish(const grpc::Status& status) const { answer->Finish(status); }
  void Fail(const CallError& error) const { answer->Finish(error.ToGrpc()); }

  // Returns a callback that finishes the call, after `response` has been filled.
  std::function<void()> FinishOkCallback() const {
    return [to = answer] { to->Finish(grpc::Status::OK); };
  }

  ServerCall& context;
  const Request& request;
  Response* response;
  UnaryResponder* answer;
};

class Service {
 public:
  using Handler = std::function<void(ServerCall&)>;
  using Handlers = std::map<std::string, Handler>;

  virtual ~Service() = default;
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  // By "/package.Service/Method".
  const Handlers& handlers() const { return handlers_; }

  // Replaces each handler by the one that `wrap` returns for it.
  void WrapHandlers(const std::function<Handler(const Method&, Handler)>& wrap);

 protected:
  // `name` is the full name of the service. `memory_max` is the value of --memory-max.
  explicit Service(std::string name, size_t memory_max = kMemoryMaxDefault)
      : name_(std::move(name)), memory_max_(memory_max) {}

  // A method with one request and one response. `serve` is called as
  // `serve(const ServedCall<Request, Response>&, size_t parsed_bytes)`.
  template <typename Request, typename Response, typename Serve>
  void AddUnary(const char* name, Serve serve) {
    AddExchanges(name, *Request::descriptor(), {Exchanges<Request, Response>(serve)});
  }

  // The same for a member function of `self`.
  template <typename Self, typename Request, typename Response>
  void AddUnary(const char* name, Self* self,
                void (Self::*serve)(const ServedCall<Request, Response>&)) {
    AddUnary<Request, Response>(name, Bound(self, serve));
  }

  // A bidirectional stream of request/response pairs. `serve` handles them one at a time.
  template <typename Self, typename Request, typename Response>
  void AddRequestResponseStream(const char* name, Self* self,
                                void (Self::*serve)(const ServedCall<Request, Response>&)) {
    AddExchanges(name, *Request::descriptor(),
                 {Exchanges<Request, Response>(Bound(self, serve)), /*streaming=*/true});
  }

  // Both of the above, for a handler that parses its requests itself.
  void AddExchanges(const char* name, const google::protobuf::Descriptor& request,
                    ExchangeMethod method);

  // A method with one request and a stream of responses. `serve` is called as
  // `serve(ServerCall&, const ParsedRequest<Request>&)`, and makes a Reactor (server_call.h) or
  // ends the call.
  template <typename Request, typename Serve>
  void AddResponseStream(const char* name, Serve serve) {
    const RequestParser& parser = CheckNoMemoryBudget(ParserFor(name, *Request::descriptor()));
    Register(parser, [&parser, serve](ServerCall& call) {
      ReadRequest(call, [&parser, &call, serve](grpc::ByteBuffer* wire) {
        const auto parsed = std::make_shared<ParsedRequest<Request>>();
        call.Keep(parsed);
        const RequestReader reader(parser, call.caller().get());
        const auto error = reader.Parse(wire, &parsed->request, &parsed->parsed_bytes);
        if (error.has_value()) {
          call.Finish(error->ToGrpc());
        } else {
          serve(call, *parsed);
        }
      });
    });
  }

  // A method with a stream of requests, or any other method whose handler decides when a request
  // is read. `serve` is called as `serve(ServerCall&, const RequestReader&)`, and makes a reactor.
  template <typename Request, typename Serve>
  void AddRequestStream(const char* name, Serve serve) {
    const RequestParser& parser = ParserFor(name, *Request::descriptor());
    Register(parser, [&parser, serve](ServerCall& call) {
      serve(call, RequestReader(parser, call.caller().get()));
    });
  }

  // A method that responds without reading its request. `serve` is called as `serve(ServerCall&)`,
  // and returns the response.
  template <typename Request, typename Serve>
  void AddUnaryIgnoringRequest(const char* name, Serve serve) {
    Register(ParserFor(name, *Request::descriptor()), [serve](ServerCall& call) {
      grpc::ByteBuffer response = Serialized(serve(call));
      call.Close(&response, grpc::Status::OK);
    });
  }

 private:
  template <typename Request, typename Response, typename Function>
  class ParsedExchange final : public Exchange {
   public:
    explicit ParsedExchange(const Function& serve) : serve_(serve) {}

    std::optional<CallError> Parse(const RequestReader& reader, absl::string_view wire,
                                   size_t* parsed_bytes) override {
      return reader.Parse(wire, &request_, parsed_bytes);
    }

    void Serve(ServerCall& call, size_t parsed_bytes, UnaryResponder* answer) override {
      serve_(ServedCall<Request, Response>{call, request_, &response_, answer}, parsed_bytes);
    }

    grpc::ByteBuffer TakeResponse(const RequestReader& reader) override {
      if constexpr (std::is_same_v<Response, grpc::ByteBuffer>) {
        grpc::ByteBuffer taken;
        taken.Swap(&response_);
        return taken;
      } else {
        reader.Complete(&response_);
        return Serialized(response_);
      }
    }

   private:
    const Function& serve_;
    Request request_;
    Response response_;
  };

  template <typename Request, typename Response, typename Serve>
  static auto Exchanges(Serve serve) {
    return [serve] { return std::make_unique<ParsedExchange<Request, Response, Serve>>(serve); };
  }

  template <typename Self, typename Call>
  static auto Bound(Self* self, void (Self::*serve)(const Call&)) {
    return [self, serve](const Call& call, size_t /*parsed_bytes*/) { (self->*serve)(call); };
  }

  const RequestParser& ParserFor(const char* name, const google::protobuf::Descriptor& request);
  // Checks that the requests of the method may be read without a wait for memory.
  static const RequestParser& CheckNoMemoryBudget(const RequestParser& parser);
  void Register(const RequestParser& parser, Handler handler);

  const std::string name_;
  const size_t memory_max_;
  std::list<RequestParser> parsers_;
  std::list<ExchangeMethod> methods_;
  Handlers handlers_;
};

}  // namespace quorum
