// SharedRead is one answer of a replica, for all tails that have asked the same. The first tail
// that takes all its records checks and encodes them, and the others send the same message.
//
// Thread: one at a time. The messages may go anywhere.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <memory>
#include <optional>

#include "service/frontend/read/tail_outlet.h"
#include "service/frontend/read/tail_plan.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/entrance/memory_budget.h"

namespace quorum::transport {

// Returns the message for encoded records, as text if the client wants text. Returns null if they
// cannot be turned into text.
std::shared_ptr<const TailMessage> RecordsMessage(const grpc::ByteBuffer& records, bool as_text,
                                                  MemoryBudget& memory);

class SharedRead {
 public:
  struct Taken {
    // Without its batches, which are in `message`.
    TailRecords records;
    // The result of RecordsMessage, if there are records.
    std::shared_ptr<const TailMessage> message;
  };

  explicit SharedRead(shard::ReadResult result);

  const shard::ReadResult& result() const { return result_; }
  // The result without its batches.
  const shard::ReadResult& standing() const { return standing_; }

  // Does TailPlan::Take, and encodes the records. All plans must be at the position of the read.
  Taken Take(TailPlan* plan, MemoryBudget& memory);

 private:
  Taken Encode(TailPlan* plan, MemoryBudget& memory) const;

  shard::ReadResult result_;
  shard::ReadResult standing_;
  std::optional<Taken> as_batches_;
  std::optional<Taken> as_text_;
};

}  // namespace quorum::transport
