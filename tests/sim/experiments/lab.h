// Lab: the cluster of one experiment. The first three nodes found it, and the others join. A seed
// gives the same run twice.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/raft/config.h"
#include "tests/sim/experiments/lab_node.h"
#include "tests/sim/experiments/tcp_network.h"
#include "tests/sim/world/event_queue.h"

namespace quorum::sim {

class Lab {
 public:
  struct Options {
    uint64_t seed = 1;
    Weather weather;
    // One for each node; at least three.
    std::vector<raft::Config> timeouts;
    uint32_t racks = 0;
    // Each topic has three replicas.
    uint32_t topics = 1;
    uint32_t partitions_per_topic = 1;
  };
  // The newest leader of a partition that has committed a record. It may have died since.
  struct Lead {
    NodeId node;
    Epoch epoch;
    WorldTime since;
  };

  explicit Lab(const Options& options);

  // Starts the nodes and creates the topics. False if some partition finds no leader.
  bool Found();
  void RunFor(Duration length);
  // False if `reached` is still false after `limit`.
  bool RunUntil(Duration limit, const std::function<bool()>& reached);
  // Whether the node is registered, and each of its replicas hears a leader.
  bool IsReady(NodeId id);

  EventQueue& queue() { return queue_; }
  TcpNetwork& network() { return network_; }
  Prng& prng() { return prng_; }
  LabNode& node(NodeId id) { return *nodes_.at(static_cast<size_t>(id.value() - 1)); }
  const std::vector<std::unique_ptr<LabNode>>& nodes() const { return nodes_; }
  // With `__metadata`.
  const std::map<PartitionId, Lead>& leads() const { return leads_; }
  // The elections that were won, without the first one of each partition.
  uint64_t elections() const { return elections_; }

 private:
  void OnTrace(NodeId node, PartitionId partition, const raft::TraceEvent& event);
  bool CreateTopic(uint32_t number);

  const Options options_;
  Prng prng_;
  EventQueue queue_;
  TcpNetwork network_;
  std::map<PartitionId, Lead> elected_;
  std::map<PartitionId, Lead> leads_;
  uint64_t elections_ = 0;
  LabWorld world_;
  std::vector<std::unique_ptr<LabNode>> nodes_;
};

}  // namespace quorum::sim
