// The decision of `quorumctl node prepare-stop`: may this node stop now?
//
// A node must wait only if waiting can make its stop safer. So it need not wait for a partition
// that is too small to survive any stop, or that has lost its majority already. And it need not
// wait if all nodes are about to stop.
//
// The leaders notice a lost voter only after seconds, and cannot know that one is about to stop. So
// a voter counts only if its node also answers a direct probe, and has not begun to stop. Of two
// nodes that both want to stop, the one with the higher id goes first.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/quorumctl/cluster/status_rows.h"

namespace quorum::client::quorumctl {

// The state that another node reports to a probe, ordered from running to down.
enum class PeerStopState { kStays, kWantsToStop, kStops, kDown };
// By node id, without the drained nodes.
using PeerStopStates = std::map<int32_t, PeerStopState>;

struct PeerStopView {
  PeerStopStates states;
  // The nodes whose state no authorized caller has set. Anyone could have set it through the HTTP
  // port, so it may delay a stop, but must not allow one.
  std::set<int32_t> unauthorized = {};
};

struct StopVerdict {
  // The partitions that would lose their majority. The node may stop if there is none.
  std::vector<std::string> partitions;
  // One human-readable sentence, even if the node may stop.
  std::string why;
  // True if the node should move its replicas away. If somebody lowers the number of pods without a
  // drain, the pods with higher ordinals do not return, and only a move lets this one stop safely.
  bool drain = false;
};

// `rows` has one entry per partition. One without a leader must list its assigned replicas in
// `target_replicas`.
StopVerdict JudgeStop(int32_t self, const ClusterDescription& cluster,
                      const std::vector<StatusRow>& rows, const PeerStopView& around);

}  // namespace quorum::client::quorumctl
