// NodeHealth: judges the state of a node, for probes and for clients that choose a node
// (docs/operations/monitoring.md, "Probes").
//
// Liveness depends only on this process, never on other nodes. Otherwise a supervisor would restart
// sound nodes because another one has failed.
//
// A node can serve when four things are true. It has read the catalog up to its watermark. The
// catalog has registered this process. Every replica that the catalog assigns to this node is open.
// Each of them that votes has been in step with its leader once. After that, the node stops serving
// only in these cases: it drains, it cannot understand the catalog, a peer does not count this
// start of the data directory, a loop stands still, or a replica has been behind its leader for
// long. A replica without a leader changes nothing, because the cause may lie in other nodes.
//
// Readiness asks for more, because a rolling restart goes on to the next node as soon as this one
// is ready. A node with a fault of its own, such as a quarantined replica, is not ready. A node
// that has just started is not ready while one more stop would cost a partition that is assigned to
// it its majority, or until the other voters have reached it. Once a node has been ready, the state
// of other nodes does not count any more. Otherwise one lost disk would make all nodes unready, and
// clients would find no node at all.
//
// A node is not ready either while its disk is full, or while leaders call its voters weak
// (service/raft/soundness.h) although their majorities are sound. If most voters are weak, none of
// them is blamed, so that operators still find a node that deletes a topic. A node that starts does
// not wait for weak voters elsewhere, because their restart may be the cure.
//
// A replica that joins a partition does not count until it votes, because a node must not become
// unready by being given more work. There is one exception: a node with a new disk becomes ready
// only when it has taken the votes of the old one, so that "ready" tells that the repair is over.
//
//   ""  liveness     the loops run
//   startup          the data directory is open and served
//   readiness        the node serves and is sound, and the next node may be restarted
//   connected        ready, and not cut off from its peers; for load balancers
//   stoppable        no partition loses its majority when this node stops, and it can start again
//   no-stop-*        see stop_notice.h
//   quorum.v1.*      LogService, LeadService and AdminService: the node can serve. VoterService,
//                    ObserverService and NodeService: same as liveness, because other nodes must
//                    reach a node that is still catching up
//
// Thread: Update from one thread at a time; everything else from any.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/soundness.h"
#include "service/server/health/partition_facts.h"
#include "service/server/health/stop_notice.h"

