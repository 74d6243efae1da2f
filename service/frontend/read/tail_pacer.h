// TailPacer is the budget of messages a second for all tails of a node that are at the end of their
// logs (docs/adr/0030-tails-share-reads-and-a-budget.md).
//
// A message costs the node much more than a record in it. A thousand tails that send as often as
// they can leave no time for appends. So the tails of a partition pause after a message while the
// node is over its budget, and their next message has more records.
//
// Guarantees:
//   1. Nobody pauses while the node is within the budget, or less than kBurst above it.
//   2. Up to kFewTails tails never pause, and are not counted, however busy the others are. A
//      partition keeps such seats for all its tails while it has messages.
//   3. No pause is longer than kPauseMax, even if the node then stays above its budget.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cstddef>
#include <vector>

#include "service/base/ids.h"
#include "service/base/time.h"

namespace quorum::transport {

class TailPacer {
 public:
  static constexpr size_t kFewTails = 8;
  static constexpr Duration kBurst = std::chrono::milliseconds(200);
  // With the time to send to a thousand tails, a reader is a quarter of a second behind at most.
  static constexpr Duration kPauseMax = std::chrono::milliseconds(150);
  static constexpr Duration kSeatKept = std::chrono::milliseconds(250);

  // Messages that go out to some of the tails of a partition.
  struct Sent {
    PartitionId partition;
    // All tails that follow the end of the partition.
    size_t tails = 0;
    size_t messages = 0;
  };

  explicit TailPacer(size_t messages_per_second);

  // Counts the messages, and returns the time until which the tails of their partition pause.
  MonoTime Spend(const Sent& sent, MonoTime now);

 private:
  struct Seats {
    PartitionId partition;
    size_t count = 0;
    MonoTime used;
  };

  bool TakeSeats(const Sent& sent, MonoTime now);

  const Duration message_cost_;
  // The time at which the budget has paid for all messages so far.
  MonoTime paid_at_ = MonoTime::min();
  // Bounded by kFewTails.
  std::vector<Seats> seats_;
};

}  // namespace quorum::transport
