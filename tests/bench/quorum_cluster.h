// QuorumCluster: creates topics in a Quorum cluster, and asks which nodes lead their partitions.
// Node N has the Nth address.
//
// Errors: if a call does not succeed in time, the process ends with the error of the server.
// Thread: one; every method blocks it.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/time.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "tests/bench/channels.h"

namespace quorum::bench {

class QuorumCluster {
 public:
  // `clock` must outlive the object.
  QuorumCluster(const Clock& clock, const std::vector<std::string>& addresses);

  // Creates a topic unless it exists. Waits until enough nodes have registered.
  void CreateTopic(const std::string& topic, uint32_t partitions, uint32_t replicas = 3);

  // For each partition, the index of the node that leads it and has committed in its epoch; -1 if
  // none of `nodes` says that it does.
  std::vector<int> Leaders(const std::string& topic, uint32_t partitions,
                           const std::vector<size_t>& nodes);

  // Waits until every partition has a leader, and returns the leaders.
  std::vector<int> WaitForLeaders(const std::string& topic, uint32_t partitions);

  std::vector<size_t> AllNodes() const;

 private:
  const Clock& clock_;
  std::vector<std::unique_ptr<v1::AdminService::Stub>> nodes_;
};

}  // namespace quorum::bench
