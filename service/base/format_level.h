// Format levels say which kinds of records a cluster may write. An older program cannot read newer
// kinds. So the catalog holds a committed level, which rises only when every node supports the next
// one. A data directory stores the level before it holds anything of that level, and an older
// program refuses to open it.
//
// Thread: constants.

#pragma once

#include <cstdint>

namespace quorum {

// Level 0 keeps every log whole. This level adds points, images, promised ends, the settings of
// topics, and tombstones in the catalog.
inline constexpr uint32_t kLevelOfPoints = 1;
// The level from which on voters may change. A replica that returns needs its promised end.
inline constexpr uint32_t kLevelOfVoterChanges = kLevelOfPoints;
// The highest level that this program supports.
inline constexpr uint32_t kFormatLevelMax = 1;

// The rules by which replicas fold a log at kLevelOfPoints. Other rules give other bytes, so they
// need another level.
inline constexpr uint32_t kFoldVersion = 1;

}  // namespace quorum
