// JudgeFailure: decides what a failed batch means for its appends, and for the batches behind it.
//
// The log knows a batch by its producer id, epoch and sequence number, and takes a batch only if no
// number is missing before it (KIP-98, docs/internals/protocol.md, "Producers and conditions"). A
// producer can therefore make two mistakes after a failure:
//   * It sends a batch that is in the log again, with other numbers. Then its records are in the
//     log twice. So a batch that may be in the log never gets another number.
//   * It goes on after a batch that is not in the log. Then the log refuses all later batches. So
//     the number must be used again, or the producer must start again in another epoch or with
//     another id.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "client/error.h"

namespace quorum::client {

// The fate of the appends in the batch.
enum class BatchFate {
  kRefused,
  kUnknown,
  // They are not in the log, and may be sent again under another stamp.
  kResend,
};

// How the producer goes on when no batch of the partition is on its way any more. If several
// batches have failed, the last of their values in this order counts.
enum class Resync {
  kNone,
  // It uses the first sequence number again that is not in the log.
  kReuse,
  // It takes the next epoch.
  kRaise,
  // It asks for a new producer id.
  kReinit,
  // It does not go on.
  kEnd,
};

struct ProducerVerdict {
  BatchFate fate = BatchFate::kUnknown;
  Resync resync = Resync::kNone;
  // With kResend: each append gets a batch of its own, because one of them caused the refusal.
  bool apart = false;
};

// The facts about a failed batch on which the verdict depends.
struct FailedBatch {
  // True if its producer has a name.
  bool named = false;
  // The number of appends in it.
  size_t appends = 1;
  int64_t base_sequence = 0;
  std::optional<Offset> expected_offset = {};
  // False if the producer is bound to no topic id, so that the batch has named only its own.
  bool has_producers_topic_id = true;
};

// The verdict over a batch that will not be sent again as it is.
ProducerVerdict JudgeFailure(const Error& error, const FailedBatch& batch);

}  // namespace quorum::client
