// Executes a Txn at the leader of its partition:
//
//   1. Refresh the table, and check the conditions.
//   2. If they hold, append on condition that their keys are unchanged since the table's position.
//      The commit proves that, so a success needs no ReadIndex.
//   3. If they do not hold, or the log refuses the append, catch up with a ReadIndex and begin
//   again.
//   4. A condition that is false at or above a ReadIndex of this call has failed.
//
// So no refusal is spurious. An append whose outcome is unknown is never repeated.
//
// Thread: a poller, and then any, one step at a time.

#pragma once

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/expiry.h"
#include "service/frontend/keys/key_tables.h"
#include "service/frontend/keys/txn.h"
#include "service/frontend/routing/call_options.h"
#include "service/rpc/peer_calls.h"

namespace quorum::transport {

void StartTxn(KeyTables& tables, Expiry& expiry, const CallOptions& options, Txn txn,
              UnaryDone<v1::TxnResponse> done);

}  // namespace quorum::transport
