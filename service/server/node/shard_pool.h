// ShardPool: the shards of a node. Each has its own thread, observer and statistics. A lane belongs
// to the same shard as long as the process runs; callers need not know to which one.
//
//   ShardPool pool(config, count, parts);
//   pool.Open(recovered_replicas);
//   pool.Start();
//   ...
//   pool.HandOver(timeout);
//   pool.Stop();
//
// Thread: the ShardDirectory, PostAll, AskForCensus and all getters from any; the rest from the
// owner's. Work may be posted before Start, and then waits. Work that is posted after Stop is never
// done.

#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/rpc/leader_hints.h"
#include "service/server/health/census.h"
#include "service/server/health/node_meters.h"
#include "service/server/health/node_observer.h"
#include "service/server/health/partition_facts.h"
#include "service/server/health/shard_stats.h"
#include "service/server/process/trace_file.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/shared/peer_pulse.h"
#include "service/shard/shared/peer_windows.h"
#include "storage/api/log_reader.h"
#include "storage/api/log_writer.h"
#include "storage/api/recovery.h"

namespace quorum::server {

// The part of the budgets of a node that each of `count` shards gets.
shard::SnapshotConfig ShareOf(const shard::SnapshotConfig& node, size_t count);

class ShardPool : public shard::ShardDirectory {
 public:
  // All of them outlive the pool. Only the writer, the reader and the images may be destroyed
  // earlier, once Stop has returned.
  struct Parts {
    const Clock& clock;
    storage::LogWriter& writer;
    storage::LogReader& reader;
    storage::ImageStore& images;
    shard::PeerTransport& transport;
    KnownStarts& starts;
    NodeObserver::Outputs outputs;
    // With more replicas, facts() is empty. 0: always. Also the number of topics with a meter.
    size_t facts_max = 0;
  };

  // `config` holds the limits of the whole node, of which each shard gets its part. Each shard also
  // gets its own random numbers from the seed.
  ShardPool(const shard::ShardConfig& config, size_t count, const Parts& parts);
  // Like Stop.
  ~ShardPool() override;

  // Opens the replicas that the disk holds. Call it once, before Start.
  void Open(const std::vector<storage::RecoveredReplica>& replicas);
  void Start();

  // All shards resign from their leaderships, but go on to vote. Returns true if successors were
  // found for all partitions within `timeout`.
  bool HandOver(Duration timeout);

  // Ends the threads. No round runs afterwards.
  void Stop();

  shard::ShardApi& ForPartition(PartitionId partition) override;
  shard::ShardApi& ForLane(Lane lane) override;

  // Posts a call to each shard. Returns false if one of them had no room; the others have got
  // theirs.
  bool PostAll(const std::function<shard::ShardCall()>& make);

  std::vector<const ShardStats*> stats() const;
  NodeMeters& meters() { return meters_; }
  // The number of replicas that are open in all shards.
  size_t replica_count() const;
  // The sum over all shards. It may be some seconds old, and says so.
  Census census() const;
  // Makes census() show everything up to `event` within about a second. Returns at once.
  void AskForCensus(MonoTime event);
  // Replicas that are quarantined now.
  std::vector<QuarantinedReplica> Quarantined() const;
  std::set<PartitionId> LostImages() const;
  // The facts of every replica, from the census. Empty if there are too many replicas.
  std::vector<PartitionFacts> facts() const;
  // The time since the newest round of the slowest shard began. About a second if the node is idle.
  Duration OldestRound(MonoTime now) const;

 private:
  struct Runner;

  const Parts parts_;
  const uint32_t lane_count_;
  PeerPulse pulse_;
  SilenceDetector silence_;
  PeerWindows windows_;
  NodeMeters meters_{parts_.facts_max};
  std::vector<std::unique_ptr<Runner>> runners_;
};

}  // namespace quorum::server
