// The bootstrap rule: what a founder (the node that may bootstrap the cluster) with a blank data
// directory does next (docs/operations/bootstrap.md).
//
// A blank directory may be the first of a new cluster, or the replacement of a lost one. A second
// bootstrap would begin an empty history under the old name. So the founder needs proof that there
// is no cluster, and silence is no proof.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "service/base/ids.h"

namespace quorum::server {

// The answer from one address.
struct ProbeResult {
  enum class Kind {
    // No node of this cluster has answered the probe.
    kSilent,
    kNeverJoined,
    kJoined,
  };

  std::string address;
  Kind kind = Kind::kSilent;
  // The node that has answered.
  NodeId node = NodeId(0);
  // Why it counts as silent.
  std::string failure = {};
};

// The answer of the apiserver about the marker.
struct MarkerState {
  enum class Kind { kUnknown, kAbsent, kPresent };

  // Of the ConfigMap.
  std::string name;
  Kind kind = Kind::kUnknown;
  // The directory that has made the marker; zero if the marker names none.
  DirectoryId directory = {};
  // Why it is unknown.
  std::string failure = {};
};

struct BootstrapEvidence {
  // All of them must answer.
  std::vector<ProbeResult> required_peers;
  // These may veto, but their silence does not matter.
  std::vector<ProbeResult> others;
  // Absent if the cluster keeps no marker.
  std::optional<MarkerState> mark;
  // The id under which this directory has tried to make the marker; zero if it has not.
  DirectoryId claimed;
};

struct BootstrapStep {
  enum class Kind { kWait, kJoin, kCreateMarker, kBootstrap };

  Kind kind = Kind::kWait;
  // For the log.
  std::string why;
};

BootstrapStep DecideBootstrap(const BootstrapEvidence& evidence);

}  // namespace quorum::server
