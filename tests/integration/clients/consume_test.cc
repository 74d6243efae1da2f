// The C++ library's Consume on one real node: what a failure stores, suggests and leaves running.

#include "client/consume.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/admin.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/get.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "client/read.h"
#include "tests/integration/harness/cluster.h"

namespace quorum::integration {
namespace {

class ConsumeCallTest : public testing::Test {
 protected:
  using Failure = std::optional<client::Error>;

  static ClusterOptions OneNode() {
    ClusterOptions options;
    options.founders = 1;
    return options;
  }

  void SetUp() override {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic("orders", /*partitions=*/2, /*replicas=*/1));
    client::ClientOptions options;
    options.bootstrap = {cluster_.node(1).address()};
    client_.emplace(options);
    ASSERT_TRUE(client::Admin(*client_).CreateTopic({"billing", 2, 1, client::GroupConfig()}).ok());
    ASSERT_TRUE(cluster_.AwaitAllLed("billing"));
    options_.until_end = true;
    options_.batch_records_max = 1;
  }

  // Returns the offset of the first value.
  int64_t Append(uint32_t partition, const std::vector<std::string>& values) {
    client::AppendSpec spec{{"orders", partition}, {}};
    for (const std::string& value : values) spec.records.push_back(client::RecordOf(value));
    const client::AppendOutcome outcome = client::Producer(*client_).AppendAndWait(spec);
    return std::get<client::Committed>(outcome).base_offset.value();
  }

  std::string Stored(uint32_t partition) {
    return client::GetKey(*client_, {"billing", "orders", partition}).value().value.value_or("");
  }

  int64_t StoredOffset() { return client::GroupPosition::Parse(Stored(0)).value().offset.value(); }

  std::string SkipAdvice(int64_t offset) {
    const uint64_t topic_id = client::Admin(*client_).DescribeTopic("orders").value().topic_id();
    return absl::StrCat("; to skip the record, run: quorumctl seek --group=billing --skip=", offset,
                        " --topic-id=", topic_id, " -- orders:0");
  }

  // The handler fails on the values "bad" and "interrupted".
  Failure ConsumeOrders() {
    const auto handle = [this](const client::Batch& batch) -> Failure {
      const std::string& value = batch.records().front().record.value();
      const client::Error error = client::ClientError(google::rpc::ABORTED, "declined");
      if (value == "bad") return error;
      if (value == "interrupted") return client::WithoutSkipAdvice(error);
      ++handled_;
      return std::nullopt;
    };
    return client::Consume(*client_, "orders", "billing", options_, handle);
  }

