// Holders: the names that a user may ask a certificate for.
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/quorumctl/cli/security_commands.h"

namespace quorum::client::quorumctl {

bool IsIpAddress(const std::string& host);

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
