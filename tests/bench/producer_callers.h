// Callers that append through the Producer of the C++ client, which gathers their records.
//
// Thread: as Caller, except that `done` runs on the thread of the client.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/bench/caller.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

// Makes `count` callers that share one Producer with the default options. A call is one
// Producer::Append. The callers are spread evenly over the partitions.
std::vector<std::unique_ptr<Caller>> MakeProducerCallers(const std::vector<std::string>& addresses,
                                                         const std::string& topic,
                                                         uint32_t partitions, Shape shape,
                                                         size_t count);

}  // namespace quorum::bench
