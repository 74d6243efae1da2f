#include "service/frontend/keys/watch/watch_plan.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/generation.h"
#include "base/plant.h"
#include "quorum/v1/key.pb.h"

namespace quorum::frontend {
namespace {

// The tail checks only the position of the first page, and later ones may have lost records.
bool FitsPages(const WatchPlan::Cursor& cursor, OffsetAndEpoch position) {
  return cursor.is_complete || !cursor.listed_at.has_value() ||
         GenerationOf(cursor.listed_at->epoch) == GenerationOf(position.epoch);
}

}  // namespace

WatchPlan::WatchPlan(TopicId topic, const KeyFilter& filter, std::vector<Cursor> cursors,
                     size_t entries_max)
    : topic_(topic),
      filter_(filter),
      entries_max_(entries_max),
      cursors_(std::move(cursors)),
      resumable_(cursors_.front().position.has_value()),
      must_reset_(!resumable_) {
  for (Cursor& cursor : cursors_) cursor.has_begun = resumable_;
}

bool WatchPlan::AddPage(size_t index, WatchPiece piece, OffsetAndEpoch end, bool is_last,
                        Then then) {
  Cursor& cursor = cursors_[index];
  if (!FitsPages(cursor, end)) return false;
  if (!cursor.listed_at.has_value() || Planted(Plant::kTailBeginsAtLastPage))
    cursor.listed_at = end;
  if (!Planted(Plant::kSyncedBeforeLastPage)) {
    cursor.sync_offset = std::max(cursor.sync_offset, end.offset);
  }
  if (is_last) piece.position = cursor.listed_at;
  return Add(index, {std::move(piece)}, std::move(then));
}

bool WatchPlan::Add(size_t index, std::vector<WatchPiece> pieces, Then then) {
  CHECK(!pieces.empty());
  Cursor& cursor = cursors_[index];
  for (WatchPiece& piece : pieces) {
    if (piece.position.has_value()) {
      if (!FitsPages(cursor, *piece.position)) return false;
      cursor.is_complete |= piece.position->offset >= cursor.sync_offset;
      if (synced_ && Planted(Plant::kHeartbeatOvertakesEntries)) {
        cursor.position = std::exchange(piece.position, std::nullopt);
      }
    }
    cursor.has_begun |= piece.entries != nullptr || piece.position.has_value();
    cursor.queued_bytes += piece.bytes();
    bytes_ += piece.bytes();
    queue_.push_back({index, std::move(piece)});
  }
  queue_.back().then = std::move(then);
  return true;
}

std::vector<std::shared_ptr<const WatchEntries>> WatchPlan::TakePage(std::vector<Then>* used) {
  std::vector<std::shared_ptr<const WatchEntries>> page;
  for (size_t bytes = 0, count = 0; !queue_.empty(); queue_.pop_front()) {
    auto& [index, piece, then] = queue_.front();
    bytes += piece.bytes();
    count += piece.count();
    const bool overflows = bytes > kKeyPageBytes || count > entries_max_;
    if (overflows && piece.entries != nullptr && !page.empty()) break;
    Cursor& cursor = cursors_[index];
    cursor.queued_bytes -= piece.bytes();
    bytes_ -= piece.bytes();
    if (piece.position.has_value()) {
      cursor.position = piece.position;
      cursor.confirmed = true;
    }
    if (piece.entries != nullptr) page.push_back(std::move(piece.entries));
    if (then != nullptr) used->push_back(std::move(then));
  }
  return page;
}

std::optional<WatchPlan::Message> WatchPlan::Next(bool heartbeat, std::vector<Then>* used) {
  std::vector<std::shared_ptr<const WatchEntries>> page = TakePage(used);
  v1::WatchResponse rest;
  rest.set_reset(std::exchange(must_reset_, false));
  rest.set_synced(!synced_ && std::all_of(cursors_.begin(), cursors_.end(), [](const Cursor& one) {
    return one.confirmed && one.position->offset >= one.sync_offset;
  }));
  if (page.empty() && !rest.reset() && !rest.synced() && !heartbeat) return std::nullopt;
  synced_ |= rest.synced();
  resumable_ |= synced_;
  WatchToken token{topic_, {}};
  for (const Cursor& one : cursors_) {
    if (resumable_ || Planted(Plant::kUnsyncedTokenResumes)) {
      token.positions.push_back(one.position.value_or(OffsetAndEpoch{one.sync_offset, Epoch(0)}));
    }
  }
  rest.set_resume_token(FormatToken(token, filter_));
  rest.set_topic_id(topic_.value());
  std::vector<grpc::Slice> slices;
  slices.reserve(page.size() + 1);
  for (const auto& entries : page) slices.push_back(entries->bytes);
  slices.emplace_back(rest.SerializeAsString());
  return Message{grpc::ByteBuffer(slices.data(), slices.size()), std::move(page)};
}

}  // namespace quorum::frontend
