// --initial-voters: the first voters of `__metadata`, as ID@HOST:PORT:DIRECTORY separated by
// commas.
//
//   1@127.0.0.1:7101:3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01,2@...
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "base/cluster/voter_set.h"

namespace quorum::server {

// Returns nothing if the text is malformed. `why` then explains the mistake to people.
std::optional<VoterSet> ParseInitialVoters(const std::string& text, std::string* why);

// Reads ID@HOST:PORT, as --founder takes it. The directory id of the result is zero.
std::optional<Voter> ParseFounder(const std::string& text);

// Reads TOPICID:INDEX, as `quorumd dump` takes it. Empty if it is malformed.
std::optional<PartitionId> ParsePartition(const std::string& text);

}  // namespace quorum::server
