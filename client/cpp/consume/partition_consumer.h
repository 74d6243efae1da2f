// ConsumePartition: the function that Consume (consume.h) runs for each grant. It loads the
// position, tails the input from there, calls the handler, and stores the position after each
// success, or at ConsumeOptions::store_interval.
//
// It never retries. After a failure, Lead grants the partition again, and that grant loads the
// position again. So an operator can replace the position of a partition that fails.
//
// Thread: that of the shard's function.

#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "client/consume.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/cpp/read/tail_mux.h"
#include "client/error.h"
#include "client/quorum_client.h"
#include "client/tail_spec.h"

namespace quorum::client {

// The key of Error::metadata that WithoutSkipAdvice sets.
inline constexpr char kNoSkipAdviceDetail[] = "no_skip_advice";

// The parts of one Consume call that all its partitions share.
struct ConsumeCall {
  const QuorumClient& client;
  const std::string& topic;
  const std::string& group;
  const ConsumeOptions& options;
  const BatchHandler& handler;
  const std::shared_ptr<TailMux> mux;
  // No new batch begins once this is true.
  std::atomic<bool> stopping{false};
  // As of the latest look at the input.
  std::atomic<bool> is_compacted{false};

  // See ConsumeOptions::on_warning.
  void Warn(const std::string& text) const;
};

struct ConsumePlan {
  // Counts only if no position is stored.
  TailStart start;
  // With ConsumeOptions::until_end: the end, and the id of the topic that it belongs to.
  std::optional<Offset> end = {};
  std::optional<uint64_t> topic_id = {};
  // Set instead of `end` if the partition has not told its end yet: the deadline for that.
  std::optional<MonoTime> end_deadline = {};
};

struct PartitionOutcome {
  enum class Kind {
    // The shard has ended, or the call stops.
    kInterrupted,
    // All records below ConsumePlan::end are handled, and their position is stored.
    kFinished,
    kPartitionFailed,
    // The other partitions would fail in the same way.
    kTopicFailed,
  };

  Kind kind = Kind::kInterrupted;
  Error error = {};
};

PartitionOutcome ConsumePartition(const ConsumeCall& call, const ConsumePlan& plan,
                                  OwnedShard& shard);

}  // namespace quorum::client
