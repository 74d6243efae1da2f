// StartMovers: the operators and applications that move the starts of logs. They raise the format
// level, change the settings of topics, trim, upload snapshots, and bring the records of restored
// partitions. Some uploads are abandoned, have wrong bytes, or are fenced half way.
//
// An answer that says "adopted" must be true of the committed log. The SnapshotOracle checks the
// adoptions themselves.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class StartMovers {
 public:
  StartMovers(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
      : world_(*world), nodes_(*nodes), prng_(prng), calls_(world) {}

  void Start();
  // From now on, only finishes the upgrade and the restores.
  void Stop() { stopped_ = true; }
  // The number of calls that wait for an answer.
  size_t pending() const { return calls_.size(); }

 private:
  struct Upload {
    PartitionId partition;
    ImageId image = {};
    std::string bytes = {};
    std::optional<ProducerStamp> stamp = std::nullopt;
    uint64_t position = 0;
    // The client gives up after so many more errors.
    int tries = 3;
    // The bytes do not have the digest of `image`.
    bool spoiled = false;
    // PartitionView::recovered_in when the client has read the records for `bytes`.
    Epoch recovered_in = {};
  };

  void Tick();
  // Usually a node that believes to lead the partition.
  SimNode& ChooseNode(PartitionId partition);
  MonoTime DrawDeadline(SimNode& node);
  void Alter(const controller::Topic& topic);
  void Trim(PartitionId partition);
  // Binds the name that all uploaders share, which fences the earlier ones, and then uploads.
  void Bind(PartitionId partition);
  void Begin(Upload upload);
  void Send(const Upload& upload);
  void OnAnswer(Upload upload, const shard::StartResult* result);

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  OpenCalls calls_;
  bool stopped_ = false;
  // The partitions whose restored records are being uploaded.
  std::set<PartitionId> restoring_;
};

}  // namespace quorum::sim
