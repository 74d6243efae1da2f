// The bootstrap marker: a Kubernetes ConfigMap which records that the cluster has been
// bootstrapped. It outlives all volumes, so that their loss does not lead to a second, empty
// bootstrap.
//
// Thread: any. The calls block.

#pragma once

#include <string>

#include "absl/status/status.h"
#include "base/ids.h"
#include "base/net/address.h"
#include "service/server/founding/rule.h"

namespace quorum::server {

struct MarkerLocation {
  // Of the ConfigMap.
  std::string name;
  Address apiserver;
  // Holds the files token, ca.crt and namespace.
  std::string account_dir;
};

MarkerState ReadMarker(const MarkerLocation& place);

// Creates the marker atomically. ALREADY_EXISTS if there is one. After any other error, the marker
// may have been made.
absl::Status CreateMarker(const MarkerLocation& place, const std::string& cluster_id,
                          DirectoryId directory);

}  // namespace quorum::server
