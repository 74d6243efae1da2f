// One attempt of a Txn on this node, if it leads the partition:
//
//   1. Refresh the table, and check the conditions.
//   2. If they hold, append on condition that their keys are unchanged since the table's position.
//      The commit proves that, so a success needs no ReadIndex.
//   3. If they do not hold, or the log refuses the append, catch up with a ReadIndex and begin
//      again.
//   4. A condition that is false at or above a ReadIndex of this attempt has failed, unless the log
//      has the stamp. An earlier attempt may be what has made it false.
//
// So no refusal is spurious. With TURN_YIELD, a queue for the key (turns.h) counts as a false
// condition. The shard judges `if_owner`, at the append or at the lookup of the stamp.
//
// Thread: any, one step at a time.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <optional>

#include "quorum/v1/commit.pb.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/write/turns.h"
#include "service/frontend/keys/write/txn.h"
#include "service/frontend/routing/call_options.h"

namespace quorum::frontend {

// The references must live until `done` has run.
struct TxnAttempt {
  const CallOptions& options;
  const FoundPartition& partition;
  const Txn& txn;
  std::optional<ProducerStamp> stamp;
  // Both as in shard::AppendCall.
  bool retry = false;
  OffsetAndEpoch committed_before;
  // Gets what a leader would answer to a Commit.
  UnaryDone<v1::CommitResponse> done;
};

void StartAttempt(KeyTables& tables, Turns& turns, TxnAttempt attempt);

}  // namespace quorum::frontend
