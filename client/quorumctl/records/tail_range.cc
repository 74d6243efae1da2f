#include "client/quorumctl/records/tail_range.h"

#include <algorithm>
#include <deque>
#include <vector>

#include "client/cpp/read/tail_cursor.h"
#include "client/read.h"

namespace quorum::client::quorumctl {
namespace {

// Bounds the memory for the offsets of one range.
constexpr int64_t kScanOffsetsMax = int64_t{1} << 20;

struct Scanned {
  // The offsets of the last records of the range, at most as many as the search wants.
  std::deque<Offset> offsets;
  // Set if the range began with the records of a snapshot.
  std::optional<Offset> snapshot_end;
};

// Reads from `start`, or from the beginning, up to the end of the search.
Result<Scanned> ScanRange(const LastSearch& search, std::optional<Offset> start,
                          const TailRangeFilter& cut, const Session& session) {
  ReadSpec spec{search.partition, start, search.end};
  // A replica that lags would count too few records.
  spec.min_offset = search.end;
  spec.topic_id = search.topic_id;
  Scanned scanned;
  for (bool more = true; more;) {
    Result<v1::ReadResponse> result = ReadLog(session.client, spec, session.Call());
    if (!result.ok()) return result.error();
    v1::ReadResponse& page = result.value();
    more = ContinueAfter(page, &spec);
    if (page.has_snapshot_begin()) {
      const Offset end(page.snapshot_begin().snapshot().end_offset());
      scanned = Scanned{{}, end};
      // These bytes hold no records, and may be many.
      if (page.snapshot_begin().kind() == v1::SNAPSHOT_KIND_UPLOADED) {
        spec.resume_token.clear();
        spec.last_epoch.reset();
        spec.start = end;
        more = end < search.end;
      }
    }
    const Offset snapshot_end = scanned.snapshot_end.value_or(Offset(0));
    for (v1::RecordBatch& batch : *page.mutable_batches()) {
      for (const TailRecord& record : TakeRecords(&batch)) {
        if (record.offset >= search.end) continue;
        if (record.offset < snapshot_end && !cut.KeepsOfSnapshot(record, snapshot_end)) continue;
        scanned.offsets.push_back(record.offset);
        if (static_cast<int64_t>(scanned.offsets.size()) > search.count) {
          scanned.offsets.pop_front();
        }
      }
    }
  }
  return scanned;
}

// The start if the scan has reached the beginning of the partition, or has found enough records.
LastStart StartOfScan(const Scanned& scanned, Offset end) {
  if (scanned.offsets.empty()) return {end};
  const Offset first = scanned.offsets.front();
  return {first, first < scanned.snapshot_end.value_or(Offset(0))};
}

}  // namespace

void TailRangeFilter::EndAt(Offset end) { end_ = std::min(end, end_.value_or(end)); }

bool TailRangeFilter::Take(const TailReset& reset) {
  snapshot_end_.reset();
  if (reset.snapshot) snapshot_end_ = reset.offset;
  position_ = reset.offset;
  return !first_.has_value();
}

void TailRangeFilter::Take(TailRecords* event) {
  const auto outside = [this](const TailRecord& record) {
    if (record.offset < first_.value_or(Offset(0))) return true;
    if (snapshot_end_.has_value()) return !KeepsOfSnapshot(record, *snapshot_end_);
    if (record.offset < log_start_) return !KeepsOfSnapshot(record, log_start_);
    return end_.has_value() && record.offset >= *end_;
  };
  std::vector<TailRecord>& records = event->records;
  records.erase(std::remove_if(records.begin(), records.end(), outside), records.end());
  // A later snapshot replaces records that were shown, so it must be whole.
  if (!records.empty()) first_.reset();
  position_ = event->next_offset;
}

void TailRangeFilter::Take(const TailProgress& event) {
  if (event.next_offset.has_value()) position_ = event.next_offset;
}

void TailRangeFilter::Take(const TailSnapshotEnd& event) {
  first_.reset();
  snapshot_end_.reset();
  position_ = event.next_offset;
}

bool TailRangeFilter::Reached(Offset offset) const {
  return !snapshot_end_.has_value() && position_.has_value() && *position_ >= offset;
}

bool TailRangeFilter::KeepsOfSnapshot(const TailRecord& record, Offset snapshot_end) const {
  if (!until_ms_.has_value() || !end_.has_value() || *end_ > snapshot_end) return true;
  return record.offset < *end_ &&
         (snapshot_end <= older_below_ || record.timestamp_ms < *until_ms_);
}

// The end minus N is not the start, because control records take offsets too, and a snapshot has
// gaps. So the search reads backwards from the end, in growing ranges, and counts. It reads the
// snapshot only if the log after it has too few records.
Result<LastStart> FindLast(const LastSearch& search, const TailRangeFilter& cut,
                           const Session& session) {
  if (search.count == 0) return LastStart{search.end};
  if (search.earliest == Offset(0) && search.end.value() <= search.count) return LastStart{};
  LastSearch rest = search;
  for (int64_t span = 0; rest.end > search.earliest;) {
    span = std::min(std::max(rest.count, 2 * span), kScanOffsetsMax);
    const Offset start = search.earliest + std::max<int64_t>(0, rest.end - search.earliest - span);
    const Result<Scanned> scanned = ScanRange(rest, start, cut, session);
    if (!scanned.ok()) {
      // The log was trimmed during the search.
      if (scanned.error().reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) break;
      return scanned.error();
    }
    rest.count -= static_cast<int64_t>(scanned.value().offsets.size());
    if (rest.count == 0 || scanned.value().snapshot_end.has_value()) {
      return StartOfScan(scanned.value(), rest.end);
    }
    rest.end = start;
  }
  if (rest.end == Offset(0)) return LastStart{};
  const Result<Scanned> scanned = ScanRange(rest, std::nullopt, cut, session);
  if (!scanned.ok()) return scanned.error();
  return StartOfScan(scanned.value(), rest.end);
}

}  // namespace quorum::client::quorumctl
