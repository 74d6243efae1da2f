// SessionOracle: checks fetch sessions (docs/internals/architecture.md, "The shard").
//
// One fetch session carries the fetches of many partitions from a follower node to a leader node.
// To stay short, its messages name only the partitions that have changed. So a message also says
// something about the partitions that it leaves out, and that must be true:
//
//   * In a request: the follower is still in the epoch that it named last, and still follows this
//     leader.
//   * In an answer: the node still leads the epoch for which the follower waits.
//
// A replica for which this is no longer true must be withdrawn by name. The oracle compares each
// message with the replicas at the moment when the message leaves. In addition, it checks that a
// replica has no fetch open at two leaders at once (I15), and installs only a snapshot that the
// leader of its present epoch has offered. It also counts the sessions that end.
//
// The requests of sessions also prove that a leader still leads
// (service/shard/peers/read_rounds.h). A wrong proof gives a stale answer only if the leader was
// replaced at that moment, which is rare. So the oracle checks the proof itself.
//
// A leader must stay within the credit of a standing Fetch, and a follower may continue only where
// an entry has ended. A response must stay within the budgets of its request.
//
// Thread: the simulator's only one.

#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "base/ids.h"
#include "service/raft/replica.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/sim_network.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

class SessionOracle : public NetworkObserver {
 public:
  SessionOracle(Failure* failure, Statistics* statistics, Oracle::FindReplica find_replica)
      : failure_(*failure), statistics_(*statistics), find_replica_(std::move(find_replica)) {}

  void OnRequestLeaves(const shard::LaneRequest& request) override;
  void OnAnswerLeaves(const shard::LaneRequest& request,
                      const shard::LaneResponse& response) override;
  // The replica of the node has just installed the snapshot of `start`.
  void OnInstalled(NodeId node, PartitionId partition, Offset start);
  // The number of session requests that have left so far. It marks the moment of a question.
  uint64_t requests() const { return requests_; }
  // The node answers a linearizable question, which was asked when requests() was `asked_at`. A
  // majority of its voters, with itself, must have followed it in a request since then.
  void OnProven(NodeId node, Lane lane, uint64_t asked_at,
                const shard::PartitionDescription& description);
  // The process of the node has ended, and so have all its sessions.
  void OnStopped(NodeId node);

 private:
  // The last statement of a follower about one partition.
  struct Claim {
    Epoch epoch;
    // The request that named the partition.
    uint64_t request_number = 0;
    // The replica was then a follower of the node that it asks. It may also ask to find a leader.
    bool follows = false;
    // An answer has named the partition, so the follower no longer waits for one.
    bool settled = false;
  };
  struct Link {
    NodeId follower;
    NodeId leader;
    Lane lane;
    auto operator<=>(const Link&) const = default;
  };
  struct Session {
    uint64_t id = 0;
    // The key and the nonce identify the process of the follower. Session ids do not, because each
    // process counts from 1. The number of a start does not either, because a directory that was
    // wiped or restored may repeat it.
    ReplicaKey follower;
    uint64_t nonce = 0;
    ReplicaKey leader;
    std::map<PartitionId, Claim> claims = {};
    // The answers with `more` that are not echoed yet.
    std::set<uint64_t> unechoed = {};
  };

  static Link LinkOf(const shard::LaneRequest& request);
  // Notes what an entry of a request says about its partition.
  void Name(const Link& link, Session& session, const shard::FetchEntry& entry,
            uint64_t request_number);
  void CheckFollower(const Link& link, const Session& session, uint64_t request_number);
  void CheckLeader(const Link& link, Session& session, const shard::FetchAnswer& answer);
  void CheckOneSession(const Link& link, PartitionId partition);
  void CheckCredit(const Link& link, Session& session, const shard::FetchBatch& request,
                   const shard::FetchAnswer& answer);
  void CheckBudgets(const Link& link, const shard::FetchBatch& request,
                    const shard::FetchAnswer& answer);

  Failure& failure_;
  Statistics& statistics_;
  const Oracle::FindReplica find_replica_;
  std::map<Link, Session> sessions_;
  uint64_t requests_ = 0;
  // The value of `requests_` after the newest request of each link.
  std::map<Link, uint64_t> last_requests_;
  // Its value when a follower withdrew a partition from a leader, unless it has named it again.
  std::map<std::tuple<ReplicaKey, ReplicaKey, PartitionId>, uint64_t> withdrawals_;
  // By follower: the offsets at which a plain Fetch or an entry with a span has ended.
  std::set<std::tuple<NodeId, PartitionId, Offset>> ends_;
  // The starts that leaders have offered: to which node, and in which epoch.
  std::set<std::tuple<NodeId, PartitionId, Epoch, Offset>> offers_;
};

}  // namespace quorum::sim
