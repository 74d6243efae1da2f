#include "service/shard/state/round_writer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace quorum::shard {

void RoundWriter::Add(storage::Write write) { writes_.writes.push_back(std::move(write)); }

void RoundWriter::AddExact(storage::Write write) {
  Add(std::move(write));
  writes_.exact_floor = true;
}

void RoundWriter::RaiseFormatLevel(uint32_t level) {
  if (level <= format_level_) return;
  format_level_ = level;
  Add(storage::PutFormatLevel{level});
}

void RoundWriter::CountAppended(size_t bytes) {
  round_.appended_bytes += bytes;
  appended_unsynced_ += bytes;
}

void RoundWriter::CountFetched(size_t bytes) {
  round_.fetched_bytes += bytes;
  fetched_unsynced_ += bytes;
}

void RoundWriter::AfterWrite(uint64_t number, std::function<void()> action) {
  if (IsDurable(number)) return action();
  gate_[number].push_back(std::move(action));
  ++gated_;
}

void RoundWriter::Release() {
  while (!gate_.empty() && IsDurable(gate_.begin()->first)) {
    const auto due = gate_.extract(gate_.begin());
    gated_ -= due.mapped().size();
    for (const std::function<void()>& action : due.mapped()) action();
  }
}

void RoundWriter::Submit(std::function<void(uint64_t)> synced) {
  if (writes_.empty()) return;
  const uint64_t number = number_++;
  round_.number = number;
  round_.submitted_at = context_.now;
  in_flight_.push_back(std::exchange(round_, {}));
  context_.seams.writer.Submit(std::exchange(writes_, {}),
                               [synced = std::move(synced), number] { synced(number); });
}

absl::btree_set<PartitionId> RoundWriter::OnDurable(uint64_t number) {
  CHECK_GT(number, durable_);
  durable_ = number;
  absl::btree_set<PartitionId> touched;
  while (!in_flight_.empty() && in_flight_.front().number <= number) {
    Round& write = in_flight_.front();
    // One slow write counts at once. Each faster one lowers the value by an eighth.
    sync_time_ = std::max(context_.now - write.submitted_at, sync_time_ - sync_time_ / 8);
    if (write.measured > 0) {
      context_.meter->OnStage(AppendStage::kOwnSync, context_.now - write.submitted_at,
                              write.measured);
    }
    if (touched.empty()) touched.swap(write.logs);
    touched.insert(write.logs.begin(), write.logs.end());
    touched.insert(write.elections.begin(), write.elections.end());
    appended_unsynced_ -= write.appended_bytes;
    fetched_unsynced_ -= write.fetched_bytes;
    in_flight_.pop_front();
  }
  return touched;
}

bool RoundWriter::HasUsed(size_t share) const {
  return gated_ >= context_.config.gated_max / share ||
         in_flight_.size() >= context_.config.writes_in_flight_max / share;
}

}  // namespace quorum::shard
