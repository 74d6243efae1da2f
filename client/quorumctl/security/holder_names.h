// Checks the names that `quorumctl certs` puts into a certificate.
//
// Thread: any.

#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorum::client::quorumctl {

// Reads lists of DNS names and IP addresses. A name may begin with "*.", and an IPv6 address may
// stand in brackets.
absl::StatusOr<std::vector<std::string>> ParseHosts(const std::vector<std::string>& lists);

// Empty if the name can be a common name, a principal and a directory next to those of the nodes.
std::string FindClientNameFault(const std::string& name);

}  // namespace quorum::client::quorumctl
