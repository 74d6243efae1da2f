// AppendClient sends appends through the real handlers of any node, which may forward them to the
// leader. It uses Append, AppendBatch and AppendStream by turns.
//
// Some appends have a producer stamp, so that the node sends them again after an unknown outcome.
// Each has a new epoch of its client's id. So it needs no earlier batch, and a later append of the
// client fences its next attempt. That refusal must not hide the unknown outcome.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/ids.h"
#include "base/log/record_codec.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/clients/conditions.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class AppendClient {
 public:
  struct Append {
    int client = 0;
    PartitionId partition;
    std::vector<RecordFields> records;
    AppendConditions conditions;
    Duration timeout;
  };
  // Gets the answer once, as a client reads it. A leader is named by its node id alone.
  using Done = std::function<void(const shard::AppendResult&)>;

  AppendClient(World* world, Prng prng) : world_(*world), prng_(prng) {}

  void Send(NodeId node, const Append& append, Done done);

 private:
  // `Entry` is an AppendRequest, or a partition of an AppendBatchRequest.
  template <typename Entry>
  void Fill(const Append& append, Entry* entry);

  World& world_;
  Prng prng_;
  int32_t last_epoch_ = 0;
};

}  // namespace quorum::sim
