// The advice that ends a message about a consumer group: a command that a user can paste into a
// shell, also late or twice. Valid topic names need no quotes, and any other name gets no advice.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <string>

#include "client/partition_name.h"

namespace quorum::client {

// Each of these two is empty if a name is invalid.
std::string AdviceToRepair(const std::string& group, const PartitionName& input);
std::string AdviceToGrow(const std::string& group, uint32_t partitions);

// "TEXT; ADVICE", or only the text if the advice is empty.
std::string WithAdvice(const std::string& text, const std::string& advice);

}  // namespace quorum::client
