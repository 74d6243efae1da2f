// The first step of a linearizable read: the leader proves that it leads, and names its high
// watermark. Any replica that has reached this offset may then serve the read. The question leaves
// with the scheduler's next turn, and the readers that come until then share it.
//
// Thread: any. `done` runs exactly once, perhaps on the thread of a shard.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <string>

#include "base/ids.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

// With OK, the offset covers every record whose append was acknowledged before the question.
using WatermarkDone = std::function<void(const grpc::Status&, Offset)>;

// Asks the leader of `partition`, whose topic has the name `topic`. It asks other nodes even if
// `options` forbid forwarding. After `options.cancelled` has returned true, `parts` is not used.
void AskLeaderWatermark(ClientParts& parts, CallOptions options, std::string topic,
                        PartitionId partition, WatermarkDone done);

}  // namespace quorum::frontend
