// Plain TCP connections to single addresses, for diagnosis.
//
// Thread: the main thread.

#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorum::client::quorumctl {

// The timeout of each socket operation and of each probe.
inline constexpr int kProbeSeconds = 2;

// The host without brackets, and the port.
std::pair<std::string, std::string> HostAndPort(absl::string_view address);

// A socket that is connected to one of the IP addresses of HOST:PORT, or -1. The caller closes it.
// Each of its operations has a timeout.
int ConnectTo(const std::string& address);

// True if each HOST:PORT is unknown to DNS, or refuses connections on all its IP addresses. A
// connect or DNS timeout proves nothing, and gives false.
bool NothingListensAt(const std::vector<std::string>& addresses);

// The IP addresses of HOST:PORT that accept a connection.
std::vector<std::string> OpenAddresses(const std::string& address);

}  // namespace quorum::client::quorumctl
