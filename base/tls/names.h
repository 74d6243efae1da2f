// A certificate's common names and subject alternative names, and the node ids that they
// authenticate.
//
// Thread: plain values.

#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "base/ids.h"

namespace quorum::tls {

// The bytes as the certificate has them: a name may hold NUL and other control characters.
struct Names {
  // Active Directory writes several, such as CN=Users and CN=billing.
  std::vector<std::string> common_names;
  std::vector<std::string> uris;
  std::vector<std::string> dns_names;
  // As text, such as 127.0.0.1 or ::1.
  std::vector<std::string> ip_addresses;
};

// The node ids that the holder of a certificate may claim.
struct AllowedNodeIds {
  bool Fits(NodeId node) const {
    return every_node || std::find(nodes.begin(), nodes.end(), node) != nodes.end();
  }

  // The certificate has a name that all nodes share.
  bool every_node = false;
  std::vector<NodeId> nodes;
};

}  // namespace quorum::tls
