// MessageBudget counts what still fits into one response of the Tail or Read RPC.
//
// A gRPC client with default settings takes messages of 4 MiB at most, and cannot read past a
// larger one. A batch may be as large as that, and its records grow when they are converted to
// v1::TextRecord. So a batch that does not fit into a message of its own is sent in parts.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "service/rpc/wire_limits.h"

namespace quorum::frontend {

class MessageBudget {
 public:
  explicit MessageBudget(bool as_text) : record_growth_(as_text ? kTextGrowth : 0) {}

  // Returns how many of `count` records fit, from the index `first` of a serialized v1::RecordBatch
  // on. An empty message takes at least one. Any other message takes all or none, so that batches
  // stay whole where they can. The message is complete if the result is below `count`.
  int64_t TakeRecords(absl::string_view batch, int64_t first, int64_t count);
  // The same for bytes of a snapshot.
  size_t TakeBytes(size_t count);

 private:
  // A TextRecord also has an offset, an epoch and a timestamp, each of at most 11 bytes.
  static constexpr size_t kTextGrowth = 36;
  // The tag and the length of a field.
  static constexpr size_t kFraming = 5;
  // 1 KiB is left for offsets, the resume token, snapshot metadata, and a split batch's header.
  static constexpr size_t kContentBytesMax = kAnswerBytesMax - 1024;

  const size_t record_growth_;
  size_t left_ = kContentBytesMax;
};

}  // namespace quorum::frontend
