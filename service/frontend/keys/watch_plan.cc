#include "service/frontend/keys/watch_plan.h"

#include <algorithm>
#include <utility>

#include "quorum/v1/log.pb.h"
#include "service/base/plant.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::transport {
namespace {

// A batch is split only here. That is above a page and a whole Txn, and below gRPC's 4 MiB.
constexpr size_t kWatchMessageBytesMax = size_t{7} << 19;

// The position that a replica has confirmed with this message, if any.
std::optional<OffsetAndEpoch> PositionAfter(const v1::TailResponse& outline) {
  const auto at = [&outline](int64_t offset) {
    return OffsetAndEpoch{Offset(offset), Epoch(outline.last_epoch())};
  };
  if (outline.has_snapshot_end()) return at(outline.snapshot_end().next_offset());
  if (!outline.resume_token().empty()) return std::nullopt;
  if (outline.records().has_next_offset()) return at(outline.records().next_offset());
  const v1::TailResponse::Progress& progress = outline.progress();
  if (progress.caught_up() && progress.has_next_offset() && !progress.has_stalled()) {
    return at(progress.next_offset());
  }
  return std::nullopt;
}

}  // namespace

WatchPlan::WatchPlan(const KeyFilter& filter, std::vector<Lane> lanes, size_t entries_max)
    : filter_(filter),
      entries_max_(entries_max),
      lanes_(std::move(lanes)),
      resumable_(lanes_.front().position.has_value()),
      must_reset_(!resumable_) {
  for (Lane& lane : lanes_) lane.has_begun = resumable_;
}

void WatchPlan::Add(const RecordView& record, Piece* piece) const {
  v1::WatchResponse one;
  *one.add_entries() = lanes_[piece->lane].maker.Make(record);
  piece->entries += one.SerializeAsString();
  ++piece->count;
}

void WatchPlan::Queue(Piece piece) {
  lanes_[piece.lane].has_begun |= piece.count > 0 || piece.position.has_value();
  bytes_ += piece.entries.size();
  pieces_.push_back(std::move(piece));
}

bool WatchPlan::AddPage(size_t lane, const KeyTable& table, OffsetAndEpoch end, Then then) {
  Piece piece{lane, {}, 0, end, std::move(then)};
  bool fits = true;
  table.Visit(filter_.text, "", [&](const RecordView& record) {
    if (!filter_.Matches(*record.key)) return false;
    fits = piece.count < entries_max_ && piece.entries.size() < kKeyPageBytes;
    if (fits) Add(record, &piece);
    return fits;
  });
  if (fits) Queue(std::move(piece));
  return fits;
}

WatchPlan::Added WatchPlan::AddTailMessage(size_t lane, absl::string_view message, Then then) {
  const v1::TailResponse outline = OutlineOf(message);
  Added added;
  added.restarts = outline.has_reset() && lanes_[lane].has_begun;
  if (added.restarts) return added;
  const bool skips_renewals = synced_ && lanes_[lane].maker.leases_keys;
  const size_t before = bytes_;
  Piece piece{lane};
  bool between_batches = false;
  std::optional<OffsetAndEpoch> after_last;
  added.error = VisitKeys(message, [&](const RecordView& record, bool begins_batch) {
    between_batches |= begins_batch;
    if (!filter_.Matches(*record.key) || (skips_renewals && MarksOf(record.bytes).renewal)) return;
    const bool is_full = piece.count >= entries_max_ || piece.entries.size() >= kKeyPageBytes;
    const bool overflows = piece.entries.size() + record.bytes.size() > kWatchMessageBytesMax;
    if ((std::exchange(between_batches, false) && is_full) || (overflows && piece.count > 0)) {
      piece.position = after_last;
      Queue(std::exchange(piece, Piece{lane}));
    }
    Add(record, &piece);
    if (outline.resume_token().empty())
      after_last = OffsetAndEpoch{record.offset + 1, record.epoch};
  });
  piece.position = PositionAfter(outline);
  piece.then = std::move(then);
  Queue(std::move(piece));
  added.bytes = bytes_ - before;
  return added;
}

std::optional<std::string> WatchPlan::Next(bool heartbeat, std::vector<Then>* used) {
  std::string message;
  for (; message.empty() && !pieces_.empty(); pieces_.pop_front()) {
    Piece& piece = pieces_.front();
    message = std::move(piece.entries);
    if (piece.position.has_value()) {
      lanes_[piece.lane].position = piece.position;
      lanes_[piece.lane].confirmed = true;
    }
    if (piece.then) used->push_back(std::move(piece.then));
  }
  bytes_ -= message.size();
  v1::WatchResponse rest;
  rest.set_reset(std::exchange(must_reset_, false));
  rest.set_synced(!synced_ && std::all_of(lanes_.begin(), lanes_.end(), [](const Lane& lane) {
    return lane.confirmed && lane.position->offset >= lane.read_index;
  }));
  if (message.empty() && !rest.reset() && !rest.synced() && !heartbeat) return std::nullopt;
  synced_ |= rest.synced();
  resumable_ |= synced_;
  WatchToken token{lanes_.front().maker.partition.topic, {}};
  for (const Lane& lane : lanes_) {
    if (resumable_ || Planted(Plant::kUnsyncedTokenResumes)) {
      token.positions.push_back(lane.position.value_or(OffsetAndEpoch{lane.read_index, Epoch(0)}));
    }
  }
  rest.set_resume_token(FormatToken(token, filter_));
  rest.set_topic_id(token.topic.value());
  return message + rest.SerializeAsString();
}

}  // namespace quorum::transport
