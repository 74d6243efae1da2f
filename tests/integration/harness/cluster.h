// Cluster: a cluster of real quorumd processes. If the test has failed, the destructor prints the
// last log lines of each node.
//
//   Cluster cluster({});
//   ASSERT_TRUE(cluster.Start());
//   ASSERT_TRUE(cluster.CreateTopic("orders", 3, 3));
//   Leadership leadership;
//   ASSERT_TRUE(cluster.AwaitLeader("orders", 0, &leadership));
//   cluster.node(leadership.leader).Kill();
//
// Thread: the test's main thread; stubs() any.

#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/integration/harness/node.h"
#include "tests/integration/harness/stubs.h"

namespace quorum::integration {

// Flags that halve the default timeouts, because the tests spend most of their time waiting for
// failovers.
std::vector<std::string> QuickTimes();

struct ClusterOptions {
  // The number of nodes that found the cluster. They are the voters of the catalog, and have the
  // lowest ids.
  int founders = 3;
  // The number of nodes that join the cluster.
  int joiners = 0;
  std::vector<std::string> flags = QuickTimes();
};

// The leader of a partition, and its epoch.
struct Leadership {
  int32_t leader = 0;
  int64_t epoch = 0;
};

using PartitionQuorum = v1::DescribeQuorumResponse::Partition;

class Cluster {
 public:
  // Formats all nodes and starts none.
  explicit Cluster(const ClusterOptions& options);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // The first node has id 1.
  Node& node(int32_t id);
  const Stubs& stubs(int32_t id) const;
  // All ids, and those that run.
  std::vector<int32_t> ids() const;
  std::vector<int32_t> Running();

  // Gives every node another port, and adds the new addresses to the --bootstrap flag of each, as
  // an operator does after a migration. No node may run.
  void MoveAll();

  // Starts all nodes that do not run, and waits until every node serves.
  testing::AssertionResult Start();
  testing::AssertionResult AwaitServing();
  testing::AssertionResult AwaitServing(int32_t id);
  // Waits until the health service of the node answers SERVING for `name`, or NOT_SERVING.
  testing::AssertionResult AwaitHealth(int32_t id, const std::string& name, bool serving = true);
  // Waits until the controller counts exactly the running nodes as live.
  testing::AssertionResult AwaitLiveness();

  // Asks the node `through` to create the topic, and waits until all its partitions have a leader.
  testing::AssertionResult CreateTopic(const std::string& name, uint32_t partitions,
                                       uint32_t replicas, int32_t through = 1);
  testing::AssertionResult DeleteTopic(const std::string& name, int32_t through = 1);
  // Assigns partition 0 of the topic to these nodes. Does not wait for the move.
  testing::AssertionResult Assign(const std::string& topic, const std::vector<int32_t>& nodes);

  // Waits for a leader that has committed in its epoch, and returns its description of the quorum.
  testing::AssertionResult AwaitQuorum(const std::string& topic, uint32_t partition,
                                       PartitionQuorum* quorum);
  // The same, but waits for a leader with an epoch above `after_epoch`.
  testing::AssertionResult AwaitLeader(const std::string& topic, uint32_t partition,
                                       Leadership* leadership, int64_t after_epoch = 0);
  // Waits until a running node leads each partition of the topic.
  testing::AssertionResult AwaitAllLed(const std::string& topic);

 private:
  // Asks one node once. Returns what is missing; empty if the partition has a leader.
  std::string AskQuorum(int32_t id, const std::string& topic, uint32_t partition,
                        PartitionQuorum* quorum) const;

  std::string folder_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<std::unique_ptr<Stubs>> stubs_;
};

}  // namespace quorum::integration
