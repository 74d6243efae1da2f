// A small topic holds a lock, a watch and a conditional counter. Beside it, a seeded neighbour
// exhausts each budget of the nodes. The small topic must not notice.
//
// The budgets are a hundredth of those of a 1 GiB pod. Simulated work takes no time, so FairWorkers
// has its own case, and the soak covers the CPU.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/prng.h"
#include "service/frontend/routing/fair_workers.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kLeaseTopics[] = {"members", "sessions", "workers"};

class Neighbour {
 public:
  Neighbour(KeyCluster* cluster, Prng prng) : cluster_(*cluster), prng_(prng) {
    cluster_.Create("bulk", /*leases=*/false, /*replicas=*/2);
    for (const char* topic : kLeaseTopics) cluster_.Create(topic, /*leases=*/true);
  }

  // Adds the budgets that have refused one of its calls.
  void NoteFullBudgets(std::set<std::string>* full) const {
    for (const auto& list : lists_) {
      if (list->reason() == "QUOTA_EXCEEDED") full->insert("tables");
    }
    for (const auto& write : *writes_) {
      if (write->reason() == "QUOTA_EXCEEDED") full->insert("leases");
    }
    for (const Mirror* mirror : mirrors_) {
      if (mirror->end.has_value() && ReasonOf(*mirror->end) == "THROTTLED") full->insert("watches");
    }
    for (int node = 1; node <= 3; ++node) {
      if (cluster_.stats(node).stalled_watches > 0) full->insert("backlog");
    }
  }

