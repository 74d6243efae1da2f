// Workload: clients that append to a topic and read from it while a test kills, pauses or stops
// nodes. It records every call and every answer. At the end, CheckHistory decides from this record
// whether the topic kept its promises.
//
//   Workload workload(&cluster, {"orders", 2});
//   ASSERT_TRUE(workload.AwaitAcks(20));
//   cluster.node(1).Kill();
//   ASSERT_TRUE(workload.AwaitAcks(20));   // counts only appends that begin now
//   workload.StopAndCheck();
//
// Writers never repeat an append, not even after an unknown outcome. Otherwise nobody could tell a
// duplicate that the service made from one that the client made. After a failure, a writer sends
// its next append to another node. A reader goes on at its last offset, at another node.
//
// Thread: owned by the test's main thread; each client has a thread of its own.

#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/history.h"

namespace quorum::integration {

struct WorkloadOptions {
  std::string topic;
  // The clients use this many partitions of the topic, from partition 0 on.
  uint32_t partitions = 1;
  int writers = 2;
  int readers = 1;
};

// The number of appends with each outcome.
struct OutcomeCounts {
  int committed = 0;
  int refused = 0;
  int unknown = 0;
};

// Adds the log of every voter to the history. Each voter must run, because its log is read from the
// voter itself. The clients must have ended.
testing::AssertionResult ReadReplicas(Cluster* cluster, const std::string& topic,
                                      uint32_t partition, PartitionHistory* history);

// Adds the log of the replica at one node to the history, up to the offset `end` at least.
testing::AssertionResult ReadReplica(const Stubs& stubs, int32_t node, const std::string& topic,
                                     uint32_t partition, int64_t end, PartitionHistory* history);

class Workload {
 public:
  // Starts the clients. The cluster must outlive them.
  Workload(Cluster* cluster, WorkloadOptions options);
  // Starts clients of nodes that this program does not own. Some addresses may be unused.
  Workload(std::vector<std::string> addresses, WorkloadOptions options);
  // Stops them.
  ~Workload();
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;

  // Waits until each partition has committed `count` appends that began after this call.
  testing::AssertionResult AwaitAcks(int count);

  // Ends the clients, reads the logs of all replicas, and fails the test if the history breaks a
  // promise. All replicas must run.
  void StopAndCheck();

  // The same without a Cluster. `read_replicas` does the work of ReadReplicas.
  using ReplicaReader = std::function<testing::AssertionResult(uint32_t, PartitionHistory*)>;
  void StopAndCheck(const ReplicaReader& read_replicas);

  // The longest time between two acknowledgements of one partition that has ended after `since`.
  Duration LongestGap(MonoTime since) const;

  // Call this after StopAndCheck.
  OutcomeCounts counts() const;

 private:
  void Write(int writer);
  void Read(int reader);
  void ReadOn(const Stubs& stubs, uint32_t partition, ReadOperation* read);
  // Waits for `time`. Returns false if the clients must end.
  bool Pause(Duration time);
  void Note(uint32_t partition, AppendOperation operation, const v1::AppendResponse& response);
  void Stop();

  // Null if this program does not own the nodes.
  Cluster* cluster_ = nullptr;
  const WorkloadOptions options_;
  const std::vector<std::string> addresses_;
  std::atomic<bool> stopping_{false};
  mutable Mutex mutex_;
  CondVar stopped_;
  std::vector<PartitionHistory> histories_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_;
};

}  // namespace quorum::integration
