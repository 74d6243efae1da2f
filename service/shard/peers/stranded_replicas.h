// A replica outside the voter set may be stranded in a higher epoch than its leader. It cannot go
// back, so the voters must follow it. They do so only for a replica that they know, because a
// stranger must not end a leadership. But the plan forgets a replica that was removed, and never
// names most observers of `__metadata`.
//
// Thread: the shard thread.

#pragma once

#include "base/ids.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

// Makes the sender known to the replica, if its directory has registered and `epoch` is higher.
void VouchForSender(const ShardContext& context, const HostedReplica& hosted,
                    const ReplicaKey& sender, Epoch epoch, Steps& steps);

}  // namespace quorum::shard
