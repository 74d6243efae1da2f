// The state of the certificates and keys of a node with TLS, for its metrics.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace quorum::server {

struct CredentialStats {
  // A file holds something that the node has refused.
  bool stale = false;
  // By path: the earliest end of a certificate in the file, in seconds since the Unix epoch.
  std::map<std::string, int64_t> ends;
};

}  // namespace quorum::server
