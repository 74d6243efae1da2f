// ClientService is the base of the services for clients. In addition to the checks of Service, it
// charges a large request to the memory budget, and reads the options of each call. So a handler
// only checks the fields of its own request:
//
//   void ServeDescribeTopic(const ClientCall<v1::DescribeTopicRequest, ...>& call) {
//     ...
//     call.Finish(grpc::Status::OK);
//   }
//   Add("DescribeTopic", ServeDescribeTopic);
//
// Thread: as Service.

#pragma once

#include <cstddef>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/service.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// A unary call of a client, with its options.
template <typename Request, typename Response>
struct ClientCall : ServedCall<Request, Response> {
  // Returns a completion that finishes the call with its arguments.
  std::function<void(const grpc::Status&, Response)> Reply() const {
    return [to = this->answer, into = this->response](const grpc::Status& status, Response result) {
      *into = std::move(result);
      to->Finish(status);
    };
  }

  ClientParts& parts;
  CallOptions options;
};

class ClientService : public Service {
 protected:
  // `parts` must outlive the gRPC server.
  ClientService(std::string name, ClientParts& parts)
      : Service(std::move(name), parts.limits.memory_max), parts_(parts) {}

  template <typename Request, typename Response>
  void Add(const char* name, void (*serve)(const ClientCall<Request, Response>&)) {
    AddCall<Request, Response>(name, serve);
  }

  template <typename Request, typename Response, typename Serve>
  void AddCall(const char* name, Serve serve) {
    AddUnary<Request, Response>(
        name, [this, serve](const ServedCall<Request, Response>& served, size_t parsed_bytes) {
          auto options = this->Enter(served.context, served.request, parsed_bytes);
          if (!options) return served.Fail(options.error());
          serve(ClientCall<Request, Response>{served, parts_, *std::move(options)});
        });
  }

  // For a method with a stream of responses. The handler creates the object that writes them.
  template <typename Request, typename Serve>
  void AddStream(const char* name, Serve serve) {
    AddResponseStream<Request>(
        name, [this, serve](ServerCall& context, const ParsedRequest<Request>& parsed) {
          const auto options = this->Enter(context, parsed.request, parsed.parsed_bytes);
          if (!options) return context.Finish(options.error().ToGrpc());
          serve(parsed.request, *options);
        });
  }

  // The checks of AddCall, for a request that has its options in an inner message.
  template <typename Request>
  std::expected<CallOptions, CallError> Enter(ServerCall& context, const Request& request,
                                              size_t parsed_bytes) {
    auto options = ReadOptions(parts_, context, request);
    if (!options) return std::unexpected(options.error().Refused());
    if (parsed_bytes <= kFreeBytesMax) return options;
    // Not charged to the appends' pool, because queued appends would leave nothing of it.
    MemoryBudget::Charge charge =
        parts_.memory.Take(MemoryUse::kRecords, kRequestCopies * parsed_bytes);
    if (!charge) {
      return std::unexpected(
          Throttled(ThrottleCause::kCallMemory, "this node has no memory left for long requests")
              .Refused());
    }
    context.Keep(Share(std::move(charge)));
    return options;
  }

  ClientParts& parts_;

 private:
  // Smaller requests are not charged, because gRPC holds about as much for each open call.
  static constexpr size_t kFreeBytesMax = 64 << 10;
};

}  // namespace quorum::frontend
