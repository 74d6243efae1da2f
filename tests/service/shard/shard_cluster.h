// ShardCluster: three nodes, each with one Shard and a disk of its own. The network between them
// delivers each message after one millisecond, and counts the requests. Everything runs on one
// thread with one clock.
//
//   ShardCluster cluster;
//   cluster.Birth(Id(7), 0);                 // On all three; node 1 is the first to campaign.
//   cluster.Advance(Ms(1000));
//   cluster.Append(Id(7));
//
// Thread: the test's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/disk_room.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/shard.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::shard {

class ShardCluster {
 public:
  static constexpr int32_t kNodes = 3;

  // How many requests have left a node, by kind. `fetch_entries` counts the entries of the Fetches.
  struct Traffic {
    size_t votes = 0;
    size_t begins = 0;
    size_t ends = 0;
    size_t fetches = 0;
    size_t fetch_entries = 0;
    size_t snapshots = 0;
    size_t syncs = 0;
    size_t requests() const { return votes + begins + ends + fetches + snapshots; }
  };

  // The reports of a node's shard to its observer, over all starts of the process.
  struct Seen {
    int trims = 0;
    int installations = 0;
    int refills = 0;
    int quarantines = 0;
    size_t downloaded = 0;
    // The bytes of all images that its folds have written.
    uint64_t folded = 0;
    size_t scrubbed = 0;
    Duration scrub_behind = {};
    // The alarms that are raised now.
    std::map<Alarm, std::string> alarms;
  };

  // Sees each answer before it travels, and may change it. The answer is lost if the result is
  // false.
  using Tap = std::function<bool(const LaneRequest&, LaneResponse*)>;

  explicit ShardCluster(uint32_t lanes = 1);
  ShardCluster(int32_t nodes, const ShardConfig& config);
  ~ShardCluster();

  // Creates the partition on the first `voters` nodes. Node 1 + `first` campaigns at once.
  void Birth(PartitionId partition, size_t first, int32_t voters = kNodes);
  void Advance(Duration by);
  // Stops the machine of a node permanently. Requests to it time out.
  void Stop(int32_t node);
  // Tells the node how much room its disk has.
  void SetDiskRoom(int32_t node, DiskRoom room);
  // Ends the process of a node, but not its machine: connections to it break, and further ones are
  // refused.
  void Kill(int32_t node);
  // Starts the process of a node again with the synced content of its disk. A running one is killed
  // first.
  void Restart(int32_t node);
  // Takes effect at the next Restart. One Shard still runs all lanes.
  void SetShardCount(int32_t node, uint32_t count);
  void SetTap(Tap tap) { tap_ = std::move(tap); }
  // Sets the error of a node's wall clock.
  void SetClockError(int32_t node, Duration error);
  // While `hold` is set, the disk of the node syncs writes, but does no reads and no work on
  // images.
  void HoldReads(int32_t node, bool hold);
  // While `hold` is set, the disk of the node syncs no writes.
  void HoldWrites(int32_t node, bool hold);

  int32_t size() const { return static_cast<int32_t>(nodes_.size()); }
  MonoTime now() const { return clock_.Now(); }
  bool Runs(int32_t node) const { return Find(node) != nullptr; }
  // The node must run.
  Shard& shard(int32_t node) const;
  storage::MemoryDisk& disk(int32_t node) const;
  const Seen& seen(int32_t node) const;
  // The content of the disk at the last start.
  const storage::RecoveredStore& recovered(int32_t node) const;

  // Breaks the connections from one node to another. The next request makes new ones.
  void Reset(int32_t from, int32_t to);
  // From now on the requests of one node to another are lost, as if it had a wrong address. It
  // still answers the requests of that node.
  void Cut(int32_t from, int32_t to) { cuts_.emplace(from, to); }
  void Heal() { cuts_.clear(); }
  // From now on all answers to the node share a line of this rate. It also carries the answers
  // whose callers have given up. Each answer has 300 bytes of headers.
  void LimitLine(int32_t node, uint64_t bytes_per_second);
  // From now on each message takes this long. Whole milliseconds.
  void SetLatency(Duration one_way) { latency_ = one_way; }
  // The bytes that were put on the limited line.
  uint64_t Carried(int32_t node) const;

  // The node that is a ready leader by its own state; 0 if there is none.
  int32_t LeaderOf(PartitionId partition) const;
  const raft::Replica& Replica(int32_t node, PartitionId partition) const;
  // Appends one record at the leader. The result becomes true when the record is committed.
  std::shared_ptr<bool> Append(PartitionId partition);
  // Appends one record at the leader, and runs until the append is answered, but at most for a
  // second.
  AppendResult AppendAndWait(PartitionId partition);
  // Reads at a node. The result becomes true when the node shows the record at `from`.
  std::shared_ptr<bool> Read(int32_t node, PartitionId partition, Offset from);

  // The traffic since the last call.
  Traffic TakeTraffic();

 private:
  struct Node;

  // A request that has no answer yet.
  struct Call {
    int32_t from = 0;
    int32_t to = 0;
    PeerDone done;
  };

  void Send(int32_t from, LaneRequest request, Duration timeout, PeerDone done);
  void DialBack(int32_t from, int32_t voter, Duration timeout, std::function<void(bool)> done);
  void Arrive(uint64_t call, LaneRequest request);
  // Ends the call one latency after `wait`, unless it has ended by then.
  void EndSoon(uint64_t call, PeerResult result, Duration wait = Duration::zero());
  void End(uint64_t call, const PeerResult& result);
  void RunDue();
  // The next time at which something happens.
  MonoTime NextEvent() const;
  Node& Machine(int32_t node) const;
  // Null unless the process runs.
  Node* Find(int32_t node) const;

  ManualClock clock_;
  std::vector<std::unique_ptr<Node>> nodes_;
  Tap tap_;
  Duration latency_ = Ms(1);
  std::multimap<MonoTime, std::function<void()>> net_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
  std::set<int32_t> refusing_;
  std::set<std::pair<int32_t, int32_t>> cuts_;
  Traffic traffic_;
};

}  // namespace quorum::shard
