// Answers DescribeQuorum page by page, because the quorums of 10,000 partitions exceed the 4 MiB
// that a stock client takes. A request without `page_size` gets the whole answer.
//
// A token names a place in the request: the index of a topic, and how many of its partitions the
// caller has. So the server keeps no state, and any node can give the next page.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// CheckTopics must have accepted `request`. It and `response` must live until `done` has run.
void DescribeQuorumPage(ClientParts& parts, const v1::DescribeQuorumRequest& request,
                        const CallOptions& options, v1::DescribeQuorumResponse* response,
                        std::function<void(const grpc::Status&)> done);

}  // namespace quorum::transport
