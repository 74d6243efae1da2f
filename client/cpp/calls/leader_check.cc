#include "client/cpp/calls/leader_check.h"

#include <memory>
#include <utility>

#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/grpc_time.h"
#include "client/cpp/calls/learn.h"

namespace quorum::client {
namespace {

bool IsOutageCode(int code) {
  return code == google::rpc::UNAVAILABLE || code == google::rpc::DEADLINE_EXCEEDED ||
         code == google::rpc::CANCELLED;
}

bool ShowsLeader(const v1::DescribeClusterResponse& response) {
  return response.node_id() == response.controller_id();
}

bool ShowsLeader(const v1::ListOffsetsResponse& response) {
  const std::optional<Error> error = EntryError(response);
  return !error.has_value() || !IsOutageCode(error->code);
}

template <typename Response, typename Request>
void AskForLeader(EventLoop& loop, NodeStubs& node, const Request& request, Duration time_max,
                  std::function<void(bool)> done) {
  struct Asking {
    grpc::ClientContext context;
    // Lies in memory that belongs to `context`.
    std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader;
    Response response;
    grpc::Status status;
  };
  const auto call = std::make_shared<Asking>();
  call->context.set_deadline(TimeSpan(time_max));
  call->reader = PrepareCall(node, &call->context, request, loop.queue());
  call->reader->StartCall();
  const auto finish = [call, done = std::move(done)](bool) {
    const grpc::Status& status = call->status;
    done(status.ok() ? ShowsLeader(call->response) : !IsOutageCode(status.error_code()));
  };
  call->reader->Finish(&call->response, &call->status, EventLoop::Tag(finish));
}

}  // namespace

void CheckLeaderReach(EventLoop& loop, NodeStubs& node,
                      const std::optional<PartitionName>& partition, Duration time_max,
                      std::function<void(bool)> done) {
  if (!partition.has_value()) {
    return AskForLeader<v1::DescribeClusterResponse>(loop, node, v1::DescribeClusterRequest(),
                                                     time_max, std::move(done));
  }
  v1::ListOffsetsRequest request;
  // The node may be a leader that does not know yet that it is cut off.
  request.set_linearizable(true);
  v1::ListOffsetsRequest::Topic* const topic = request.add_topics();
  topic->set_topic(partition->topic);
  topic->add_partitions(partition->index);
  AskForLeader<v1::ListOffsetsResponse>(loop, node, request, time_max, std::move(done));
}

}  // namespace quorum::client
