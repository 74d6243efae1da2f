// The state of the certificates and keys of a node with TLS, and how it has judged its callers.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "service/base/tls/certificate.h"

namespace quorum::server {

struct CredentialStats {
  // Each names a file that the node has refused, or that lacks a host, and says why.
  std::vector<std::string> faults;
  tls::Validities validities;
  // Why the node has refused the credentials of callers in the last minutes.
  std::vector<std::string> refusals;
  // By the value of their label.
  std::map<std::string, uint64_t> decisions;
  std::map<std::string, uint64_t> plaintext_calls;
};

}  // namespace quorum::server
