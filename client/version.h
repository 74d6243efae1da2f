// The version of the client library and of quorumctl.

#pragma once

namespace quorum::client {

inline constexpr char kVersion[] = "0.11.0";

}  // namespace quorum::client
