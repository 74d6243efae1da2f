// Scenario: the steps that the runs of trimming and compaction share. Nodes are counted from 0.
//
// The driver that has started this program owns the servers. To start one in the middle of a run,
// this program prints a request on a line of its own.
//
// Errors: if a step does not succeed in time, the process ends with the error of the server.
//
// Thread: any; every method blocks it.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/base/check.h"
#include "service/base/time.h"
#include "tests/bench/channels.h"
#include "tests/bench/poll.h"
#include "tests/bench/runs.h"

namespace quorum::bench {

inline constexpr Duration kStepTimeMax = std::chrono::minutes(5);

inline double Seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
inline double MiB(uint64_t bytes) { return static_cast<double>(bytes) / (1 << 20); }

// Calls `work` for each number below `count`, on 16 threads.
void InParallel(uint64_t count, const std::function<void(uint64_t)>& work);

class Scenario {
 public:
  // Both arguments outlive the object.
  Scenario(const Clock& clock, const System& system);

  // Waits until `is_true`. `what` names the condition for the error.
  void Await(const std::string& what, const std::function<bool()>& is_true,
             Duration interval = std::chrono::milliseconds(200)) const;
  // Repeats a call until its status is OK or `harmless`.
  template <typename Stub, typename Request, typename Response>
  Response Call(size_t node,
                grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                const Request& request, grpc::StatusCode harmless = grpc::StatusCode::OK) const {
    Stub stub(channels_[node]);
    Response response;
    grpc::Status status;
    const bool done = Poll(clock_, std::chrono::milliseconds(50), kStepTimeMax, [&] {
      grpc::ClientContext context;
      SetDeadline(&context, std::chrono::seconds(30));
      // Without a waiting call, gRPC makes progress on a new connection only every five seconds.
      context.set_wait_for_ready(true);
      status = (stub.*method)(&context, request, &response);
      CHECK(status.error_code() != grpc::StatusCode::INVALID_ARGUMENT) << status.error_message();
      return status.ok() || status.error_code() == harmless;
    });
    CHECK(done) << request.GetTypeName() << ": " << status.error_message();
    return response;
  }

  // An empty `policy`, and `segment_bytes` of 0, mean the defaults.
  void Create(const std::string& topic, uint32_t partitions, const std::string& policy = "",
              uint64_t segment_bytes = 0) const;
  // Waits until every partition has a leader, and returns the description that `node` collects.
  v1::DescribeQuorumResponse::Topic Describe(size_t node, const std::string& topic) const;
  size_t LeaderOf(const std::string& topic) const;
  // Appends 100 records of 256 bytes.
  void AppendHundred(size_t node, const std::string& topic, uint32_t partition) const;

  // Only for a node that has run since this program began.
  void Kill(size_t node) const;
  // Returns at once. The fourth node is formatted first, and joins the cluster.
  void Start(size_t node) const;
  // The blocks that the node's data directory takes, in bytes, as `du` counts them.
  uint64_t DirectoryBytes(size_t node) const;
  // The bytes that the node has given to the block layer.
  uint64_t WrittenBytes(size_t node) const;

  const Clock& clock() const { return clock_; }
  const std::shared_ptr<grpc::Channel>& channel(size_t node) const { return channels_[node]; }

 private:
  const Clock& clock_;
  const System& system_;
  Channels channels_;
};

}  // namespace quorum::bench
