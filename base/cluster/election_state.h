// ElectionState: the facts about elections that a replica must remember across a restart (KIP-595;
// docs/internals/protocol.md, "Election state"). Leader and vote belong to the one epoch in it.
// Both are cleared when the epoch rises.
//
// Thread: a plain value.

#pragma once

#include <optional>
#include <ostream>

#include "base/ids.h"

namespace quorum {

struct ElectionState {
  // The highest epoch that this replica has adopted, even if nobody leads it.
  Epoch epoch;
  // The leader of `epoch`, if this replica knows it.
  std::optional<ReplicaKey> leader;
  // The replica that this one has voted for in `epoch`, if any.
  std::optional<ReplicaKey> voted;
  // Present while the replica lacks records that it may have acknowledged, because it has given up
  // its log. It judges candidates by this end, and does not campaign. The promise outlives the
  // epoch. An offset of kOffsetLimit stands for all records of that epoch.
  std::optional<OffsetAndEpoch> promised_end = std::nullopt;
  // The partition was recovered without this replica, and `epoch` is of that later generation
  // (generation.h). The replica stays quarantined until it gives up its log.
  bool superseded = false;

  bool operator==(const ElectionState&) const = default;
};

inline std::ostream& operator<<(std::ostream& out, const ElectionState& state) {
  out << "epoch=" << state.epoch << " leader=";
  if (state.leader.has_value()) {
    out << *state.leader;
  } else {
    out << "none";
  }
  if (state.promised_end.has_value()) out << " promised_end=" << *state.promised_end;
  if (state.superseded) out << " superseded";
  out << " voted=";
  if (state.voted.has_value()) return out << *state.voted;
  return out << "none";
}

}  // namespace quorum
