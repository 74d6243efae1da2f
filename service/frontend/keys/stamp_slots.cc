#include "service/frontend/keys/stamp_slots.h"

#include <iterator>

#include "service/base/plant.h"

namespace quorum::transport {

std::optional<StampSlots::Taken> StampSlots::Take(PartitionId partition) {
  MutexLock lock(&mutex_);
  if (topics_.size() > 2 * live_topics_) ForgetDeletedTopics();
  Topic& topic = topics_[partition.topic];
  const auto busy = topic.busy.find(partition.index);
  size_t slot = 0;
  while (busy != topic.busy.end() && slot < kSlots && busy->second[slot]) ++slot;
  if (slot == kSlots) return std::nullopt;
  if (slot == topic.slots.size()) topic.slots.emplace_back();
  std::optional<ProducerStamp>& stamp = topic.slots[slot];
  if (stamp.has_value() && stamp->epoch < counter_max_) {
    ++stamp->epoch;
  } else if (const std::optional<int64_t> id = new_id_()) {
    stamp = ProducerStamp{*id, 0, 0};
  } else {
    return std::nullopt;
  }
  topic.busy[partition.index].set(slot);
  return Taken{slot, Planted(Plant::kSlotIsShared) ? topic.slots[0].value_or(*stamp) : *stamp};
}

void StampSlots::Release(PartitionId partition, const Taken& taken, bool spoiled) {
  MutexLock lock(&mutex_);
  Topic& topic = topics_.at(partition.topic);
  if (topic.busy.at(partition.index).reset(taken.slot).none()) topic.busy.erase(partition.index);
  std::optional<ProducerStamp>& stamp = topic.slots[taken.slot];
  if (spoiled && stamp.has_value() && stamp->id == taken.stamp.id) stamp.reset();
}

void StampSlots::ForgetDeletedTopics() {
  for (auto next = topics_.begin(); next != topics_.end();) {
    const bool stays = !next->second.busy.empty() || exists_(next->first);
    next = stays ? std::next(next) : topics_.erase(next);
  }
  live_topics_ = topics_.size();
}

}  // namespace quorum::transport
