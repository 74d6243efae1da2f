// Tables, feeds, expiry and stamp slots under real threads, with a fake shard. It opens no channel,
// so that ThreadSanitizer can judge it.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/frontend/keys/watch/watch_sources.h"
#include "service/frontend/keys/write/txn_flow.h"
#include "service/frontend/read/tail_codec.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::frontend {
namespace {

using transport::FakeCatalog;
using transport::FakeController;
using transport::KeyOf;
using transport::PollerScheduler;

using std::chrono::milliseconds;

// Time moves only by Tick, so a busy machine causes no timeout.
class TickedScheduler final : public Scheduler, public Clock {
 public:
  MonoTime Now() const override {
    return MonoTime(milliseconds(now_.load(std::memory_order_relaxed)));
  }
  int64_t WallTimeMs() const override { return 0; }
  std::unique_ptr<Workers> StartWorkers(size_t threads) override {
    return PollerScheduler().StartWorkers(threads);
  }
  void RunAfter(Duration wait, std::function<void()> run) override {
    MutexLock lock(&mutex_);
    timers_.emplace(Now() + wait, std::move(run));
  }

  // Runs the timers of the next millisecond.
  void Tick() {
    now_.fetch_add(1, std::memory_order_relaxed);
    std::vector<std::function<void()>> due;
    {
      MutexLock lock(&mutex_);
      while (!timers_.empty() && timers_.begin()->first <= Now()) {
        due.push_back(std::move(timers_.extract(timers_.begin()).mapped()));
      }
    }
    for (const auto& run : due) run();
  }

 private:
  std::atomic<int64_t> now_ = 0;
  Mutex mutex_;
  std::multimap<MonoTime, std::function<void()>> timers_ ABSL_GUARDED_BY(mutex_);
};

// The leader of one partition, which commits at once. Only its thread uses the log.
class ThreadShard final : public shard::ShardApi {
 public:
  bool Post(shard::LaneRequest /*request*/, shard::PeerReply /*reply*/) override { return false; }
  bool Post(shard::ShardCall call) override {
    thread_->Post(
        [this, call] { std::visit([this](const auto& one) { this->Serve(one); }, call); });
    return true;
  }

  // Returns after all earlier calls.
  void Drain() {
    const auto done = std::make_shared<std::promise<void>>();
    std::future<void> drained = done->get_future();
    thread_->Post([done] { done->set_value(); });
    drained.wait();
  }

 private:
  template <typename Result>
  Result Status() const {
    Result status;
    status.hint = {KeyOf(1), Epoch(1)};
    status.high_watermark = status.exposed = log_.empty() ? Offset(0) : log_.back().next_offset();
    status.leads_since = MonoTime();
    return status;
  }

  template <typename Call>
  void Serve(const Call& /*call*/) {
    LOG(FATAL) << "KeyService makes no such call.";
  }
  void Serve(const shard::DescribeCall& call) { call.done(Status<shard::PartitionDescription>()); }

  void Serve(const shard::ReadCall& call) {
    auto result = Status<shard::ReadResult>();
    result.next = std::max(call.from, result.exposed);
    for (const RecordBatch& batch : log_) {
      if (batch.base_offset() >= call.from) result.batches.push_back(batch);
    }
    const bool waits =
        result.batches.empty() && call.seen.has_value() && call.seen->Version() == result.Version();
    if (waits) {
      parked_.push_back(call);
    } else {
      call.done(std::move(result));
    }
  }

  void Serve(const shard::AppendCall& call) {
    if (const auto& stamp = call.draft.producer) {
      int32_t& last = counters_.try_emplace(stamp->id, -1).first->second;
      EXPECT_LT(std::exchange(last, stamp->epoch), stamp->epoch);
    }
    shard::AppendResult result;
    result.outcome = shard::AppendResult::Outcome::kCommitted;
    result.base_offset = Status<shard::ReplicaStatus>().exposed;
    result.epoch = Epoch(1);
    log_.push_back(RecordBatch::Seal(call.partition, result.base_offset, result.epoch, call.draft));
    for (const shard::ReadCall& read : std::exchange(parked_, {})) Serve(read);
    call.done(result);
  }

  std::vector<RecordBatch> log_;
  std::vector<shard::ReadCall> parked_;
  std::map<int64_t, int32_t> counters_;
  const std::unique_ptr<Workers> thread_ = PollerScheduler().StartWorkers(1);
};

class KeyThreadsTest : public testing::Test, private shard::ShardDirectory, private Peers {
 protected:
  static constexpr int kWriters = 4;
  static constexpr int kWrites = 100;

