// The parts of the C++ library's Lead that the fault suite cannot reach through its driver, and the
// example scheduler, on one real node.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/consumer.h"
#include "client/cpp/calls/waiter.h"
#include "client/get.h"
#include "client/kv.h"
#include "client/lead.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/process.h"

namespace quorum::integration {
namespace {

using client::KV;
using client::LeadOptions;
using client::Member;
using client::Shard;
using client::Waiter;

class MemberTest : public testing::Test {
 protected:
  static ClusterOptions OneNode() {
    ClusterOptions options;
    options.founders = 1;
    return options;
  }

  void SetUp() override {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic("jobs", /*partitions=*/2, /*replicas=*/1));
    client::ClientOptions options;
    options.bootstrap = {cluster_.node(1).address()};
    client_.emplace(options);
    producer_.emplace(*client_);
  }

  void Put(uint32_t partition, const std::string& key, const std::string& value = "x") {
    EXPECT_TRUE(std::holds_alternative<client::Committed>(
        producer_->AppendAndWait({{"jobs", partition}, {client::RecordOf(key, value)}})));
  }

  // Runs the function for the only shard of a new topic of keys, and waits for its return.
  void OwnKeys(client::TopicConfig config, const std::function<void(Shard&, const KV&)>& work) {
    config.insert({{"cleanup.policy", "compact"}, {"key.partitioner", "murmur2"}});
    ASSERT_TRUE(client::Admin(*client_).CreateTopic({"keys", 1, 1, std::move(config)}).ok());
    LeadOptions options;
    options.follow = true;
    Waiter<bool> done;
    std::once_flag once;
    const Member member(*client_, "keys", options, [&](Shard& shard) {
      std::call_once(once, [&] {
        work(shard, KV(*client_, "keys"));
        done.Give(true);
      });
    });
    done.Take();
  }

  // Binds a producer, which appends a control record.
  void Bind(const std::string& name) {
    client::Producer named(*client_, {name});
    ASSERT_TRUE(named.Init({"keys", 0}).ok());
  }

  // How often each key is in the log.
  std::map<std::string, int> CountKeys() {
    client::Consumer consumer(*client_);
    std::map<std::string, int> counts;
    for (const uint32_t partition : {0U, 1U}) {
      client::TailSpec spec{{"jobs", partition}};
      spec.until_high_watermark = true;
      consumer.Add(spec);
    }
    for (int ends = 0; ends < 2;) {
      const client::TailEvent event = consumer.Next(kWaitMax).value().event;
      if (std::holds_alternative<client::TailEnd>(event)) ++ends;
      if (const auto* records = std::get_if<client::TailRecords>(&event)) {
        for (const client::TailRecord& one : records->records) ++counts[one.record.key()];
      }
    }
    return counts;
  }

