// The version of the software, as `quorumd --version` and the catalog show it.
//
// Thread: a constant.

#pragma once

namespace quorum::server {

inline constexpr char kSoftwareVersion[] = "0.11.0";

}  // namespace quorum::server
