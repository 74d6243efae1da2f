// CheckLeaderReach asks a node whether it reaches a leader.
//
// A node that is cut off from its peers holds a change until the deadline. The client cannot take
// the change elsewhere meanwhile, because it might then be made twice. So it first sends a short
// read along the same path.
//
// Thread: the event loop's.

#pragma once

#include <functional>
#include <optional>

#include "base/time.h"
#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/event_loop.h"
#include "client/partition_name.h"

namespace quorum::client {

// Without a partition, the leader is the controller. `done` runs once, within `time_max`. An error
// that is no outage, such as a denial, passes the check, because the caller needs the change's own.
void CheckLeaderReach(EventLoop& loop, NodeStubs& node,
                      const std::optional<PartitionName>& partition, Duration time_max,
                      std::function<void(bool passed)> done);

}  // namespace quorum::client
