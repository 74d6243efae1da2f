// NodeSecurity holds the certificates of a node that has --tls-dir, and reads their files again.
//
// Thread: Watch before Start, both from the owner's; the rest from any.

#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "service/base/tls/certificate.h"
#include "service/transport/common/security_config.h"

namespace quorum::server {

class NodeSecurity {
 public:
  const transport::SecurityConfig& config() const;

  // Gives the content of --jwt-keys-file to `take`: at once, and on the reloading thread after each
  // change. If `take` fails, it must keep its keys. The node then warns and counts as stale.
  void WatchJwtKeys(std::function<absl::Status(const std::string&)> take);

  // The validity that ends first, among all certificates and CAs in use.
  tls::Validity FirstToEnd() const;
};

}  // namespace quorum::server
