// VoterOracle: checks each change of a voter set (docs/internals/voters.md), in the round in which
// its leader appends it, and again when it reaches another log:
//
//   I12  A leader changes one voter at a time, and only after it has committed the set before and a
//        record of its own epoch. It never removes itself.
//   I26  No log holds an uncommitted voter set that removes the replica of this log.
//   I27  A process that has counted a start of a directory refuses the older starts, and those
//        that have forgotten what it has heard.
//
// In addition, each step follows a committed plan, and no plan undoes a newer one. The new set has
// a majority that the leader has heard lately, and a silent voter goes before its replacement
// comes. The Oracle counts votes and commits by the set in force.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/shard/api/peer_messages.h"
#include "storage/api/write_set.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/oracles/oracle_catalog.h"
#include "tests/sim/oracles/replica_log.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

class VoterOracle {
 public:
  VoterOracle(const SimOptions* options, const EventQueue* queue, Failure* failure,
              Statistics* statistics, const Oracle* oracle, const CatalogOracle* catalog)
      : options_(*options),
        queue_(*queue),
        failure_(*failure),
        statistics_(*statistics),
        oracle_(*oracle),
        catalog_(*catalog) {}

  // A process has started on a directory that has forgotten nothing.
  void OnStarted(const shard::PeerIdentity& identity);
  // The directory has forgotten something, and `witness` has stored enough to know that.
  void OnForgotten(const ReplicaKey& key, const ReplicaKey& witness);
  // The process of the node reads no message before `until`.
  void OnPaused(NodeId node, WorldTime until) { paused_until_[node] = until; }
  // The node has got a message of that directory.
  void OnHeard(NodeId node, const ReplicaKey& from) { heard_[{node, from}] = queue_.now(); }
  // A request has reached the process. Returns the function that must get its answer, or null.
  std::function<void(const shard::LaneResponse&)> Watch(const ProcessId& process,
                                                        const shard::LaneRequest& request);
  void OnSubmit(const storage::WriteSet& set);
  // A round of a shard is over, and the Oracle has noted its commits.
  void AfterRound(const ProcessId& process);
  // The run is over. Counts the committed changes.
  void Finish();

 private:
  // A voter set that a leader has just appended.
  struct VoterStep {
    PartitionId partition;
    ReplicaKey leader;
    VoterSet voters;
    // Both are absent if only the plan version has changed.
    std::optional<ReplicaKey> added = std::nullopt;
    std::optional<ReplicaKey> removed = std::nullopt;
  };

  // The numbers of the first and of the newest start of a directory that a process has counted.
  struct CountedStarts {
    Incarnation first;
    Incarnation newest;
  };

  void CheckRecord(const ReplicaKey& key, PartitionId partition, Offset offset);
  void CheckGuards(const VoterStep& step, const LoggedVoters& before, const LoggedVoters& after);
  void CheckPlan(const VoterStep& step, const VoterSet& before);
  // Whether the leader must know that the voter does not fetch.
  bool IsSilent(const ReplicaKey& leader, const ReplicaKey& voter);

  const SimOptions& options_;
  const EventQueue& queue_;
  Failure& failure_;
  Statistics& statistics_;
  const Oracle& oracle_;
  const CatalogOracle& catalog_;

  // The offsets of the control batches that were submitted in this round.
  std::vector<std::pair<PartitionId, Offset>> submitted_;
  // The voter records that were judged when their leader wrote them.
  std::set<std::tuple<PartitionId, Offset, Epoch>> judged_;
  // When each node has got the last message from each directory.
  std::map<std::pair<NodeId, ReplicaKey>, WorldTime> heard_;
  std::map<NodeId, WorldTime> paused_until_;
  // The keys and nonces of OnStarted.
  std::set<std::pair<ReplicaKey, uint64_t>> sound_starts_;
  // By the node and the process life of the receiver, and the sender.
  std::map<std::tuple<NodeId, uint64_t, ReplicaKey>, CountedStarts> counted_;
  // The arguments of OnForgotten.
  std::set<std::pair<ReplicaKey, ReplicaKey>> witnesses_;
};

}  // namespace quorum::sim
