// The channels of the load generator. Each one has its own connection. Otherwise many calls to one
// node would share one HTTP/2 connection and wait for each other there.
//
// Thread: any.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::bench {

using Channels = std::vector<std::shared_ptr<grpc::Channel>>;

// Makes channels without a limit on message sizes. The first calls open the connections.
Channels MakeChannels(const std::string& address, size_t count);

// Lets the call fail after `time_max`.
void SetDeadline(grpc::ClientContext* context, Duration time_max);

}  // namespace quorum::bench