  Cluster cluster_{OneNode()};
  std::optional<client::QuorumClient> client_;
  client::ConsumeOptions options_;
  std::atomic<int> handled_{0};
};

TEST_F(ConsumeCallTest, UntilEnd_FinishesTheOtherPartitionsBesideABadRecord) {
  const int64_t bad = Append(0, {"bad", "unread"});
  Append(1, std::vector<std::string>(30, "good"));
  const Failure failure = ConsumeOrders();
  ASSERT_TRUE(failure.has_value());
  EXPECT_EQ(handled_.load(), 30);
  EXPECT_THAT(failure->message, testing::EndsWith(SkipAdvice(bad)));
}

TEST_F(ConsumeCallTest, FailureThatIsNotTheRecords_SuggestsNoSkip) {
  Append(0, {"interrupted"});
  EXPECT_THAT(ConsumeOrders().value().message, testing::EndsWith(": declined"));
}

TEST_F(ConsumeCallTest, UnusablePosition_SuggestsTheRepair) {
  for (const char* stored : {R"({"offset":"900"})", R"({"topicId":"1","offset":"0"})", "?"}) {
    client::Producer(*client_).AppendAndWait(
        {{"billing", 1}, {client::RecordOf("orders", stored)}});
    EXPECT_THAT(ConsumeOrders().value().message,
                testing::EndsWith("; run: quorumctl seek --group=billing --repair -- orders:1"));
    EXPECT_EQ(Stored(1), stored);
  }
}

TEST_F(ConsumeCallTest, NewGroupBehindASnapshotOfKeys_FailsUnlessItStartsAtATime) {
  const client::Admin admin(*client_);
  const client::TopicConfig config = {
      {"cleanup.policy", "compact"}, {"segment.bytes", "4096"}, {"history.ms", "1000"}};
  ASSERT_TRUE(admin.CreateTopic({"keys", 1, 1, config}).ok());
  const MonoTime deadline = SystemClock().Now() + kWaitMax;
  client::Producer producer(*client_);
  do {
    ASSERT_LT(SystemClock().Now(), deadline) << "the topic is not compacted";
    producer.AppendAndWait({{"keys", 0}, {client::RecordOf("k", std::string(500, 'v'))}});
  } while (!client::ReadLog(*client_, {{"keys", 0}, {}, {}, 1}).value().has_snapshot_begin());
  const auto consume = [this] {
    return client::Consume(*client_, "keys", "billing", options_, [this](const client::Batch&) {
      ++handled_;
      return Failure();
    });
  };
  EXPECT_THAT(consume().value().message,
              testing::EndsWith("; run: quorumctl seek --group=billing --repair -- keys:0"));
  EXPECT_EQ(handled_.load(), 0);
  EXPECT_FALSE(client::GetKey(*client_, {"billing", "keys", 0}).value().value.has_value());

  // No compaction may overtake the group.
  ASSERT_TRUE(admin.AlterTopic("keys", {{"history.ms", "3600000"}}).ok());
  options_.start = client::TailFromTime{0};
  EXPECT_FALSE(consume().has_value());
}

TEST_F(ConsumeCallTest, StoredBatch_ResetsTheBackoff) {
  // Each record fails once. Without the reset, the pauses would add up to more than three minutes.
  constexpr int kRecords = 30;
  Append(0, std::vector<std::string>(kRecords, "flaky"));
  std::atomic<int> calls{0};
  const MonoTime deadline = SystemClock().Now() + std::chrono::minutes(3);
  options_.until_end = false;
  options_.on_error = [](uint32_t, const client::Error&) {};
  options_.cancelled = [&] { return calls >= 2 * kRecords || SystemClock().Now() > deadline; };
  const auto handle = [&calls](const client::Batch&) -> Failure {
    if (++calls % 2 == 0) return std::nullopt;
    return client::ClientError(google::rpc::ABORTED, "declined");
  };
  EXPECT_FALSE(client::Consume(*client_, "orders", "billing", options_, handle).has_value());
  EXPECT_EQ(calls.load(), 2 * kRecords);
}

TEST_F(ConsumeCallTest, StoreInterval_DefersStoresButNotBeyondTheEnd) {
  const int64_t first = Append(0, {"a", "b", "c"});
  options_.store_interval = std::chrono::hours(24 * 365 * 100);
  std::vector<int64_t> stored;
  const auto handle = [&](const client::Batch&) -> Failure {
    stored.push_back(StoredOffset());
    return std::nullopt;
  };
  EXPECT_FALSE(client::Consume(*client_, "orders", "billing", options_, handle).has_value());
  EXPECT_THAT(stored, testing::ElementsAre(first, first, first));
  EXPECT_EQ(StoredOffset(), first + 3);
}

TEST_F(ConsumeCallTest, StoreInterval_StoresBeforeAFailureAndAtAStop) {
  const int64_t first = Append(0, {"a", "b", "bad"});
  options_.store_interval = std::chrono::hours(24 * 365 * 100);
  const Failure failure = ConsumeOrders();
  EXPECT_EQ(StoredOffset(), first + 2);
  EXPECT_THAT(failure.value().message, testing::EndsWith(SkipAdvice(first + 2)));

  std::atomic<bool> is_handled{false};
  options_.until_end = false;
  options_.cancelled = [&is_handled] { return is_handled.load(); };
  const auto handle = [&is_handled](const client::Batch&) -> Failure {
    is_handled = true;
    return std::nullopt;
  };
  EXPECT_FALSE(client::Consume(*client_, "orders", "billing", options_, handle).has_value());
  EXPECT_EQ(StoredOffset(), first + 3);
}

TEST_F(ConsumeCallTest, StoreInterval_StoresWhileThePartitionIsIdle) {
  const int64_t first = Append(0, {"a"});
  options_.store_interval = std::chrono::milliseconds(200);
  options_.until_end = false;
  // Only a store that no stop has caused ends the call in time.
  const MonoTime deadline = SystemClock().Now() + kWaitMax;
  bool is_stored = false;
  options_.cancelled = [&] {
    is_stored = handled_ > 0 && StoredOffset() == first + 1;
    return is_stored || SystemClock().Now() > deadline;
  };
  EXPECT_FALSE(ConsumeOrders().has_value());
  EXPECT_TRUE(is_stored);
}

}  // namespace
}  // namespace quorum::integration
