// The state of the certificates and keys of a node with TLS, and how it has judged its callers.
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
  // By the value of their label.
  std::map<std::string, uint64_t> decisions;
  std::map<std::string, uint64_t> plaintext_calls;
};

}  // namespace quorum::server
