#include "service/shard/state/log_keeper.h"

#include <algorithm>

#include "base/check.h"
#include "base/log/control_record.h"
#include "base/plant.h"

namespace quorum::shard {
namespace {

// Everything below is committed and synced here, so it is never cut.
Offset FinalEnd(const HostedReplica& hosted) {
  return std::min(hosted.replica.committed(), hosted.replica.log().durable_end());
}

}  // namespace

// Snapshots are plain, so the compaction of a compressed log would grow a disk that may be full.
bool LogKeeper::MayCompress(const HostedReplica& hosted, const RecordBatch& batch) const {
  const bool may_be_compacted = hosted.id == kMetadataPartition || !hosted.knows_policy ||
                                hosted.policy.kind == CleanupPolicy::Kind::kCompact;
  return context_.config.compresses_batches && !batch.control() &&
         batch.size() >= context_.config.compressed_bytes_min &&
         (!may_be_compacted || Planted(Plant::kCompactedTopicIsCompressed));
}

// No timestamp of a batch is lower than that of the batch before it. Records may carry any time. So
// only the base timestamp, which comes from the leaders' clocks, lets producers expire.
template <typename Effect>
void LogKeeper::AddHere(HostedReplica& hosted, const Effect& effect, int64_t time_ms,
                        BatchDraft* draft) {
  draft->base_timestamp_ms = std::max(hosted.log.derived.producers().timestamp_ms(), time_ms);
  draft->max_timestamp_ms =
      std::max({draft->max_timestamp_ms, hosted.log.last_timestamp_ms, draft->base_timestamp_ms});
  RecordBatch batch = RecordBatch::Seal(hosted.id, effect.base_offset, effect.epoch, *draft);
  if (MayCompress(hosted, batch)) batch = batch.Compressed();
  Add(hosted, batch);
  writer_.CountAppended(batch.size());
  if (effect.starts_epoch) {
    writer_.Add(storage::PutLeaderEpoch{hosted.id, effect.epoch, effect.base_offset});
  }
}

void LogKeeper::Append(HostedReplica& hosted, const raft::AppendClientBatch& effect,
                       int64_t time_ms, BatchDraft* draft) {
  CHECK(draft != nullptr);
  AddHere(hosted, effect, time_ms, draft);
  if (draft->control) return;
  context_.seams.observer.OnAppend(draft->record_count, draft->records.size());
  if (context_.meter == nullptr) return;
  context_.meter->OnAppended(hosted.id.topic, draft->record_count, draft->records.size(),
                             context_.now);
  writer_.MeasureAppend();
}

void LogKeeper::Append(HostedReplica& hosted, const raft::AppendControlBatch& effect,
                       int64_t time_ms) {
  BatchDraft draft = EncodeControlBatch(effect.records, 0);
  AddHere(hosted, effect, time_ms, &draft);
  if (effect.voters.has_value()) {
    PutVoters(hosted, effect.voters->first, effect.voters->second);
  }
}

void LogKeeper::Append(HostedReplica& hosted, const raft::AppendFetchedBatches& effect,
                       const std::vector<RecordBatch>& fetched) {
  CHECK_LE(effect.count, fetched.size());
  for (size_t i = 0; i < effect.count; ++i) {
    Add(hosted, fetched[i]);
    writer_.CountFetched(fetched[i].size());
  }
  for (const auto& [epoch, start] : effect.epoch_starts) {
    writer_.Add(storage::PutLeaderEpoch{hosted.id, epoch, start});
  }
  for (const auto& [offset, voters] : effect.voters) {
    PutVoters(hosted, offset, voters);
  }
}

bool LogKeeper::TruncateTo(HostedReplica& hosted, Offset end, std::optional<Offset> border) {
  const bool at_border = end <= hosted.replica.log().start() || border == end ||
                         cache_.HasBorder(hosted.id, end).value_or(false);
  if (!at_border || !cache_.TruncateTo(hosted.id, end)) return false;
  hosted.log.derived.TruncateTo(end);
  writer_.Add(storage::TruncateLog{hosted.id, end});
  hosted.log.has_voter_row_sum = false;
  writer_.TouchLog(hosted.id);
  hosted.log.write = writer_.number();
  return true;
}

void LogKeeper::Trim(HostedReplica& hosted, const LogStart& start) {
  // Recovery continues from the stored producers, so they must not lie below the start.
  NoteWatermark(hosted);
  NoteDerived(hosted);
  DerivedState& derived = hosted.log.derived;
  const LogStart& before = derived.points().start();
  const uint64_t bytes =
      derived.BytesAbove(before.state.get()) - derived.BytesAbove(start.state.get());
  writer_.Add(storage::TrimLog{hosted.id, start, before.point().offset, bytes});
  derived.MoveStart(start);
  hosted.log.has_voter_row_sum = false;
  NoteVoterRows(hosted);
  hosted.log.start_write = writer_.number();
}

void LogKeeper::Replace(HostedReplica& hosted, const LogStart& start) {
  Forget(hosted);
  KeptLog& log = hosted.log;
  log =
      KeptLog(DerivedState(context_.config.producers, context_.config.snapshots.points_max, start));
  if (start.state != nullptr) log.last_timestamp_ms = start.state->max_timestamp_ms;
  log.noted_bound = log.noted_derived = start.point().offset;
  log.write = log.start_write = writer_.number();
  writer_.Add(storage::ReplaceLog{hosted.id, start});
  writer_.TouchLog(hosted.id);
}

void LogKeeper::Add(HostedReplica& hosted, const RecordBatch& batch) {
  KeptLog& log = hosted.log;
  log.last_timestamp_ms = std::max(log.last_timestamp_ms, batch.max_timestamp_ms());
  const absl::StatusOr<BatchHeader> header = HeaderOf(batch);
  CHECK(header.ok()) << header.status();
  log.derived.Note(*header, LogIndexes{hosted.replica.log().epochs(), hosted.replica.voters()});
  cache_.Append(hosted.id, batch);
  writer_.Add(storage::AppendBatch{hosted.id, batch});
  writer_.TouchLog(hosted.id);
  log.write = writer_.number();
}

void LogKeeper::PutVoters(HostedReplica& hosted, Offset offset, const VoterSet& voters) {
  writer_.Add(storage::PutVoters{hosted.id, offset, voters});
  hosted.log.has_voter_row_sum = false;
}

// A quarantined replica may lack a set, and a new sum would hide that.
void LogKeeper::NoteVoterRows(HostedReplica& hosted) {
  if (hosted.log.has_voter_row_sum || hosted.replica.quarantine().has_value()) {
    return;
  }
  const Offset start = hosted.points().start().point().offset;
  writer_.Add(
      storage::PutVoterRowSum{hosted.id, storage::VoterRowSum(hosted.replica.voters(), start)});
  hosted.log.has_voter_row_sum = true;
}

void LogKeeper::NoteDurable(const HostedReplica& hosted) {
  cache_.SetDurable(hosted.id, hosted.replica.log().durable_end());
}

void LogKeeper::Forget(HostedReplica& hosted) {
  FileBound(hosted, kNever);
  cache_.Drop(hosted.id);
}

// The lower bounds of the log end and of the watermark are the same offset.
void LogKeeper::NoteWatermark(HostedReplica& hosted) {
  const Offset bound = FinalEnd(hosted);
  if (bound <= hosted.log.noted_bound) return;
  writer_.Add(storage::PutBounds{hosted.id, bound, bound});
  hosted.log.noted_bound = bound;
}

void LogKeeper::NoteDerived(HostedReplica& hosted) {
  KeptLog& log = hosted.log;
  if (log.derived.committed() <= log.noted_derived) return;
  log.noted_derived = log.derived.committed();
  log.derived.TakeUnwritten(hosted.id, writer_.writes());
  log.points_write = writer_.number();
  log.note_derived_at = context_.now + context_.config.producers_interval;
}

void LogKeeper::NoteStep(HostedReplica& hosted) {
  hosted.log.derived.Commit(FinalEnd(hosted));
  if (FinalEnd(hosted) <= hosted.log.noted_bound) return;
  // The watermark of a quarantined replica is written at once, because the reason of the quarantine
  // may rest on it. Others wait on the grid, so that logs that become idle together are written
  // together.
  const MonoTime due =
      hosted.replica.quarantine().has_value()
          ? context_.now
          : RoundUp(context_.now + context_.config.watermark_lag, context_.config.raft.timer_grid);
  if (due < hosted.log.bound_due) FileBound(hosted, due);
}

void LogKeeper::FileBound(HostedReplica& hosted, MonoTime due) {
  bound_deadlines_.Move(hosted.id, &hosted.log.bound_due, due);
}

void LogKeeper::FinishRound() {
  // The logs that got no records after their watermark has risen.
  while (bound_deadlines_.IsDue(context_.now)) {
    HostedReplica& hosted = *replicas_.Find(bound_deadlines_.first());
    FileBound(hosted, kNever);
    NoteWatermark(hosted);
    if (hosted.log.note_derived_at <= context_.now) {
      NoteDerived(hosted);
    } else {
      FileBound(hosted, RoundUp(hosted.log.note_derived_at, context_.config.raft.timer_grid));
    }
  }
  // Each write of records also stores the watermark, because that is one number. The derived state
  // is stored less often, because a restart can compute it from the log.
  for (const PartitionId& id : writer_.touched_logs()) {
    HostedReplica* hosted = replicas_.Find(id);
    if (hosted == nullptr) continue;
    FileBound(*hosted, kNever);
    NoteWatermark(*hosted);
    NoteVoterRows(*hosted);
    if (hosted->log.note_derived_at <= context_.now) NoteDerived(*hosted);
  }
}

}  // namespace quorum::shard
