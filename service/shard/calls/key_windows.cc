#include "service/shard/calls/key_windows.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/string_view.h"
#include "base/key_hash.h"
#include "base/log/record_check.h"
#include "base/plant.h"

namespace quorum::shard {
namespace {

// Appends stop paying for a window that no condition has used for so long.
constexpr Duration kKeyWindowIdleMax = std::chrono::minutes(10);

}  // namespace

std::shared_ptr<KeyWindows::Window> KeyWindows::Find(PartitionId partition, Epoch epoch,
                                                     MonoTime now) {
  const auto found = windows_.find(partition);
  if (found == windows_.end()) return nullptr;
  const Window& window = *found->second;
  // Another leader may have appended between two epochs of this one.
  const bool current = window.epoch == epoch || Planted(Plant::kKeyWindowOutlivesEpoch);
  if (current && now - window.judged_at <= kKeyWindowIdleMax) return found->second;
  windows_.erase(found);
  return nullptr;
}

bool KeyWindows::Holds(PartitionId partition, const OffsetAndEpoch& end, const BatchDraft& draft,
                       Offset expected, MonoTime now,
                       const std::vector<std::string>& checked_keys) {
  std::shared_ptr<Window> window = Find(partition, end.epoch, now);
  if (window == nullptr) {
    window = windows_[partition] = std::make_shared<Window>(Window{end.epoch, end.offset, now, {}});
  }
  window->judged_at = now;
  bool holds = window->floor <= expected && expected <= end.offset;
  const auto check = [&](absl::string_view key, absl::string_view /*record*/) {
    const auto last = window->last_writes.find(KeyHash(key));
    if (last != window->last_writes.end() && last->second >= expected) holds = false;
  };
  if (checked_keys.empty() || Planted(Plant::kCheckedKeysAreIgnored)) {
    ForEachKey(draft.records, check);
  } else {
    for (const std::string& key : checked_keys) check(key, {});
  }
  return holds;
}

void KeyWindows::NoteAppend(PartitionId partition, const OffsetAndEpoch& base,
                            const BatchDraft& draft, MonoTime now) {
  const std::shared_ptr<Window> window = Find(partition, base.epoch, now);
  if (window == nullptr) return;
  // Each key counts at the last offset of its batch, which is exact for a condition between
  // batches.
  const Offset last = base.offset + (static_cast<int64_t>(draft.record_count) - 1);
  ForEachKey(draft.records, [&](absl::string_view key, absl::string_view /*record*/) {
    writes_.push_back(Write{window, KeyHash(key), last});
    window->last_writes[writes_.back().hash] = last;
    if (writes_.size() > writes_max_) EvictOldest();
  });
}

void KeyWindows::EvictOldest() {
  const Write& oldest = writes_.front();
  if (const std::shared_ptr<Window> window = oldest.window.lock()) {
    // Otherwise a later write of the key stands for this one.
    const auto last = window->last_writes.find(oldest.hash);
    if (last != window->last_writes.end() && last->second == oldest.offset) {
      window->last_writes.erase(last);
      if (!Planted(Plant::kEvictionKeepsKeyFloor)) {
        window->floor = std::max(window->floor, oldest.offset + 1);
      }
    }
  }
  writes_.pop_front();
}

}  // namespace quorum::shard
