// SnapshotOracle: checks what replicas keep in the place of a trimmed prefix, and the decisions
// that lead there (docs/internals/snapshots.md). It compares them with a LogModel of each
// partition:
//
//   I19  The state at each point and start equals the naive replay, and is equal on all replicas.
//   I20  Each start and each image of a replica was adopted by a committed record.
//   I21  A majority has synced an image before it is adopted. The image, and the table of each
//        reader, equal the naive fold of the whole history.
//
// In addition: nothing of a format level is written before that level is committed, retention
// deletes only what a recent setting allows and only by a clock that a majority shares, no upload
// of a fenced producer is adopted, and a read is not older than it says. A compaction obeys the
// settings of the history, or has a cause (oracle_history.cc).
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/cleanup_policy.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/shard_config.h"
#include "storage/api/write_set.h"
#include "tests/sim/oracles/log_model.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

class SnapshotOracle {
 public:
  SnapshotOracle(const SimOptions* options, const EventQueue* queue, Failure* failure,
                 Statistics* statistics, Oracle* oracle)
      : options_(*options),
        queue_(*queue),
        failure_(*failure),
        statistics_(*statistics),
        oracle_(*oracle) {}

  // These settings of the topic are committed.
  void OnPolicy(TopicId topic, const CleanupPolicy& policy);
  // The leader offers a compaction in this round that covers the history.
  void OnHistoryLost(PartitionId partition, shard::HistoryLoss cause) {
    losses_[partition] = cause;
  }
  // A client asks for a trim, or begins an upload.
  void OnTrimAsked(PartitionId partition, Offset before);
  void OnUpload(const ImageId& image, const ProducerStamp& stamp) { uploaders_[image] = stamp; }
  // The wall clock of a node shows `wall_ms` while the node sends a request.
  void OnClock(NodeId node, int64_t wall_ms) { clocks_[node].insert(wall_ms / 1'000); }
  // A process has started on a directory that has stored this format level.
  void OnStarted(const ReplicaKey& key, uint32_t level) { levels_[key] = level; }
  // `committed_level` is the format level of the cluster.
  void OnSubmit(const ReplicaKey& key, const storage::WriteSet& set, uint32_t committed_level);
  // The directory has synced the image. `bytes` is null if it has lost the image again already.
  void OnHeld(const ReplicaKey& key, PartitionId partition, const ImageId& image,
              const std::string* bytes);
  // A recovery has given up the committed records from `from` on.
  void OnRecovered(PartitionId partition, Offset from);
  // A read is answered now. `continues`: see ReadCall.
  void OnRead(NodeId node, PartitionId partition, Offset from, bool continues,
              const shard::ReadResult& result);

  // A round of a shard is over, and the wall clock of its node shows `wall_ms`.
  void AfterRound(const ReplicaKey& key, int64_t wall_ms);
  // Checks a start that a replica writes or recovers.
  void CheckStart(const ReplicaKey& key, PartitionId partition, const LogStart& start);

  // The replay of everything that is committed.
  const LogModel& Model(PartitionId partition);
  // Whether one of `replicas` has ever held the image.
  bool HasHeld(PartitionId partition, const ImageId& image,
               const std::vector<ReplicaKey>& replicas);

 private:
  struct HeldImage {
    std::set<ReplicaKey> holders;
    std::optional<std::string> bytes;
  };
  struct History {
    std::optional<LogModel> model;
    // The first state that any replica has shown for each point.
    std::map<Offset, SharedPoint> states;
    std::map<ImageId, HeldImage> images;
    // The LogPoints that were judged when their leader wrote them.
    std::set<OffsetAndEpoch> judged;
    // The records below these offsets may be deleted: on request, and for any reason.
    Offset trim_asked;
    Offset deletable;
  };
  struct Setting {
    CleanupPolicy policy;
    WorldTime replaced_at = WorldTime::max();
  };
  struct Read {
    NodeId node;
    PartitionId partition;
    Offset from;
    bool continues = false;
    shard::ReadResult result;
  };

  void CheckState(const ReplicaKey& key, PartitionId partition, const SharedPoint& state);
  void CheckNewPoint(const ReplicaKey& leader, const storage::AppendBatch& append, int64_t wall_ms);
  // `log` is the leader's, and has the offer at `offset`.
  void CheckFoldOffer(PartitionId partition, const ReplicaLog& log, Offset offset, Offset end,
                      int64_t wall_ms);
  bool IsPossible(shard::HistoryLoss cause, const CleanupPolicy& policy) const;
  // The bytes of the log above `end`, and the age that the records below it have at most.
  std::pair<uint64_t, std::optional<int64_t>> DepthOf(PartitionId partition, const ReplicaLog& log,
                                                      Offset end, int64_t wall_ms);
  // Whether `agrees` is true of a majority of the leader's voters.
  bool HasMajority(const ReplicaKey& leader, PartitionId partition,
                   const std::function<bool(const Voter&)>& agrees) const;
  void CheckImage(const ReplicaKey& leader, PartitionId partition, const ImageId& image);
  void CheckUploader(PartitionId partition, const ReplicaLog& log, Offset adopted_at,
                     const ImageId& image);
  // Why the leader may delete the records below `end`; empty if it must not.
  std::optional<Counter> WhyDeletable(const ReplicaKey& leader, PartitionId partition, Offset end,
                                      int64_t wall_ms);
  bool ClocksAgree(const ReplicaKey& leader, PartitionId partition, int64_t wall_ms);
  void CheckRead(const Read& read);
  void CheckAge(const Read& read);
  // The longest world time that a node can measure as `local`.
  Duration InWorld(Duration local) const;
  // How far a clock that agrees with that of the leader can be ahead of it.
  int64_t SkewMs() const;

  const SimOptions& options_;
  const EventQueue& queue_;
  Failure& failure_;
  Statistics& statistics_;
  Oracle& oracle_;
  std::map<PartitionId, History> histories_;
  std::map<TopicId, std::vector<Setting>> settings_;
  std::map<ImageId, ProducerStamp> uploaders_;
  // Every second that the wall clock of each node has told to others.
  std::map<NodeId, std::set<int64_t>> clocks_;
  std::map<ReplicaKey, uint32_t> levels_;
  // Of this round. They may rest on a commit that the Oracle notes only after the round.
  std::vector<storage::Write> writes_;
  std::vector<Read> reads_;
  std::map<PartitionId, shard::HistoryLoss> losses_;
};

}  // namespace quorum::sim
