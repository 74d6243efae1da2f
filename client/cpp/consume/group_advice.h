// The advice that ends a message of Consume (consume.h): a command that a user can paste into a
// shell, also late or twice. Valid topic names need no quotes, and any other name gets no advice.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "client/partition_name.h"

namespace quorum::client {

// Each of these four is empty if a name is invalid.
std::string AdviceToRepair(const std::string& group, const PartitionName& input);
std::string AdviceToSkip(const std::string& group, const PartitionName& input, Offset offset,
                         uint64_t topic_id);
std::string AdviceToCreate(const std::string& group, uint32_t partitions);
std::string AdviceToGrow(const std::string& group, uint32_t partitions);

// "TEXT; ADVICE", or only the text if the advice is empty.
std::string WithAdvice(const std::string& text, const std::string& advice);

}  // namespace quorum::client
