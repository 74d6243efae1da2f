// Conditions of appends. A client may append on condition that nobody else has written in the
// meantime, or that a particular leader epoch still lasts. The functions compare such an append
// with the committed log: may it be in the log where it is, and was it right to refuse it?
// ClientOracle and ProducerOracle both use them.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/oracles/replica_log.h"

namespace quorum::sim {

// The leader must refuse the append if one of these does not hold.
struct AppendConditions {
  // The log reaches this offset, and holds no client record at or above it.
  std::optional<Offset> expected_offset;
  // The leader that appends leads this epoch.
  std::optional<Epoch> leader_epoch;
  // Only records with a key of the append must break `expected_offset`.
  bool same_keys = false;

  bool any() const { return expected_offset.has_value() || leader_epoch.has_value(); }
};

// Returns why an append with these conditions, written in `epoch`, must not be at `base_offset` of
// the committed log; empty if it may be there. The first writer wins: of all appends that expect
// the same offset, at most one is in the log.
std::string WhyNotThere(const AppendConditions& conditions, const ReplicaLog& committed,
                        Offset base_offset, Epoch epoch);

// `result` refused an append because the log did not end at the `expected` offset. Returns why that
// is wrong; empty if it is right.
std::string WhyNoMismatch(Offset expected, const ReplicaLog& committed,
                          const shard::AppendResult& result);

}  // namespace quorum::sim
