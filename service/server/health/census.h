// Census: a summary of everything that health and /metrics know about the replicas of a shard (one
// event loop of the node), from one scan (walk) of them, with the time at which it was valid.
// CensusCollector makes and publishes it.
//
// A walk over ten thousand replicas takes milliseconds, because they are not in the processor's
// caches. So walks are rare, and while nothing happens, only the timestamp of the last result
// advances. A reader that must see the effect of an event does not guess how long that takes. It
// calls RequestRefresh with the time of the event, and compares `as_of` with it.
//
// Thread: Round on the shard's thread; RequestRefresh and the getters from any.

#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/replica.h"
#include "service/server/health/history_report.h"
#include "service/server/health/node_observer.h"
#include "service/server/health/partition_facts.h"
#include "service/server/health/shard_stats.h"
#include "service/shard/shard.h"
#include "service/transport/peers/voter_margin.h"

namespace quorum::server {

struct Census {
  // The numbers show everything that has happened before this time.
  MonoTime as_of;
  size_t replicas = 0;
  // In the order of kRoles.
  std::array<size_t, kRoles.size()> roles{};
  size_t quarantined = 0;
  // Replicas that are not behind: voters that have caught up once, observers, and quarantined
  // replicas (taken out of service after a fault). The replica of the metadata log is not counted.
  size_t in_step = 0;
  // `catching_up`: voters that have not caught up since the process started. `loading`: replicas
  // that install a snapshot. `refilling`: replicas that are rebuilt after they lost their log.
  // `joining`: assigned replicas that are not voters yet. `lag`: the longest time for which a voter
  // has been behind its leader's high watermark.
  size_t catching_up = 0;
  size_t loading = 0;
  size_t refilling = 0;
  size_t joining = 0;
  Duration lag = Duration::zero();
  // Like `loading`, but without replicas that are being added to or removed from their partition.
  size_t loading_members = 0;
  // The bytes of the largest snapshot that a compaction may have to build.
  uint64_t largest_snapshot_bytes = 0;
  // The bytes of the logs of compacted topics, without their snapshots.
  uint64_t uncompacted = 0;
  // The snapshots and logs of all replicas, without compression.
  uint64_t plain_bytes = 0;
  // Among the partitions that are led here.
  std::set<PartitionId> full_producer_tables;
  std::map<TopicId, HistoryReach> histories;

  // Counts the partitions that are led here and are close to losing their majority.
  transport::VoterMargin margin;
  // Over the partitions that have a voter here: the nodes of all voters, and the remote leaders.
  std::set<NodeId> voters;
  std::set<NodeId> leaders;
  // The number of voters here that know no leader.
  size_t leaderless = 0;
  // The voters here that neither lead nor get answers from a leader. Unlike `leaderless`, it stays
  // up between two pre-votes, when a replica follows its lost leader again.
  size_t without_leader_contact = 0;
  // The replicas that must replace this node's former directory id in the voter set (after a disk
  // replacement), and have not yet. Only those that know a leader count, because the others may
  // wait permanently.
  size_t replacing = 0;

  // Adds the census of another shard. The sum has the older time.
  void Add(const Census& other);
};

class CensusCollector {
 public:
  // All of them outlive the collector. It writes the gauges of `stats` that a walk yields.
  struct Parts {
    const shard::Shard& shard;
    NodeObserver& observer;
    ShardStats& stats;
  };

  // With more than `facts_max` replicas, facts() is empty.
  CensusCollector(const Parts& parts, const ReplicaKey& self, size_t facts_max)
      : parts_(parts), self_(self), facts_max_(facts_max) {}

  // Must be called after each iteration of the shard's event loop. Returns when the next call is
  // due at the latest.
  MonoTime Round(MonoTime now);

  // Asks for a census that is not older than `event`. It takes a second at most. Returns true if
  // the shard must be woken for it.
  bool RequestRefresh(MonoTime event);

  Census census() const { return census_.Get(); }
  std::vector<PartitionFacts> facts() const { return facts_.Get(); }

 private:
  struct Walk {
    Census census;
    std::vector<NodeObserver::WaitingPlan> waiting;
    // A follower lacks records, so it may come to count as stalled.
    bool awaits_follower = false;
  };

  void Take(MonoTime now);
  void CountProgress(PartitionId id, const raft::Replica& replica, Census* census) const;
  void CountVoters(PartitionId id, const raft::Replica& replica, Walk* walk) const;
  void CountLed(PartitionId id, const raft::Replica& replica, Walk* walk) const;
  bool IsOutsider(PartitionId id, const raft::Replica& replica) const;
  PartitionFacts FactsOf(PartitionId id, const raft::Replica& replica, MonoTime now) const;
  void SetGauges(const Census& census);

  const Parts parts_;
  const ReplicaKey self_;
  const size_t facts_max_;
  Board<Census> census_;
  Board<std::vector<PartitionFacts>> facts_;
  // The newest event of RequestRefresh.
  std::atomic<MonoTime> wanted_{MonoTime()};
  // The time of the published census, and of the last walk.
  MonoTime as_of_;
  MonoTime walked_at_;
  // The shard's replica count and its count of Raft state machine steps at the last walk.
  size_t replicas_ = 0;
  uint64_t steps_ = 0;
  // True while the result of the last walk is known to be current.
  bool holds_ = false;
};

}  // namespace quorum::server
