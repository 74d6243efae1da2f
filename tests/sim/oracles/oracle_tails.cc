#include "tests/sim/oracles/oracle_tails.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"

namespace quorum::sim {

void TailOracle::OnMessage(const v1::TailResponse& message) {
  if (message.has_last_epoch()) last_epoch_ = Epoch(message.last_epoch());
  if (message.has_reset()) {
    world_.statistics.Add(Counter::kTailResets);
    last_epoch_ = Epoch(message.last_epoch());
    snapshot_.reset();
    if (message.reset().has_snapshot()) {
      snapshot_.emplace().reset = message.reset();
    } else {
      next_ = Offset(message.reset().start_offset());
    }
  }
  if (message.has_snapshot_end() && snapshot_.has_value()) {
    return OnSnapshotEnd(Offset(message.snapshot_end().next_offset()));
  }
  if (message.has_snapshot_end() || (!message.resume_token().empty() && !snapshot_.has_value())) {
    return Report("I21", "gets a snapshot without a reset");
  }
  if (snapshot_.has_value()) {
    if (!message.resume_token().empty()) snapshot_->token = message.resume_token();
    snapshot_->pieces += message.snapshot_piece().data();
  }
  for (const v1::RecordBatch& batch : message.records().batches()) {
    for (const v1::Record& record : batch.records()) OnRecord(batch, record);
  }
  if (message.records().has_next_offset()) SkipTo(Offset(message.records().next_offset()));
  if (message.progress().has_next_offset()) SkipTo(Offset(message.progress().next_offset()));
}

void TailOracle::OnRecord(const v1::RecordBatch& batch, const v1::Record& record) {
  world_.statistics.Add(Counter::kTailRecords);
  DecodedRecord got{Offset(batch.base_offset() + record.offset_delta()),
                    record.has_timestamp_ms() ? record.timestamp_ms() : batch.base_timestamp_ms(),
                    {}};
  if (record.has_key()) got.fields.key = record.key();
  if (record.has_value()) got.fields.value = record.value();
  if (snapshot_.has_value()) {
    if (got.offset < std::exchange(snapshot_->next, got.offset + 1)) {
      Report("I21",
             absl::StrCat("gets the record at ", got.offset.value(), " of a snapshot again"));
    }
    return snapshot_->table.Apply(got);
  }
  SkipTo(got.offset);
  next_ = got.offset + 1;
  const ReplicaLog& log = world_.oracle.Committed(partition_);
  if (got.offset >= log.origin().offset && got.offset < log.end()) {
    const std::vector<DecodedRecord> records =
        DecodeRecords(log[log.CountBelow(got.offset)]).value();
    for (const DecodedRecord& committed : records) {
      if (committed.offset == got.offset && committed.fields.key == got.fields.key &&
          committed.fields.value == got.fields.value) {
        return;
      }
    }
  }
  Report("I14", absl::StrCat("gets a record at ", got.offset.value(), " that is not committed"));
}

void TailOracle::SkipTo(Offset next) {
  const ReplicaLog& log = world_.oracle.Committed(partition_);
  if (snapshot_.has_value()) {
    Report("I21", "gets a position in the log before the end of its snapshot");
  } else if (next > log.end()) {
    Report("I14", absl::StrCat("is moved to ", next.value(), ", beyond the committed log"));
  } else if (next_.has_value() && next < *next_) {
    Report("I14", absl::StrCat("is moved back to ", next.value()));
  } else if (next_.has_value() && log.HasData(*next_, next)) {
    Report("I14", absl::StrCat("misses records below ", next.value(), " without a reset"));
  }
  next_ = next;
}

void TailOracle::OnSnapshotEnd(Offset next) {
  Snapshot snapshot = *std::exchange(snapshot_, std::nullopt);
  next_ = next;
  world_.statistics.Add(Counter::kTailSnapshots);
  std::string wrong;
  if (next != Offset(snapshot.reset.snapshot().end_offset())) {
    wrong = "ends elsewhere than its reset says";
  } else if (snapshot.reset.kind() == v1::SNAPSHOT_KIND_UPLOADED &&
             !snapshot.table.ApplyImage(snapshot.pieces, next)) {
    wrong = "is malformed";
  } else {
    wrong = snapshot.table.Difference(world_.snapshots.Model(partition_).Fold(Offset(0), next));
  }
  if (!wrong.empty()) Report("I21", absl::StrCat("gets a snapshot that ", wrong));
}

void TailOracle::Resume(v1::TailRequest* request) const {
  if (snapshot_.has_value()) {
    request->set_resume_token(snapshot_->token);
  } else if (next_.has_value()) {
    request->set_offset(next_->value());
  } else {
    return;
  }
  request->set_last_epoch(last_epoch_.value());
}

bool TailOracle::IsAtTheEnd() const {
  return !snapshot_.has_value() && next_ == world_.oracle.Committed(partition_).end();
}

void TailOracle::Report(const char* invariant, const std::string& what) {
  world_.failure.Report(invariant, ToText(partition_), " a tail at ",
                        next_.value_or(Offset(-1)).value(), " ", what);
}

}  // namespace quorum::sim
