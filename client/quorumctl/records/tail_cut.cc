#include "client/quorumctl/records/tail_cut.h"

#include <algorithm>
#include <vector>

namespace quorum::client::quorumctl {

void TailCut::EndAt(Offset end) { end_ = std::min(end, end_.value_or(end)); }

bool TailCut::Take(const TailReset& reset) {
  snapshot_end_.reset();
  if (reset.snapshot) snapshot_end_ = reset.offset;
  position_ = reset.offset;
  return !first_.has_value();
}

void TailCut::Take(TailRecords* event) {
  const auto outside = [this](const TailRecord& record) {
    if (record.offset < first_.value_or(Offset(0))) return true;
    if (snapshot_end_.has_value()) return !KeepsOfSnapshot(record, *snapshot_end_);
    return end_.has_value() && record.offset >= *end_;
  };
  std::vector<TailRecord>& records = event->records;
  records.erase(std::remove_if(records.begin(), records.end(), outside), records.end());
  // A later snapshot replaces records that were shown, so it must be whole.
  if (!records.empty()) first_.reset();
  position_ = event->next_offset;
}

void TailCut::Take(const TailProgress& event) {
  if (event.next_offset.has_value()) position_ = event.next_offset;
}

void TailCut::Take(const TailSnapshotEnd& event) {
  first_.reset();
  snapshot_end_.reset();
  position_ = event.next_offset;
}

bool TailCut::Reached(Offset offset) const {
  return !snapshot_end_.has_value() && position_.has_value() && *position_ >= offset;
}

bool TailCut::KeepsOfSnapshot(const TailRecord& record, Offset snapshot_end) const {
  if (!until_ms_.has_value() || !end_.has_value() || *end_ > snapshot_end) return true;
  return record.offset < *end_ && record.timestamp_ms < *until_ms_;
}

}  // namespace quorum::client::quorumctl