namespace quorum::server {

struct HealthInputs {
  MonoTime now;
  // The time since the last round of the loop that is furthest behind.
  Duration oldest_round = Duration::zero();
  // True if the catalog was read up to its watermark and has registered this process.
  bool caught_up = false;
  // False if the directory was formatted to join a cluster, and holds nothing of one yet.
  bool has_met_cluster = true;
  // The replicas that the catalog assigns to this node, without the replica of the catalog itself.
  size_t assigned = 0;
  // Replicas that are open, and have been in step with their leader or need not be.
  size_t in_step = 0;
  // Voters that have not been in step with their leader yet.
  size_t catching_up = 0;
  // Replicas that load a snapshot, and replicas below their promised end. They cannot take over
  // from their leaders, so the node is not ready. Replicas that join a partition are left out.
  size_t loading = 0;
  size_t refilling = 0;
  // How long the worst voter has been behind its leader.
  Duration lag = Duration::zero();
  bool catalog_failed = false;
  // True if a peer has said recently that this start of the data directory does not count.
  bool fenced = false;
  bool draining = false;
  // Why the node refuses all clients; empty if it does not.
  std::string refusal;
  // True if the disk takes no records.
  bool disk_full = false;
  // See FileWatch.
  std::vector<std::string> lost_vital_files;
  std::vector<std::string> lost_record_files;
  std::vector<LostSnapshot> lost_snapshots;
  // The faults of this node, one sentence each. A node with a fault is not ready.
  std::vector<std::string> faults;
  // The number of partitions that would lose their majority with one more node. `assigned` counts
  // those that have a voter or an assigned replica on this node id, `rests_on_this` those that lose
  // their majority when this process stops. Absent while the leader of a partition here has not
  // reported.
  struct Margin {
    uint32_t assigned = 0;
    uint32_t rests_on_this = 0;
  };
  std::optional<Margin> margin = Margin();
  // Replicas that have not taken the vote of an earlier disk of this node yet.
  size_t replacing = 0;
  // The nodes that vote in a partition with this one, and whose last call has not reached this
  // process.
  std::vector<NodeId> not_reached_by;
  // The partitions in which this node's voter is weak while a majority is sound, the state of one
  // such voter if it is known, and for how long there have been such partitions.
  uint32_t weak = 0;
  std::optional<raft::Soundness> weakness;
  Duration weak_for = Duration::zero();
  // See transport::WhyCutOff.
  std::string cut_off;
};

class NodeHealth {
 public:
  // A loop that has begun no round for this long stands still. An idle loop needs a tenth of that.
  static constexpr Duration kStandstill = std::chrono::seconds(10);
  // A node is no longer ready if a voter is behind for longer than kLagMax, and is ready again
  // below kLagOver. The two differ, and are far above the protocol's time-outs, so that readiness
  // does not change back and forth under load.
  static constexpr Duration kLagMax = std::chrono::seconds(30);
  static constexpr Duration kLagOver = std::chrono::seconds(5);
  // A ready node stays so until its voters have been weak for this long, because one slow call
  // between two nodes must not send all clients away.
  static constexpr Duration kWeakMax = std::chrono::seconds(5);
  // The same if only one node cannot reach this one. That node may be losing packets, and needs two
  // keepalive periods to replace a stuck connection.
  static constexpr Duration kAccusedByOneMax = std::chrono::seconds(20);
  // A node counts as connected until it has been cut off for this long.
  static constexpr Duration kCutOffMax = std::chrono::seconds(8);

  // Called for each health name at first, and whenever its answer changes. Any thread may call it.
  using Publish = std::function<void(const std::string& service, bool serving)>;

  explicit NodeHealth(Publish publish);

  // All health names.
  static std::vector<std::string> Names();

  // Returns true if the node has become ready just now, for the first time.
  bool Update(const HealthInputs& inputs);

  bool live() const { return live_; }
  bool serves() const { return serves_; }
  bool ready() const { return ready_; }
  // True from the first moment of readiness on.
  bool was_ready() const { return was_ready_; }
  bool connected() const { return connected_; }
  bool stoppable() const { return stoppable_; }
  // The reasons why the node is not ready, or should not be stopped, one per line. Empty if there
  // is none.
  std::string WhyNotReady() const { return why_not_ready_.Get(); }
  std::string WhyNotStoppable() const { return why_not_stoppable_.Get(); }
  std::string WhyNotConnected() const { return why_not_connected_.Get(); }
  StopNotice& stop_notice() { return stop_notice_; }

 private:
  // These add the reasons against readiness to `why`.
  void JudgeServing(const HealthInputs& inputs, std::vector<std::string>* why);
  void JudgeStart(const HealthInputs& inputs, std::vector<std::string>* why) const;
  void JudgeWeakness(const HealthInputs& inputs, std::vector<std::string>* why) const;
  // `why` has the reasons against readiness.
  void JudgeConnection(const HealthInputs& inputs, std::vector<std::string> why);
  void Say(const std::string& service, bool serving);

  const Publish publish_;
  StopNotice stop_notice_{publish_};
  std::map<std::string, bool> said_;
  // True once everything was in step. Replicas that the catalog assigns later do not count for
  // readiness.
  bool was_in_step_ = false;
  bool was_ready_ = false;
  bool lags_ = false;
  std::optional<MonoTime> cut_off_since_;
  std::atomic<bool> connected_{false};
  std::atomic<bool> live_{true};
  std::atomic<bool> serves_{false};
  std::atomic<bool> ready_{false};
  std::atomic<bool> stoppable_{false};
  Board<std::string> why_not_ready_;
  Board<std::string> why_not_stoppable_;
  Board<std::string> why_not_connected_;
};

}  // namespace quorum::server
