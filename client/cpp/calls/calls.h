// The unary calls of the library: how each RPC is made, and two ways to make a call. StartCall
// returns at once, Call waits for the result.
//
// Thread: StartCall and Call from any, the rest on the event loop's.

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/learn.h"
#include "client/cpp/calls/unary_call.h"
#include "client/cpp/calls/waiter.h"
#include "quorum/v1/admin.pb.h"
#include "quorum/v1/lead.pb.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// Makes each gRPC call. There is one overload per request type, so that StepsOf can be a template.
#define QUORUM_PREPARE(Call, stub)                                                         \
  inline std::unique_ptr<grpc::ClientAsyncResponseReader<v1::Call##Response>> PrepareCall( \
      NodeStubs& node, grpc::ClientContext* context, const v1::Call##Request& request,     \
      grpc::CompletionQueue* queue) {                                                      \
    return node.stub->PrepareAsync##Call(context, request, queue);                         \
  }
QUORUM_PREPARE(Append, log)
QUORUM_PREPARE(InitProducer, log)
QUORUM_PREPARE(ListOffsets, log)
QUORUM_PREPARE(Read, log)
QUORUM_PREPARE(Get, log)
QUORUM_PREPARE(DescribeOwners, lead)
QUORUM_PREPARE(CreateTopic, admin)
QUORUM_PREPARE(DeleteTopic, admin)
QUORUM_PREPARE(AlterTopic, admin)
QUORUM_PREPARE(TrimTopic, admin)
QUORUM_PREPARE(UpgradeCluster, admin)
QUORUM_PREPARE(RefillReplica, admin)
QUORUM_PREPARE(AlterQuorum, admin)
QUORUM_PREPARE(AddVoter, admin)
QUORUM_PREPARE(RemoveVoter, admin)
QUORUM_PREPARE(DrainNode, admin)
QUORUM_PREPARE(RemoveNode, admin)
QUORUM_PREPARE(ElectLeader, admin)
QUORUM_PREPARE(ListTopics, admin)
QUORUM_PREPARE(DescribeTopic, admin)
QUORUM_PREPARE(DescribeQuorum, admin)
QUORUM_PREPARE(DescribeCluster, admin)
QUORUM_PREPARE(AlterAccess, admin)
QUORUM_PREPARE(DescribeAccess, admin)
QUORUM_PREPARE(DescribeCaller, admin)
QUORUM_PREPARE(DescribeNode, admin)
#undef QUORUM_PREPARE

// Tells the server in the request how much time it may take. For requests with a field `timeout`.
template <typename Request>
void SetTimeout(Request* request, Duration timeout) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(timeout);
  request->mutable_timeout()->set_seconds(seconds.count());
  request->mutable_timeout()->set_nanos(static_cast<int32_t>((timeout - seconds).count()));
}

template <typename Request, typename Response>
typename UnaryCall<Request, Response>::Steps StepsOf(
    std::function<void(Result<Response>)> done = nullptr) {
  typename UnaryCall<Request, Response>::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, const Request& request,
                     grpc::CompletionQueue* queue) {
    return PrepareCall(node, context, request, queue);
  };
  steps.done = std::move(done);
  return steps;
}

// Starts the call, and passes its result to `steps.done`. The client must still exist.
template <typename Request, typename Response, typename Flow = UnaryCall<Request, Response>>
void StartCall(const std::shared_ptr<ClientCore>& core, CallSettings settings, Request request,
               typename UnaryCall<Request, Response>::Steps steps) {
  const bool posted =
      core->loop.Post([&core = *core, settings = std::move(settings), request = std::move(request),
                       steps = std::move(steps)]() mutable {
        std::make_shared<Flow>(core, std::move(settings), std::move(request), std::move(steps))
            ->Start();
      });
  CHECK(posted) << "a call on a client that was destroyed";
}

// Makes the call and waits for its result. Must not run on the event loop's thread.
template <typename Request, typename Response, typename Flow = UnaryCall<Request, Response>>
Result<Response> Call(const std::shared_ptr<ClientCore>& core, CallSettings settings,
                      Request request, typename UnaryCall<Request, Response>::Steps steps) {
  CHECK(!core->loop.OnLoopThread()) << "a callback may not block";
  Waiter<Result<Response>> waiter;
  // Runs on the loop's thread.
  steps.done = [&waiter, &cache = core->cache](Result<Response> answer) {
    if (answer.ok()) Learn(answer.value(), &cache);
    waiter.Give(std::move(answer));
  };
  StartCall<Request, Response, Flow>(core, std::move(settings), std::move(request),
                                     std::move(steps));
  return waiter.Take();
}

// The steps of ListOffsets. If an entry has an error that may pass, the client asks again.
UnaryCall<v1::ListOffsetsRequest, v1::ListOffsetsResponse>::Steps ListOffsetsSteps(
    std::function<void(Result<v1::ListOffsetsResponse>)> done = nullptr);

// Asks for the nodes' addresses if the client knows the id of the partition's leader but not its
// address.
void RefreshNodes(ClientCore& core, const PartitionName& partition);
// Asks for them in any case, but at most once a second.
void AskForNodes(ClientCore& core);

}  // namespace quorum::client
