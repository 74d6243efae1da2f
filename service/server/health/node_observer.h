// NodeObserver: shows the work of a shard to the outside: numbers, log lines and the trace. Each
// log line about a partition begins with the same prefix:
//
//   [p=orders:0 e=5 Leader hw=90 leo=98] was Candidate: majority; leader=1
//
// A role change logs one INFO line, but repeated pre-votes in one epoch log none. A peer can cause
// some of the lines, so their number per second is limited. The log tells how many were left out.
//
// Thread: the shard's. The object is made and destroyed while the shard does not run.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/ids.h"
#include "base/log_limit.h"
#include "base/time.h"
#include "service/raft/trace.h"
#include "service/raft/voter_plan.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/peer_liveness.h"
#include "service/server/health/partition_facts.h"
#include "service/server/health/shard_stats.h"
#include "service/server/process/trace_file.h"
#include "service/shard/api/shard_config.h"

namespace quorum::server {

class NodeObserver : public shard::ShardObserver {
 public:
  struct Outputs {
    // Returns the name of a topic. Called on the shard's thread.
    std::function<std::string(TopicId)> topic_name;
    // The place where others look up the leader. May be null, as may the trace.
    LeaderHints* hints = nullptr;
    TraceFile* trace = nullptr;
    // Gets the suspicions. May be null.
    PeerLiveness* liveness = nullptr;
    // True if the catalog lists the directory. Called on the shard's thread.
    std::function<bool(const ReplicaKey&)> is_member = [](const ReplicaKey&) { return false; };
    // See raft::TraceEvent::deposed. Called on the shard's thread.
    std::function<void(PartitionId)> on_deposed = [](PartitionId) {};
  };

  // All of them outlive the observer.
  NodeObserver(ShardStats* stats, const Clock* clock, Outputs outputs);

  void OnTrace(PartitionId partition, const raft::TraceEvent& event) override;
  void OnQuarantine(PartitionId partition, const std::string& reason) override;
  void OnReplicas(size_t open) override;
  void OnAppend(size_t records, size_t bytes) override;
  void OnRefusal(raft::RaftError error) override;
  void OnDamagedFetch(PartitionId partition, const ReplicaKey& leader) override;
  void OnMisroutedAnswer(const ReplicaKey& asked, const ReplicaKey& responder) override;
  void OnAppendJudged(shard::AppendRefusal refusal) override;
  void OnStart(PartitionId partition, shard::StartChange change, const LogStart& start) override;
  void OnFolded(PartitionId partition, const ImageId& image) override;
  void OnHistoryLost(PartitionId partition, shard::HistoryLoss cause) override;
  void OnDownloaded(size_t bytes) override;
  void OnAlarm(PartitionId partition, shard::Alarm alarm, const std::string& text) override;
  void OnScrubbed(size_t bytes, Duration behind) override;
  void OnSuspicion(NodeId node, bool begins) override;

  // The replicas that are quarantined now. The caller logs them (health_watch.h), because this
  // class may not know the names of their topics yet when a process starts. Any thread.
  std::vector<QuarantinedReplica> Quarantined() const { return quarantined_.Get(); }

  // The replicas with the alarm kImageMissing. Any thread.
  std::set<PartitionId> LostImages() const { return lost_images_.Get(); }

  // A plan that waits for one reason for this long gets a line in the log.
  static constexpr Duration kPlanPatience = std::chrono::seconds(10);
  struct WaitingPlan {
    PartitionId partition;
    raft::PlanWait::Kind kind;
    // For people.
    std::string text;
  };
  // Takes all plans that wait now, of the partitions that the shard leads.
  void NoteWaitingPlans(const std::vector<WaitingPlan>& plans);

  // True if a refill of the replica has begun since it was opened.
  bool WasRefilled(PartitionId partition) const { return refilled_.count(partition) > 0; }
  // For a replica that is below its promised end at the start of the process.
  void NoteRefill(PartitionId partition) { refilled_.insert(partition); }

  // Forgets the partitions for which `open` is false.
  void Forget(const std::function<bool(PartitionId)>& open);
  // True if a replica was opened or closed since the last Forget.
  bool replicas_changed() const { return replicas_changed_; }

 private:
  std::string Prefix(PartitionId partition, const raft::TraceEvent& event) const;
  std::string Prefix(PartitionId partition) const;
  void EndQuarantine(PartitionId partition);
  // True if one more line about a partition may be written.
  bool AllowLine() { return Allow(limit_, "partitions"); }
  // The same for lines about ignored messages of peers. Their limit is separate, so that many of
  // them do not hide a role change.
  bool AllowRefusalLine() { return Allow(refusal_limit_, "ignored messages"); }
  bool Allow(LogLimit& limit, const char* subject);
  bool RepeatsFutilePreVote(PartitionId partition, const raft::TraceEvent& event);
  void LogEvent(PartitionId partition, const raft::TraceEvent& event);
  void NoteRefusedClaim(PartitionId partition, const raft::TraceEvent& event);
  void LogRefusal(PartitionId partition, const raft::TraceEvent& event);
  void NoteVoterChange(PartitionId partition, const raft::TraceEvent& event);

  ShardStats& stats_;
  const Clock& clock_;
  const Outputs outputs_;
  LogLimit limit_;
  LogLimit refusal_limit_;
  absl::flat_hash_map<PartitionId, Offset> high_watermarks_;
  struct PreVotes {
    Epoch epoch;
    std::optional<ReplicaKey> leader;
    uint64_t rounds = 0;
  };
  absl::flat_hash_map<PartitionId, PreVotes> pre_votes_;
  Board<std::vector<QuarantinedReplica>> quarantined_;
  Board<std::set<PartitionId>> lost_images_;
  // The alarms that are up, by their index in kAlarms. Bounded by the replicas of the shard.
  std::set<std::pair<PartitionId, size_t>> alarms_;
  // Why each plan waits, and since when; kNever once it is logged.
  std::map<PartitionId, std::pair<raft::PlanWait::Kind, MonoTime>> waiting_plans_;
  std::set<PartitionId> refilled_;
  bool replicas_changed_ = false;
};

// The index of the counter for a refusal. kNone has no counter.
size_t RefusalIndex(raft::RaftError error);

}  // namespace quorum::server
