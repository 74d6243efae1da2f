// Checks the names of topics: 1 to 249 characters of [a-zA-Z0-9._-], as in Kafka, so that a name is
// safe in file names, metrics and log lines.
//
// Thread: pure functions.

#pragma once

#include <string>

namespace quorum::topics {

// Explains for people why a new topic cannot have this name; empty if it can.
std::string FindTopicNameFault(const std::string& name);

// Names that begin with two underscores belong to the system.
bool IsInternalTopicName(const std::string& name);

}  // namespace quorum::topics
