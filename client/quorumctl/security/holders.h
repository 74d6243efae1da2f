// The subjects for which a user may request a certificate.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorum::client::quorumctl {

// The owner of a certificate.
struct Holder {
  // The name of a client. Empty: a node.
  std::string client = {};
  // 0: all nodes.
  int32_t node = 0;
  // The DNS names and IP addresses of a node. Empty: those of the certificate that is renewed.
  std::vector<std::string> hosts = {};
};

// Reads lists of DNS names and IP addresses. A name may begin with "*.", and an IPv6 address may
// stand in brackets.
absl::StatusOr<std::vector<std::string>> ParseHosts(const std::vector<std::string>& lists);

// Reads ID=HOST,HOST.
absl::StatusOr<Holder> ParseNodeHolder(const std::string& text);

// Empty if the name can be a common name, a principal and a folder beside those of the nodes.
std::string FindClientNameFault(const std::string& name);

// The holder's folder and common name: "node-1", "nodes", or the name of the client.
std::string HolderName(const Holder& holder);

}  // namespace quorum::client::quorumctl
