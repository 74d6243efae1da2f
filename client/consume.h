// Consume: passes the records of a topic to a handler, and resumes where it stopped.
//
//   const std::optional<Error> error =
//       Consume(client, "orders", "billing", {}, [](const Batch& batch) -> std::optional<Error> {
//         for (const TailRecord& order : batch.records()) Charge(order.record.value());
//         return std::nullopt;  // Stores the position.
//       });
//
// A consumer group is a compacted topic that holds the positions, with at least as many partitions
// as its input. All calls with the same topic and group are members (lead.h), and share the input's
// partitions. A Consumer (consumer.h) only reads: it has no group, and stores nothing.
//
// Guarantees:
//   1. Each record is delivered at least once, and in the order of its partition.
//   2. Only a success of the handler advances the position. A crash repeats at most one batch of
//      each partition, or two of a large backlog if its position cannot be stored at that time.
//      ConsumeOptions::store_interval trades that bound for speed.
//   3. A revoke or a stop waits for the running handlers. It repeats nothing if they return within
//      the group's lead.timeout.ms. A batch that takes longer causes a warning.
//   4. A failure pauses only its partition, with an exponential backoff that a stored batch
//      resets. The batches then begin again with one record, and double with each success, so a bad
//      record ends up failing alone.
//   5. No record is skipped. A position whose records are gone pauses its partition too. The
//      error ends with the `quorumctl seek` that repairs it.
// A compacted input needs history.ms. The group gets each of its changes, and a deletion is a
// record without a value. The keys of its snapshot are no changes, so a new group that starts at
// the earliest record fails on them, as on a position that is gone.
//
// A frozen member may finish its batch beside its successor. So the handler's effects need the
// fencing token, or must be idempotent.
//
// Memory: a partition holds one batch of about 1 MiB, and at most 4 MiB. With store_interval, up to
// 2 MiB of further batches wait behind it.
//
// Thread: any, but not a callback of the client. The handler runs on one thread for each partition.
// Ownership: the client must live until the call returns.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/lead.h"
#include "client/partition_name.h"
#include "client/tail_event.h"
#include "client/tail_spec.h"

namespace quorum::client {

class ConsumeLanes;
class QuorumClient;

// Batch: the next records of one partition. Valid until the handler returns.
class Batch {
 public:
  // Only Consume makes batches.
  Batch(ConsumeLanes& lanes, Grant grant, std::vector<TailRecord> records)
      : lanes_(lanes), grant_(std::move(grant)), records_(std::move(records)) {}

  // The index of the input's partition.
  uint32_t partition() const { return grant().partition.index; }
  // At least one.
  const std::vector<TailRecord>& records() const { return records_; }
  // The grant of the group's partition. Its `leader_epoch` and `token` are the fencing token.
  // Its `data_end` is 0.
  const Grant& grant() const { return grant_; }

  // After kRevoked, a success still stores the position. After kLost, the handler should return at
  // once: its result is ignored, and another member may have the same records.
  Shard::State state() const;
  // Waits for kLost, at most for `time_max`. Returns true if that is the state.
  bool AwaitLoss(Duration time_max) const;
  // As Shard::lease_end.
  MonoTime lease_end() const;

  // For a handler that waits for its turn. The time before this call neither makes later batches
  // smaller nor counts towards the warning about a slow batch.
  void RestartClock() const;

 private:
  ConsumeLanes& lanes_;
  const Grant grant_;
  const std::vector<TailRecord> records_;
};

// Returns nothing after a success.
using BatchHandler = std::function<std::optional<Error>(const Batch&)>;

// Marks a handler's failure for which the records are not to blame, as after a signal. Its message
// then suggests no command that skips a record.
Error WithoutSkipAdvice(Error error);

struct ConsumeOptions {
  // As LeadOptions::member.
  std::string member = {};
  // A batch has the records that have arrived, up to this number and about 1 MiB. At least 1.
  // Batches stay smaller if the handler would need more than a third of the group's
  // lead.timeout.ms.
  size_t batch_records_max = 1000;
  // Where a partition without a stored position starts; not an offset. With TailFromLatest,
  // partitions that are added during the call still start at their first record.
  TailStart start = TailFromEarliest{};
  // True: the call returns when the member's partitions have reached the ends that they had at its
  // start. A partition that fails is not retried, and the call returns the first such failure after
  // the other partitions have finished.
  bool until_end = false;
  // Called often, on the caller's thread. If it returns true, the member leaves its group, and the
  // call returns without an error.
  std::function<bool()> cancelled = nullptr;
  // Called for each failure that does not end the call, on any thread; must not block. Empty: the
  // failure is logged with glog.
  std::function<void(uint32_t partition, const Error&)> on_error = nullptr;

  // These three are as in LeadOptions.
  Duration timeout = std::chrono::seconds(30);
  std::function<void(const RetryNotice&)> on_retry = nullptr;
  std::function<void(const std::string& text)> on_warning = nullptr;

  // Replaces lead.timeout.ms in the rule of `batch_records_max` if it is shorter. Set it if the
  // program waits less long for its handlers at a stop. Not negative.
  std::optional<Duration> batch_time_max = {};
  // Zero: each batch waits until its position is stored. Otherwise positions are stored at this
  // interval, which is faster, but a crash then repeats the batches of one interval and one more. A
  // stop, a rebalance and a failure still store the position first. Not negative.
  Duration store_interval = Duration(0);
};

// Returns when no handler runs any more. Errors: UNKNOWN_TOPIC_OR_PARTITION if a topic is missing,
// a denial, those of Member::Wait, and the code INVALID_ARGUMENT if the two topics do not fit each
// other, also after the input has outgrown the group.
[[nodiscard]] std::optional<Error> Consume(const QuorumClient& client, const std::string& topic,
                                           const std::string& group, const ConsumeOptions& options,
                                           const BatchHandler& handler);

}  // namespace quorum::client
