// Callers that append to Quorum. They use the generated stubs, as a program in any language can.
//
// Thread: as Caller.

#pragma once

#include <grpcpp/channel.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "tests/bench/caller.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

// Gets a new producer id. Ends the process if that fails.
int64_t InitProducer(const std::shared_ptr<grpc::Channel>& channel, Duration time_max);

// Makes a caller of Append, which sends one batch to one partition. With a producer id, the appends
// are idempotent; no other caller may use the same id.
std::unique_ptr<Caller> MakeAppendCaller(const std::shared_ptr<grpc::Channel>& channel,
                                         const std::string& topic, uint32_t partition, Shape shape,
                                         std::optional<int64_t> producer_id, Duration time_max);

// Makes a caller of AppendBatch, which sends one batch to each of the partitions. A call counts as
// failed if any of the batches is not committed.
std::unique_ptr<Caller> MakeAppendBatchCaller(const std::shared_ptr<grpc::Channel>& channel,
                                              const std::string& topic,
                                              std::vector<uint32_t> partitions, Shape shape,
                                              Duration time_max);

}  // namespace quorum::bench