  // It goes on after any error.
  void Act() {
    const int node = static_cast<int>(prng_.Between(1, 3));
    const std::string topic = prng_.Chance(700'000) ? "bulk" : "members";
    switch (prng_.Below(8)) {
      case 0:
        return Watch(node, WatchOf(topic, "quiet/"), 200, /*stalled=*/false);
      case 1:
        return Watch(node, WatchOf(topic), 20, /*stalled=*/true);
      case 2:
        for (Mirror* mirror : std::exchange(mirrors_, {})) mirror->stream->Cancel();
        return Watch(node, WatchOf(topic), 5, /*stalled=*/false);
      case 3:
        for (int i = 0; i < 20; ++i)
          lists_.push_back(cluster_.Send<v1::ListResponse>(node, ListOf(topic)));
        return;
      case 4:
        for (const char* leased : kLeaseTopics) Import(node, leased, /*ttl_seconds=*/3'600);
        return;
      case 5:
        return Import(node, "members", /*ttl_seconds=*/2);
      default:
        cluster_.Send<v1::GetKeyResponse>(node, GetOf("bulk", "k/0"));
        return Import(node, "bulk", 0);
    }
  }

 private:
  void Watch(int node, const v1::WatchRequest& request, int count, bool stalled) {
    while (count-- > 0) mirrors_.emplace_back(&cluster_.Watch(node, request))->stalled = stalled;
  }

  void Import(int node, const std::string& topic, int ttl_seconds) {
    for (int i = 0; i < 10; ++i, keys_ += 10) {
      const v1::TxnRequest batch = KeyCluster::Batch(topic, keys_, keys_ + 10, 3'000, ttl_seconds);
      cluster_.world().queue.After(i * milliseconds(20),
                                   [&cluster = cluster_, writes = writes_, node, batch] {
                                     writes->push_back(cluster.Send<v1::TxnResponse>(node, batch));
                                   });
    }
  }

  KeyCluster& cluster_;
  Prng prng_;
  std::vector<Mirror*> mirrors_;
  std::vector<std::shared_ptr<const Answer<v1::ListResponse>>> lists_;
  // Timers add to it, and may outlive this object.
  using Writes = std::vector<std::shared_ptr<const Answer<v1::TxnResponse>>>;
  const std::shared_ptr<Writes> writes_ = std::make_shared<Writes>();
  int keys_ = 0;
};

void RunBesideNeighbour(uint64_t seed, std::set<std::string>* full_budgets) {
  SimOptions options = CalmKeyOptions();
  options.seed = seed;
  options.keys.memory_max = options.keys.table_memory = 1'280 << 10;
  options.keys.backlog_bytes_max = options.fetch_bytes_max = 10 << 10;
  options.keys.page_entries_max = 10;
  KeyCluster cluster(options);
  Prng prng(options.seed);
  Neighbour neighbour(&cluster, prng.Fork("neighbour"));
  cluster.Create("live", /*leases=*/true);
  cluster.Create("cfg");
  const Mirror& lock = cluster.Watch(1, WatchOf("live", "lock/"));
  v1::PutRequest renewal = PutOf("live", "lock/", "mine", /*ttl_seconds=*/3);
  ASSERT_EQ(cluster.Call(1, renewal).reason(), "OK");
  renewal.set_if_value("mine");
  ASSERT_EQ(cluster.Call(1, PutOf("cfg", "count/", "0")).reason(), "OK");
  for (int step = 0; step < 30; ++step) {
    SCOPED_TRACE(step);
    neighbour.Act();
    const int node = static_cast<int>(prng.Between(1, 3));
    const Mirror& counter = cluster.Watch(node, WatchOf("cfg"));
    ASSERT_EQ(cluster.Call(node, renewal).reason(), "OK");
    const auto read = cluster.Call(node, GetOf("cfg", "count/"));
    ASSERT_EQ(read.response.entry().value(), absl::StrCat(step)) << read.reason();
    v1::PutRequest increment = PutOf("cfg", "count/", absl::StrCat(step + 1));
    increment.set_if_version(read.response.entry().version());
    ASSERT_EQ(cluster.Call(node, increment).reason(), "OK");
    ASSERT_EQ(cluster.Call(node, PutOf("live", absl::StrCat("new/", step), "v", 1)).reason(), "OK");
    ASSERT_EQ(cluster.Call(node, ListOf("live")).reason(), "OK");
    cluster.RunFor(seconds(1));
    ASSERT_THAT(counter.rows, testing::ElementsAre(testing::Pair("count/", increment.value())));
    counter.stream->Cancel();
    neighbour.NoteFullBudgets(full_budgets);
  }
  EXPECT_FALSE(lock.end.has_value());
  EXPECT_EQ(lock.entries.size(), 1u);
}

TEST(IsolationTest, ASmallTopicGetsNoErrorAndLosesNoLock) {
  // --gtest_random_seed chooses other seeds.
  const uint64_t first = 100 * static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  std::set<std::string> full_budgets;
  for (uint64_t seed = first; seed < first + 6; ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RunBesideNeighbour(seed, &full_budgets);
  }
  EXPECT_THAT(full_budgets, testing::ElementsAre("backlog", "leases", "tables", "watches"));
}

// A leader learns only at its next sweep what the other leaders have admitted.
TEST(LeaseOvershootTest, ASmallTopicStillGetsLocksAndConditions) {
  SimOptions options = CalmKeyOptions();
  options.keys.table_memory = 256 << 10;
  options.keys.sweep = seconds(10);
  KeyCluster cluster(options);
  for (const char* topic : kLeaseTopics) cluster.Create(topic, /*leases=*/true);
  cluster.Create("live", /*leases=*/true);
  cluster.Create("cfg");
  for (const char* topic : kLeaseTopics)
    EXPECT_EQ(cluster.Fill(topic, 0, 1'000, 3'000), "QUOTA_EXCEEDED");
  cluster.RunFor(2 * options.keys.sweep);
  for (int node = 1; node <= 3; ++node) {
    ASSERT_GT(cluster.stats(node).table_bytes, options.keys.table_memory);
    EXPECT_EQ(cluster.Call(node, PutOf("live", absl::StrCat(node), "v", 60)).reason(), "OK");
    v1::PutRequest creation = PutOf("cfg", absl::StrCat(node), "v");
    creation.set_if_absent(true);
    EXPECT_EQ(cluster.Call(node, creation).reason(), "OK");
    EXPECT_EQ(cluster.Call(node, ListOf("cfg")).reason(), "OK");
  }
  EXPECT_EQ(cluster.Fill("live", 0, 10, 3'000), "QUOTA_EXCEEDED");
}

TEST(FairWorkersTest, ABacklogDelaysOtherWorkByOneTask) {
  EventQueue queue;
  const SimClock clock(&queue);
  const WorldTime paused_until = WorldTime::zero();
  const auto scheduler =
      std::make_shared<SimScheduler>(&queue, &clock, &paused_until, Duration::zero(), Prng(1));
  frontend::FairWorkers workers(*scheduler, 1);
  using Load = frontend::FairWorkers::Load;
  std::string order;
  for (int i = 0; i < 4; ++i)
    workers.Post(TopicId(2), Load::kStreams, [&] { order += "backlog "; });
  workers.Post(TopicId(3), Load::kStreams, [&] { order += "other "; });
  workers.Post(TopicId(2), Load::kCalls, [&] { order += "call "; });
  workers.direct().Post([&] { order += "short "; });
  scheduler->Drain();
  EXPECT_EQ(order, "call short backlog other backlog backlog backlog ");
}

}  // namespace
}  // namespace quorum::sim