  KeyThreadsTest() {
    CleanupPolicy policy;
    policy.kind = CleanupPolicy::Kind::kCompact;
    policy.partitioner = KeyPartitioner::kMurmur2;
    policy.leases_keys = true;
    catalog_.Add(2, "live", 2, {1}, policy);
    parts_.limits.lease_ttl_min = parts_.limits.lease_grace_max = milliseconds(1);
    parts_.limits.lease_sweep = milliseconds(4);
    parts_.limits.key_page_entries_max = 10;
    parts_.limits.watch_backlog_bytes_max = 1'000;
    parts_.producer_ids.Add(0, 100'000);
    options_.cancelled = [] { return false; };
  }

  // As a node does, this ends the shards' work before the parts, and runs the timers meanwhile. The
  // page read of a closed watch keeps its hold until its retry is due.
  ~KeyThreadsTest() override {
    parts_.shutting_down = true;
    while (holds_ > 0) {
      time_.Tick();
      Drain();
    }
    Drain();
    tables_->Stop();
  }

  void Drain() {
    for (ThreadShard& shard : shards_) shard.Drain();
  }

  void Put(const std::string& key, bool expires) {
    v1::PutRequest put;
    put.set_topic("live");
    put.set_key(key);
    put.set_value("v");
    if (expires) put.mutable_ttl()->set_nanos(5'000'000);
    const auto done = std::make_shared<std::promise<grpc::Status>>();
    std::future<grpc::Status> status = done->get_future();
    StartTxn(*writes_, options_,
             {Txn(put), [done](const grpc::Status& end, const v1::CommitResponse&) {
                done->set_value(end);
              }});
    EXPECT_EQ(status.get().error_message(), "");
  }

  // Watches until the map has so many keys. The caller's thread plays the stream.
  void WatchUntil(const std::string& prefix, size_t count) {
    const auto sources = std::make_shared<WatchSources>(
        *tables_, *watchers_,
        WatchSources::Spec{
            catalog_.FindTopic("live"), {0, 1}, {prefix}, false, false, options_, nullptr},
        std::vector<WatchPlan::Cursor>(2),
        WatchSources::Hooks{[] {}, [](bool) {},
                            [](const grpc::Status& end) { LOG(FATAL) << end.error_message(); }});
    sources->Start();
    std::set<std::string> keys;
    while (keys.size() < count) {
      std::vector<WatchPlan::Then> then;
      v1::WatchResponse response;
      if (const auto message = sources->Next(/*heartbeat=*/false, &then)) {
        CHECK(response.ParseFromString(FlatBytes(message->bytes)));
      }
      for (const v1::KeyEntry& entry : response.entries()) keys.insert(entry.key());
      for (const WatchPlan::Then& step : then) step();
      std::this_thread::yield();
    }
    sources->Close();
  }

  KeyStats Stats() const {
    KeyStats stats = tables_->stats();
    writes_->expiry->AddStats(&stats);
    watchers_->AddStats(&stats);
    return stats;
  }

  shard::ShardApi& ForPartition(PartitionId partition) override { return shards_[partition.index]; }
  shard::ShardApi& ForLane(Lane /*lane*/) override { return shards_[0]; }
  std::shared_ptr<PeerChannel> Find(NodeId /*node*/, ChannelUse /*use*/) override {
    return nullptr;
  }
  std::shared_ptr<void> Hold() override {
    holds_.fetch_add(1, std::memory_order_relaxed);
    return {this, [this](void*) { holds_.fetch_sub(1, std::memory_order_release); }};
  }

  std::atomic<int> holds_ = 0;
  TickedScheduler time_;
  ThreadShard shards_[2];
  FakeCatalog catalog_;
  FakeController controller_;
  LeaderHints hints_;
  AddressBook addresses_;
  PeerLiveness liveness_{addresses_};
  CallOptions options_;
  // The workers of the parts may still use these while they end.
  std::shared_ptr<KeyTables> tables_;
  std::unique_ptr<TxnParts> writes_;
  std::unique_ptr<Watchers> watchers_;
  ClientParts parts_{Receiver{"c-1", KeyOf(1), 16},
                     *this,
                     catalog_,
                     controller_,
                     hints_,
                     addresses_,
                     liveness_,
                     *this,
                     time_,
                     time_,
                     {}};
};

TEST_F(KeyThreadsTest, WritersWatchersAndExpiryRunSideBySide) {
  tables_ = std::make_shared<KeyTables>(parts_, /*messages_per_second=*/1'000'000'000);
  writes_ = std::make_unique<TxnParts>(tables_);
  watchers_ = std::make_unique<Watchers>(tables_->readers());
  // A leader's log begins with a control record.
  for (const uint32_t index : {0u, 1u}) {
    shard::AppendCall first;
    first.partition = {TopicId(2), index};
    first.draft.record_count = 1;
    first.draft.control = true;
    first.draft.records = std::string("\x62\x00", 2);
    first.done = [](const shard::AppendResult&) {};
    shards_[index].Post(std::move(first));
  }
  writes_->expiry->Start();
  auto threads = PollerScheduler().StartWorkers(size_t{2} * kWriters);
  for (int writer = 0; writer < kWriters; ++writer) {
    threads->Post([this, writer] {
      for (int i = 0; i < kWrites; ++i) {
        Put(absl::StrCat("kept/", writer, "/", i), /*expires=*/false);
        Put(absl::StrCat("lease/", writer, "/", i), /*expires=*/true);
        time_.Tick();
        Stats();
      }
    });
    threads->Post([this, writer] {
      for (size_t count = 10; count <= kWrites; count += 10) {
        WatchUntil(absl::StrCat("kept/", writer), count);
      }
    });
  }
  WatchUntil("kept/", size_t{kWriters} * kWrites);
  threads.reset();
  while (Stats().expiries < uint64_t{kWriters} * kWrites) {
    time_.Tick();
    Drain();
  }
  EXPECT_EQ(Stats().expiries, uint64_t{kWriters} * kWrites);
  EXPECT_EQ(Stats().topics.at(0).watchers, 0u);
}

}  // namespace
}  // namespace quorum::frontend
