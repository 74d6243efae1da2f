// The bytes of quorum.v1.ReplicaKey and quorum.v1.VotersRecord, for control records and snapshots.
//
// The encoders CHECK-fail on an illegal key or an empty set. The decoders accept any bytes. They
// return nothing if a part is malformed, missing, repeated or misplaced. They skip the fields of a
// later version.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"

namespace quorum {

std::string EncodeVoterKey(const ReplicaKey& key);
std::optional<ReplicaKey> DecodeVoterKey(absl::string_view bytes);

std::string EncodeVoterSet(const VoterSet& voters);
std::optional<VoterSet> DecodeVoterSet(absl::string_view bytes);

}  // namespace quorum
