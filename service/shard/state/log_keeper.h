// LogKeeper: carries out what a replica decides about its log. It alone changes the cache of
// batches, the state that is derived from the log, and the log on the disk.
//
// It also stores the high watermark, because a restarted replica must defend everything that it
// knew to be committed. The watermark rises after its records were written. A separate write for
// each rise would double the number of syncs. So the watermark is written with the next records, or
// after a short while if none follow.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/record_batch.h"
#include "service/raft/effect.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_cache.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class LogKeeper {
 public:
  LogKeeper(const ShardContext& context, ReplicaTable* replicas, RoundWriter* writer)
      : context_(context),
        replicas_(*replicas),
        writer_(*writer),
        cache_(context.config.cache_bytes_max) {}

  const LogCache& cache() const { return cache_; }

  // Appends what the effect names. The batch gets the time `time_ms`, or the time of the log if
  // that is later. `draft` gets its timestamps in place, because it may be large.
  void Append(HostedReplica& hosted, const raft::AppendClientBatch& effect, int64_t time_ms,
              BatchDraft* draft);
  void Append(HostedReplica& hosted, const raft::AppendControlBatch& effect, int64_t time_ms);
  void Append(HostedReplica& hosted, const raft::AppendFetchedBatches& effect,
              const std::vector<RecordBatch>& fetched);
  // Truncates the log to `end`. Returns false and changes nothing if no batch is known to end
  // there. `border` is an offset at which a batch ends, if the caller knows one.
  [[nodiscard]] bool TruncateTo(HostedReplica& hosted, Offset end, std::optional<Offset> border);

  // Deletes the log below a committed start. Nothing waits for this write, because a restart
  // repeats a trim that was lost.
  void Trim(HostedReplica& hosted, const LogStart& start);
  // Replaces the whole log by an empty one above `start`.
  void Replace(HostedReplica& hosted, const LogStart& start);

  // Call this after each step. It notes which records are final, and plans when the watermark is
  // stored.
  void NoteStep(HostedReplica& hosted);
  // Stores the sum of the voter sets, unless the disk has it.
  // FinishRound does it for each log that has changed.
  void NoteVoterRows(HostedReplica& hosted);
  // Call this when the log is synced up to the replica's durable end.
  void NoteDurable(const HostedReplica& hosted);
  // Call this when the replica is quarantined. Nobody waits for its writes any longer, so its
  // batches would stay in the cache permanently.
  void DropBatches(PartitionId partition) { cache_.Drop(partition); }
  // Call this when the replica is about to be removed.
  void Forget(HostedReplica& hosted);

  // Before the writes of a round are submitted: adds the watermarks and the derived states that are
  // due.
  void FinishRound();
  MonoTime next_deadline() const { return bound_deadlines_.next(); }

 private:
  bool MayCompress(const HostedReplica& hosted, const RecordBatch& batch) const;
  void Add(HostedReplica& hosted, const RecordBatch& batch);
  template <typename Effect>
  void AddHere(HostedReplica& hosted, const Effect& effect, int64_t time_ms, BatchDraft* draft);
  void NoteWatermark(HostedReplica& hosted);
  void PutVoters(HostedReplica& hosted, Offset offset, const VoterSet& voters);
  void NoteDerived(HostedReplica& hosted);
  void FileBound(HostedReplica& hosted, MonoTime due);

  const ShardContext& context_;
  ReplicaTable& replicas_;
  RoundWriter& writer_;
  LogCache cache_;
  // The logs whose watermark has risen since it was last stored, and when it must be stored.
  DeadlineSet<PartitionId> bound_deadlines_;
};

}  // namespace quorum::shard
