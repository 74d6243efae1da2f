#include "service/frontend/keys/watch/watchers.h"

#include "service/frontend/read/reading.h"

namespace quorum::frontend {
namespace {

// The memory of a watch for each partition.
constexpr size_t kWatchedPartitionBytes = 1 << 10;
// A topic with more watches leaves the reserve to the others.
constexpr size_t kFewWatches = 16;

}  // namespace

Watchers::Admission Watchers::Enter(const controller::TopicView& topic, size_t partitions) {
  ClientParts& parts = readers_.parts;
  MutexLock lock(&mutex_);
  Topic& watched = topics_[topic.id];
  if (watched.watches++ == 0) {
    watched.name = topic.name;
    watched.memory = std::make_shared<WatchMemory>(parts, topic.id);
  }
  const size_t bytes = partitions * kWatchedPartitionBytes;
  watched.bytes += bytes;
  if (watched.bytes > parts.memory.ShareOf(MemoryUse::kRecords) / 2) return {watched.memory, {}};
  return {watched.memory, watched.watches <= kFewWatches
                              ? TakeForResponse(parts, bytes)
                              : parts.memory.Take(MemoryUse::kRecords, bytes)};
}

void Watchers::Leave(TopicId topic, size_t partitions) {
  // Its waiting reads are destroyed after the lock is released.
  std::map<TopicId, Topic>::node_type unwatched;
  MutexLock lock(&mutex_);
  topics_.at(topic).bytes -= partitions * kWatchedPartitionBytes;
  if (--topics_.at(topic).watches == 0) unwatched = topics_.extract(topic);
}

std::shared_ptr<WatchFeed> Watchers::FeedOf(const controller::TopicView& topic, uint32_t index) {
  MutexLock lock(&mutex_);
  Topic& watched = topics_.at(topic.id);
  std::shared_ptr<WatchFeed> feed = watched.feeds[index].lock();
  if (feed == nullptr || feed->HasEnded()) {
    feed = std::make_shared<WatchFeed>(readers_, topic, index, watched.memory);
    watched.feeds[index] = feed;
  }
  return feed;
}

void Watchers::AddStats(KeyStats* stats) const {
  stats->stalled_watches = stalled_;
  MutexLock lock(&mutex_);
  auto row = stats->topics.begin();
  for (const auto& [id, watched] : topics_) {
    while (row != stats->topics.end() && row->id < id) ++row;
    if (row == stats->topics.end() || row->id != id)
      row = stats->topics.insert(row, {id, watched.name});
    row->watchers = watched.watches;
  }
}

}  // namespace quorum::frontend
