// The bootstrap rule: what a founder (the node that may bootstrap the cluster) with a blank data
// directory does next (docs/operations/install.md, "The bootstrap rule").
//
// A blank directory may be the first of a new cluster, or the replacement of a lost one. A second
// bootstrap would begin an empty history under the old name. So the founder needs proof that there
// is no cluster, and a peer that does not respond is no proof.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"

namespace quorum::server {

// The result of asking one address whether its node has ever joined the cluster (peer_probe.h).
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

// What the Kubernetes apiserver says about the marker, a ConfigMap which records that the cluster
// has been bootstrapped (marker.h).
struct MarkerState {
  enum class Kind { kUnknown, kAbsent, kPresent };

  // Of the ConfigMap.
  std::string name;
  Kind kind = Kind::kUnknown;
  // The id of the data directory that has created the marker; zero if the marker names none.
  DirectoryId directory = {};
  // Why it is unknown.
  std::string failure = {};
};

struct BootstrapEvidence {
  // All of them must answer.
  std::vector<ProbeResult> required_peers;
  // These need not respond, but one that has joined prevents the bootstrap.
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