  Cluster cluster_{OneNode()};
  std::optional<client::QuorumClient> client_;
  std::optional<client::Producer> producer_;
};

TEST_F(MemberTest, WithoutFollow_TheTableChangesOnlyByOwnAppends) {
  Waiter<std::vector<std::string>> keys;
  Member member(*client_, "jobs", {}, [&](Shard& shard) {
    if (shard.grant().partition.index != 0) return;
    Put(0, "foreign");
    shard.Put("own", "x");
    std::vector<std::string> shown;
    for (const auto& [key, row] : shard.table().rows) shown.push_back(key);
    keys.Give(shown);
  });
  EXPECT_THAT(keys.Take(), testing::ElementsAre("own"));
}

TEST_F(MemberTest, BusyShard_DelaysNoOtherTable_AndMissesNoRecord) {
  LeadOptions options;
  options.follow = true;
  Waiter<bool> began, other_saw;
  Waiter<size_t> changes;
  Member member(*client_, "jobs", options, [&](Shard& shard) {
    if (shard.grant().partition.index == 1) {
      while (shard.Find("last") == nullptr && shard.state() == Shard::State::kOwned) {
        shard.AwaitChanges();
      }
      return other_saw.Give(shard.Find("last") != nullptr);
    }
    began.Give(true);
    EXPECT_TRUE(other_saw.Take());
    shard.Put("own", "x");
    EXPECT_EQ(shard.table().rows.size(), 17U);
    changes.Give(shard.AwaitChanges().size());
  });
  began.Take();
  for (int i = 0; i < 16; ++i) Put(0, absl::StrCat("large", i), std::string(500'000, 'x'));
  Put(1, "last");
  EXPECT_EQ(changes.Take(), 17U);
}

TEST_F(MemberTest, CompareAndSet_InABusyPartition_ConflictsOnlyOnItsOwnKey) {
  OwnKeys({}, [this](Shard& shard, const KV& kv) {
    std::optional<std::string> old;
    for (int round = 0; round < 20; ++round) {
      producer_->Append({{"keys", 0}, {client::RecordOf("other", "x")}},
                        [](const client::AppendOutcome&) {});
      const std::string value(static_cast<size_t>(round), 'v');
      EXPECT_TRUE(std::holds_alternative<client::Committed>(
          shard.CompareAndSet("k", old, value, {client::RecordOf("other", "mine")})));
      old = value;
    }
    ASSERT_TRUE(kv.Put("k", "foreign").ok());
    // No tail shows this record, although the conflict names the offset after it.
    Bind("bystander");
    EXPECT_TRUE(client::IsConflict(shard.CompareAndSet("k", old, "lost update")));
    EXPECT_EQ(shard.Find("k")->value, "foreign");
    EXPECT_TRUE(std::holds_alternative<client::Committed>(
        shard.CompareAndSet("k", "foreign", std::nullopt)));
    EXPECT_EQ(shard.Find("k"), nullptr);
  });
}

TEST_F(MemberTest, Txn_WritesLeasesUntilTheOwnerIsReplaced) {
  OwnKeys({{"key.leases", "true"}}, [this](Shard& shard, const KV& kv) {
    EXPECT_TRUE(shard.Txn({{}, {{"parent", "p"}, {"child", "c", std::chrono::hours(1)}}}).ok());
    EXPECT_NE(shard.Find("child"), nullptr);
    Bind("lead");
    const auto stale = shard.Txn({{}, {{"stale", "v"}}});
    ASSERT_FALSE(stale.ok());
    EXPECT_TRUE(client::IsRefused(stale.error()) && !client::IsConflict(stale.error()));
    EXPECT_EQ(shard.state(), Shard::State::kLost);
    EXPECT_FALSE(kv.Get("stale").value().has_value());
  });
}

TEST_F(MemberTest, AddedPartition_BecomesAShardWithoutARestart) {
  Waiter<bool> began, wrote;
  Member member(*client_, "jobs", {}, [&](Shard& shard) {
    shard.Put("own", "x");
    if (shard.grant().partition.index == 0) began.Give(true);
    if (shard.grant().partition.index == 2) wrote.Give(shard.Find("own") != nullptr);
  });
  began.Take();
  ASSERT_TRUE(client::Admin(*client_).IncreasePartitions("jobs", 3).ok());
  EXPECT_TRUE(wrote.Take());
}

TEST_F(MemberTest, FullTable_EndsTheMemberOrOnlyItsShard) {
  Put(1, "large", std::string(2000, 'x'));
  LeadOptions options;
  options.table_bytes_max = 1000;
  const std::optional<client::Error> error =
      Member(*client_, "jobs", options, [](Shard&) {}).Wait();
  ASSERT_TRUE(error.has_value());
  EXPECT_EQ(error->code, google::rpc::RESOURCE_EXHAUSTED);

  std::atomic<int> failures{0};
  std::atomic<int> starts{0};
  options.restart_on_error = true;
  options.on_error = [&failures](uint32_t partition, const client::Error&) {
    EXPECT_EQ(partition, 1U);
    ++failures;
  };
  Member member(*client_, "jobs", options, [&starts](Shard& shard) {
    EXPECT_EQ(shard.grant().partition.index, 0U);
    ++starts;
  });
  ASSERT_TRUE(Await("three failures beside a running shard",
                    [&]() -> std::string { return failures >= 3 && starts > 0 ? "" : "fewer"; }));
  member.Leave();
  EXPECT_FALSE(member.Wait().has_value());
}

TEST_F(MemberTest, ExampleScheduler_DecidesEachJobOnce) {
  const std::string log = absl::StrCat(MakeScratchFolder("scheduler"), "/log");
  const std::string program = ProgramPath("client/examples/cpp/scheduler");
  Process a({program, cluster_.node(1).address(), "a"}, log);
  Process b({program, cluster_.node(1).address(), "b"}, log);
  ASSERT_TRUE(Await("a shard for each copy", [&]() -> std::string {
    const auto owners = client::Admin(*client_).DescribeOwners("jobs");
    if (!owners.ok() || owners.value().members_size() != 2) return "a copy is missing";
    return owners.value().members(0).partitions_size() == 1 ? "" : "not shared";
  }));
  for (uint32_t job = 0; job < 60; ++job) {
    if (job == 30) a.Signal(SIGKILL);
    Put(job % 2, absl::StrCat("job-", job));
  }
  ASSERT_TRUE(Await("a decision for each job", [&]() -> std::string {
    return CountKeys().size() == 120 ? "" : ReadFile(log);
  }));
  b.Signal(SIGTERM);
  int code = -1;
  ASSERT_TRUE(b.AwaitExit(&code));
  EXPECT_EQ(code, 0) << ReadFile(log);
  EXPECT_THAT(CountKeys(), testing::Each(testing::Pair(testing::_, 1)));
}

}  // namespace
}  // namespace quorum::integration
