// TailWorld: the LogService of two nodes on one thread, with simulated time, fake replicas, and
// streams that hold one message. Node 2 has the replicas of "orders", and node 1 relays.
//
//   TailWorld world;
//   TailClient& client = world.Tail(1, TailAt(0));
//   world.log.Append(0);
//   world.Run();
//   EXPECT_EQ(client.tail().offsets, ...);

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/scheduler.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::frontend {

using transport::FakeCatalog;
using transport::FakeShards;

class TailWorld;

// The replicas of one node. They answer and park reads as a shard does.
class ParkingShard {
 public:
  struct Partition {
    std::vector<RecordBatch> batches;
    shard::ReplicaStatus status;
  };

  // These wake the parked reads. A batch has two records.
  void Append(uint32_t partition, size_t value_size = 10);
  void AppendControl(uint32_t partition);
  void Add(uint32_t partition, RecordBatch batch);
  void Change(uint32_t partition, const std::function<void(shard::ReplicaStatus&)>& change);

  void Serve(shard::ShardCall call);
  // The parked reads that somebody still waits for.
  size_t parked() const;

  // The calls about a partition, and those about none.
  size_t calls = 0;
  size_t probes = 0;
  bool is_stuck = false;

 private:
  Partition& At(uint32_t index);
  void Read(shard::ReadCall call);

  std::map<uint32_t, Partition> partitions_;
  std::vector<shard::ReadCall> parked_;
};

// The client's end of a Tail or a TailMany. It reads all that comes, unless it is paused.
class TailClient {
 public:
  struct Seen {
    std::vector<int64_t> offsets;
    std::vector<v1::TailResponse::Progress> progress;
    // The reason, with the cause of a stall; "OK"; or the number of the code. Empty while open.
    std::string end;
  };

  TailClient(std::shared_ptr<PeerStream> stream, bool many);

  void Send(const google::protobuf::MessageLite& request);
  void Add(uint64_t id, const v1::TailRequest& request);
  void Pause() { paused_ = true; }
  void Resume();
  PeerStream& stream() { return *stream_; }
  // A Tail has the id 0.
  Seen& tail(uint64_t id = 0) { return tails_[id]; }

  // Of a TailMany: `open_tails` of each heartbeat, and the end of the stream.
  std::vector<uint32_t> heartbeats;
  std::string end;

 private:
  void Take(grpc::ByteBuffer bytes);

  const std::shared_ptr<PeerStream> stream_;
  const bool many_;
  bool paused_ = false;
  bool reading_ = false;
  std::map<uint64_t, Seen> tails_;
};

class TailWorld : public Clock, public Scheduler {
 public:
  explicit TailWorld(const ClientLimits& limits = {});
  ~TailWorld() override;

  // Runs all that is due within `time`.
  void Run(Duration time = Duration::zero());
  // Both run until the stream waits. `principal` is empty for a node without TLS.
  TailClient& Tail(int32_t node, const v1::TailRequest& request, const std::string& principal = "");
  TailClient& Many(int32_t node, const std::string& principal = "");

  ClientParts& parts(int32_t node);
  FakeCatalog& catalog(int32_t node);
  FakeShards& shards(int32_t node);
  // The open calls of node 1 at node 2, each as "METHOD" or "METHOD PRINCIPAL".
  std::multiset<std::string> Relayed() const;

  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }
  void RunAfter(Duration wait, std::function<void()> run) override;
  std::unique_ptr<Workers> StartWorkers(size_t threads) override;

  // The replicas of node 2.
  ParkingShard log;
  // No message of node 2 reaches node 1.
  bool is_cut = false;
  // No caller may read these topics.
  std::set<std::string> denied;
  // The timers that have fired.
  size_t timers = 0;

 private:
  class Call;
  struct Node;

  std::shared_ptr<Call> Dial(int32_t node, const std::string& path, const std::string& principal,
                             bool relayed);

  MonoTime now_{std::chrono::seconds(1'000)};
  std::map<int32_t, std::unique_ptr<Node>> nodes_;
  std::vector<std::shared_ptr<Call>> calls_;
  std::deque<TailClient> clients_;
  std::multimap<MonoTime, std::function<void()>> events_;
};

// A request for a partition of "orders".
v1::TailRequest TailAt(int64_t offset, uint32_t partition = 0);
// The numbers from `first` up to, but not including, `end`.
std::vector<int64_t> OffsetRange(int64_t first, int64_t end);

}  // namespace quorum::frontend
