// Format levels say which kinds of records a cluster may write. An older program cannot read newer
// kinds. So the catalog holds a committed level, which rises only when every node supports it. A
// data directory stores the level before it holds anything of that level, and an older program
// refuses to open it.
//
// Whatever this program writes is of kFormatLevelMin, and needs no check. A new kind of record
// needs a higher level, and its writer must compare that with the catalog's. Only `quorumctl
// cluster upgrade` raises a cluster above kFormatLevelMin, because that ends the way back.
//
// Thread: constants.

#pragma once

#include <cstdint>

namespace quorum {

// The level to which this program raises each directory and cluster by itself.
inline constexpr uint32_t kFormatLevelMin = 7;
// The highest level that this program supports. A new cluster is born at the highest level of the
// program that has formatted its founders.
inline constexpr uint32_t kFormatLevelMax = 8;

// The level from which nodes forward calls on a shared stream, and the catalog holds ACL entries
// for a prefix and `tenant.bytes`.
inline constexpr uint32_t kFormatLevelForward = 8;
inline constexpr uint32_t kFormatLevelTenants = 8;

// The rules by which replicas fold a log. Other rules give other bytes, so they need another level.
inline constexpr uint32_t kFoldVersion = 1;

}  // namespace quorum
