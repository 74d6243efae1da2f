// Reads the time from a message of a Tail without decoding all its records. A thousand readers that
// decoded them would take the cores from the servers that they measure.
//
// Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstdint>
#include <optional>

namespace quorum::bench {

// The wall time at which the leader made the first batch of an encoded TailResponse, in
// milliseconds. Absent if the message has no batch.
std::optional<int64_t> TimeOfFirstBatch(grpc::ByteBuffer* message);

}  // namespace quorum::bench
