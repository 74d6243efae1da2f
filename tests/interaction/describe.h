// Describes each message and effect in one line of text, which is the same on every machine.
// Replicas are shown by node id, times in milliseconds, positions as offset@epoch, and absent
// values as `-`.
//
// Thread: any.

#pragma once

#include <string>

#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/replica.h"
#include "tests/interaction/cluster.h"

namespace quorum::interaction {

std::string Describe(MonoTime instant);
// Only the kind of a message, for the headline of its delivery.
std::string KindOf(const Body& body);
std::string Describe(const Body& body);
// Empty for sends and replies, because they are described as messages.
std::string Describe(const raft::Effect& effect);
std::string DescribeStatus(const raft::Replica& replica);
std::string Describe(const std::vector<raft::BatchSummary>& log);

}  // namespace quorum::interaction
