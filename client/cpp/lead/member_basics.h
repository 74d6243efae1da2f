// The parts that Member (lead.h) and Consume (consume.h) share: the member's id, and a thread for
// each partition.
//
// Thread: any.

#pragma once

#include <pthread.h>

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>

#include "client/error.h"
#include "client/partition_name.h"

namespace quorum::client {

// Not from the client's seed, because two copies of a program may have the same one.
uint64_t RandomInstance();
// The id of a member that was given none.
std::string MadeMemberId(uint64_t instance);
// Protobuf takes only UTF-8 in a string.
std::optional<Error> CheckNamesAreUtf8(std::initializer_list<std::string> names);

// Returns an error if no thread is left. The standard library would end the process instead.
std::optional<Error> StartPartitionThread(const PartitionName& partition,
                                          std::function<void()> body, pthread_t* thread);

}  // namespace quorum::client
