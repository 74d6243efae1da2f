#include "client/key_stub.h"

#include <utility>

#include "client/calls.h"
#include "client/quorum_client.h"

namespace quorum::client {

Result<std::unique_ptr<v1::KeyService::Stub>> NewKeyStub(const QuorumClient& client,
                                                         const CallOptions& options) {
  using Request = v1::DescribeClusterRequest;
  using Response = v1::DescribeClusterResponse;
  std::shared_ptr<grpc::Channel> channel;
  UnaryCall<Request, Response>::Steps steps;
  steps.prepare = [&channel](NodeStubs& node, grpc::ClientContext* context, const Request& request,
                             grpc::CompletionQueue* queue) {
    channel = node.channel;
    return PrepareCall(node, context, request, queue);
  };
  Request request;
  request.set_no_forward(true);
  const Result<Response> answer =
      Call<Request, Response>(client.core(), {CallKind::kRead, std::nullopt, options},
                              std::move(request), std::move(steps));
  if (!answer.ok()) return answer.error();
  return v1::KeyService::NewStub(channel);
}

}  // namespace quorum::client
