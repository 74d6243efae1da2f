// Workload: the clients without a producer id. Some append batches to the node that they take for
// the leader. Each batch has a payload of its own and is sent once, because without a producer id a
// repetition could be in the log twice. Other clients read partitions on every node from the
// beginning, or ask for descriptions. All answers go to the ClientOracle, which checks them.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/clients/append_client.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Workload {
 public:
  Workload(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng);

  void Start();
  // Makes no new calls from now on.
  void Stop() { stopped_ = true; }
  // Sends one append to `node`, so that a partition without clients gets new records, too.
  void Probe(PartitionId partition, SimNode& node);
  // The process of the node has ended, so its calls will never be answered.
  void OnStopped(NodeId node);
  // A recovery may have lost the records of answers that are still on their way.
  void OnRecovered(PartitionId partition);
  // The number of appends and reads that wait for an answer.
  size_t pending() const { return appends_.size() + reading_; }
  // The highest number of appends and of waiting reads that may be open at the same time.
  size_t calls_max() const;

 private:
  struct Append {
    int client = 0;
    NodeId node;
    PartitionId partition;
    int records = 0;
  };
  struct Reader {
    SimNode* node = nullptr;
    PartitionId partition;
    Offset next;
    std::optional<Offset> seen_high_watermark;
    std::optional<Epoch> seen_epoch;
    // The process life of the node that was asked; 0 if no answer is open.
    uint64_t asked = 0;
  };

  void ThinkThenAppend(int client);
  void SendAppend(int client, PartitionId partition, SimNode& node);
  void SendRouted(int client, PartitionId partition, NodeId node);
  // Gives up the open appends for which `is_lost` returns true.
  void Lose(const std::function<bool(const Append&)>& is_lost);
  AppendConditions DrawConditions(PartitionId partition);
  void OnAppendDone(uint64_t attempt, const shard::AppendResult& result);
  SimNode& ChooseNode(PartitionId partition);
  void AddReaders(SimNode& node);
  void Read(size_t reader);
  void OnReadDone(size_t reader, uint64_t life, Offset from, const shard::ReadResult& result);
  void ReadAgain(size_t reader, Duration delay);
  void DescribeSometimes();
  // A random partition for an append. Sometimes returns a deleted one; empty if there is none.
  std::optional<PartitionId> RandomPartition();
  // A random partition that exists. It may be `__metadata`.
  PartitionId PartitionToRead();

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  bool stopped_ = false;
  uint64_t last_attempt_ = 0;
  std::map<uint64_t, Append> appends_;
  std::map<PartitionId, NodeId> leaders_;
  // The last end and the last epoch of each log that the clients have seen.
  std::map<PartitionId, AppendConditions> known_;
  AppendClient routed_;
  std::vector<Reader> readers_;
  size_t reading_ = 0;
};

}  // namespace quorum::sim
