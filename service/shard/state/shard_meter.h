// ShardMeter: receives the latencies of a shard (one event loop of the node), for /metrics. A shard
// works the same with and without a meter. All times are those at which loop iterations (rounds)
// began, so no duration includes the round that ends it. Each function must return at once and must
// not call the shard.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "base/time.h"

namespace quorum::shard {

enum class AppendStage {
  // From Shard::Post to the round that takes the call.
  kQueue,
  // From that round until the leader's own disk has fsynced the batch.
  kOwnSync,
  // From that round until the batch is committed. It overlaps kOwnSync, and may end first.
  kMajority,
  // From Shard::Post to the response, unless the append is rejected.
  kWhole,
};
inline constexpr size_t kAppendStages = 4;

class ShardMeter {
 public:
  virtual ~ShardMeter() = default;

  // `appends` appends have each spent `time` in the stage.
  virtual void OnStage(AppendStage stage, Duration time, uint64_t appends) = 0;
  // A leader has appended the batch of a client.
  virtual void OnAppended(TopicId topic, size_t records, size_t bytes, MonoTime now) = 0;
  // A follower has acknowledged records `time` after they were sent to it. That is one round trip
  // and the follower's fsync. The wait of a Fetch for new records is not part of it.
  virtual void OnFetched(NodeId follower, Duration time, MonoTime now) = 0;
};

}  // namespace quorum::shard
