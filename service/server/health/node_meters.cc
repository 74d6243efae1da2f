#include "service/server/health/node_meters.h"

#include <atomic>
#include <deque>
#include <map>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "base/mutex.h"

namespace quorum::server {
namespace {

struct TopicTraffic {
  std::atomic<uint64_t> records{0};
  std::atomic<uint64_t> bytes{0};
};

// A row for each of at most `max` keys, and one for all others.
template <typename Key, typename Row>
class BoundedRows {
 public:
  explicit BoundedRows(size_t max) : max_(max) {}

  std::shared_ptr<Row> Find(Key key) {
    MutexLock lock(&mutex_);
    const auto found = rows_.find(key);
    if (found != rows_.end()) return found->second;
    if (rows_.size() < max_) return rows_[key] = std::make_shared<Row>();
    if (others_ == nullptr) others_ = std::make_shared<Row>();
    return others_;
  }

  // `name_of` runs without the lock, which a shard may wait for.
  template <typename NameOf>
  std::vector<std::pair<std::string, std::shared_ptr<Row>>> Named(const NameOf& name_of) {
    std::vector<std::pair<std::string, std::shared_ptr<Row>>> named;
    std::map<Key, std::shared_ptr<Row>> rows;
    {
      MutexLock lock(&mutex_);
      rows = rows_;
      if (others_ != nullptr) named.emplace_back(NodeMeters::kOthers, others_);
    }
    for (const auto& [key, row] : rows) {
      if (std::optional<std::string> name = name_of(key)) {
        named.emplace_back(*std::move(name), row);
      } else {
        MutexLock lock(&mutex_);
        rows_.erase(key);
      }
    }
    return named;
  }

 private:
  const size_t max_;
  Mutex mutex_;
  std::map<Key, std::shared_ptr<Row>> rows_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<Row> others_ ABSL_GUARDED_BY(mutex_);
};

// The rows that one shard has used lately.
template <typename Key, typename Row>
class RememberedRows {
 public:
  explicit RememberedRows(BoundedRows<Key, Row>* all) : all_(*all) {}

  Row& Find(Key key, MonoTime now) {
    if (now >= forget_at_) {
      rows_.clear();
      forget_at_ = now + NodeMeters::kRememberFor;
    }
    std::shared_ptr<Row>& row = rows_[key.value()];
    if (row == nullptr) row = all_.Find(key);
    return *row;
  }

 private:
  BoundedRows<Key, Row>& all_;
  absl::flat_hash_map<decltype(Key().value()), std::shared_ptr<Row>> rows_;
  MonoTime forget_at_ = MonoTime::min();
};

class MeterOfShard final : public shard::ShardMeter {
 public:
  MeterOfShard(BoundedRows<TopicId, TopicTraffic>* topics, BoundedRows<NodeId, Histogram>* peers)
      : topics_(topics), peers_(peers) {}

  void OnStage(shard::AppendStage stage, Duration time, uint64_t appends) override {
    stages_[static_cast<size_t>(stage)].Add(time, appends);
  }
  void OnAppended(TopicId topic, size_t records, size_t bytes, MonoTime now) override {
    TopicTraffic& row = topics_.Find(topic, now);
    row.records.fetch_add(records, std::memory_order_relaxed);
    row.bytes.fetch_add(bytes, std::memory_order_relaxed);
  }
  void OnFetched(NodeId follower, Duration time, MonoTime now) override {
    peers_.Find(follower, now).Add(time);
  }

  void AddStagesTo(MeterReadings* readings) const {
    for (size_t i = 0; i < stages_.size(); ++i) stages_[i].AddTo(&readings->stages[i]);
  }

 private:
  std::array<Histogram, shard::kAppendStages> stages_;
  RememberedRows<TopicId, TopicTraffic> topics_;
  RememberedRows<NodeId, Histogram> peers_;
};

}  // namespace

struct NodeMeters::Impl {
  explicit Impl(size_t topics_max) : topics(topics_max) {}

  BoundedRows<TopicId, TopicTraffic> topics;
  BoundedRows<NodeId, Histogram> peers{kPeersMax};
  std::deque<MeterOfShard> shards;
};

NodeMeters::NodeMeters(size_t topics_max) : impl_(std::make_unique<Impl>(topics_max)) {}

NodeMeters::~NodeMeters() = default;

shard::ShardMeter* NodeMeters::AddShard() {
  return &impl_->shards.emplace_back(&impl_->topics, &impl_->peers);
}

MeterReadings NodeMeters::Read(const Names& names) {
  MeterReadings readings;
  for (const MeterOfShard& shard : impl_->shards) shard.AddStagesTo(&readings);
  for (const auto& [name, row] : impl_->topics.Named(names.topic)) {
    readings.topics.push_back({name, row->records.load(), row->bytes.load()});
  }
  for (const auto& [name, row] : impl_->peers.Named(names.node)) {
    readings.fetches.emplace_back(name, row->counts());
  }
  return readings;
}

}  // namespace quorum::server
