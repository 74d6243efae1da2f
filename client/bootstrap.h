// The bootstrap list: the addresses where a client finds its first node. Every node serves every
// call, so one live node in the list is enough. The client learns the other addresses from the
// answers.
//
// Thread: any.

#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorum::client {

// The nodes that `./dev up` starts.
inline constexpr char kBootstrapDefault[] = "127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103";

// A longer list is probably a mistake, because it need not name the whole cluster.
inline constexpr size_t kBootstrapMax = 64;

// Reads `host:port` entries separated by commas. Spaces around an entry are dropped, an IPv6 host
// must stand in brackets, and a repeated entry counts once. An entry may begin with `dns:///`.
// Returns InvalidArgument for an empty list, an empty host, a port outside [1, 65535], another
// scheme, or too many entries; the message names the entry.
absl::StatusOr<std::vector<std::string>> ParseBootstrap(const std::string& text);

}  // namespace quorum::client
