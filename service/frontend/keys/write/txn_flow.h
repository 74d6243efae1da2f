// Gets a write of keys committed at most once, whichever nodes lead meanwhile
// (docs/internals/keys.md, "Stamps").
//
// A write has the stamp of its client, or one of this node. Only a stamped attempt is repeated
// after an unknown outcome. From then on, the only refusals are a version that has changed and an
// owner that was replaced. Any other error is reported as unknown.
//
// Thread: a poller, and then any, one step at a time.

#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>

#include "quorum/v1/commit.pb.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/write/expiry.h"
#include "service/frontend/keys/write/stamp_slots.h"
#include "service/frontend/keys/write/turns.h"
#include "service/frontend/keys/write/txn.h"
#include "service/frontend/routing/call_options.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {

// The objects that all writes of keys on a node share. Must outlive the gRPC server.
struct TxnParts {
  explicit TxnParts(const std::shared_ptr<KeyTables>& key_tables);

  KeyTables& tables;
  const std::shared_ptr<Turns> turns;
  const std::shared_ptr<Expiry> expiry;
  StampSlots slots;
  // See KeyStats.
  std::atomic<uint64_t> repeated_writes = 0;
  std::atomic<uint64_t> unstamped_writes = 0;
  std::atomic<uint64_t> unknown_unstamped_writes = 0;
};

struct KeyWrite {
  Txn txn;
  UnaryDone<v1::CommitResponse> done;
  // Only for a Commit.
  std::optional<ProducerStamp> stamp = std::nullopt;
  bool retry = false;
  OffsetAndEpoch committed_before = {};
};

void StartTxn(TxnParts& shared, const CallOptions& options, KeyWrite write);

}  // namespace quorum::frontend
