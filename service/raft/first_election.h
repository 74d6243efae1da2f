// The extra time for the first election of a partition. The partitions of a new topic elect
// together, so each of their messages queues behind those of the others. A replica that gave up in
// that time would depose a leader that has just won.
//
// Thread: a pure function.

#pragma once

#include <cstddef>

#include "service/base/time.h"
#include "service/raft/event.h"
#include "service/raft/state.h"

namespace quorum::raft {

// How much longer a replica waits for the outcome of an election that `event` shows to it, if
// `replica_count` replicas share its queue. A replica with records gets no extra time, because its
// clients are waiting.
Duration FirstElectionPatience(const State& state, const Event& event, size_t replica_count);

}  // namespace quorum::raft
