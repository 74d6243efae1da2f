// Translates raft::Soundness, the health of a voter, to and from the wire
// (proto/quorum/v1/common.proto).
//
// Thread: pure functions.

#pragma once

#include <array>
#include <optional>
#include <utility>

#include "quorum/v1/common.pb.h"
#include "service/raft/soundness.h"
#include "service/rpc/enum_table.h"

namespace quorum {

inline constexpr std::array<std::pair<raft::Soundness, v1::Soundness>, 10> kSoundnessOnTheWire = {{
    {raft::Soundness::kSound, v1::SOUNDNESS_SOUND},
    {raft::Soundness::kSilent, v1::SOUNDNESS_SILENT},
    {raft::Soundness::kRefilling, v1::SOUNDNESS_REFILLING},
    {raft::Soundness::kLoading, v1::SOUNDNESS_LOADING},
    {raft::Soundness::kNoRoom, v1::SOUNDNESS_NO_ROOM},
    {raft::Soundness::kRolledBack, v1::SOUNDNESS_ROLLED_BACK},
    {raft::Soundness::kStalled, v1::SOUNDNESS_STALLED},
    {raft::Soundness::kBehind, v1::SOUNDNESS_BEHIND},
    {raft::Soundness::kUnreachable, v1::SOUNDNESS_UNREACHABLE},
    {raft::Soundness::kFilesLost, v1::SOUNDNESS_FILES_LOST},
}};

inline v1::Soundness EncodeSoundness(raft::Soundness soundness) {
  return ToWire(kSoundnessOnTheWire, soundness).value_or(v1::SOUNDNESS_UNSPECIFIED);
}

// Absent for a value that this version does not know.
inline std::optional<raft::Soundness> DecodeSoundness(v1::Soundness soundness) {
  return FromWire(kSoundnessOnTheWire, soundness);
}

}  // namespace quorum
