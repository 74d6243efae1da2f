// Client appends. A step gives the offsets at once; nothing is collected or delayed first. The
// records of one append are one batch, at consecutive offsets, all or nothing. Each append has
// exactly one outcome: refused, committed or unknown (docs/internals/architecture.md, "The wire").
//
// Thread: the shard thread of the partition.

#pragma once

#include "base/ids.h"
#include "service/raft/state.h"

namespace quorum::raft {

void OnAppend(State& state, const AppendRequested& event, StepContext& context);

// Reports the appends as committed whose last record is below `high_watermark`.
void AcknowledgeAppends(Leader& leader, Epoch epoch, Offset high_watermark, StepContext& context);

// Answers the callers that a former leader has kept waiting: NOT_LEADER to every parked Fetch, and
// *unknown* to every append that is in the log but not committed. `state` has its new role already.
void SettleLostLeadership(const State& state, const Leader& old, StepContext& context);

}  // namespace quorum::raft
