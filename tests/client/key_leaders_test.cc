// KV's hints of leaders (docs/internals/clients.md, "Calling a key's leader"), against scripted
// nodes. The client is given only node 1, and node 2 leads unless a test says otherwise.

#include "client/cpp/calls/key_leaders.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/kv.h"
#include "client/partitioner.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

class KeyLeadersTest : public testing::Test {
 protected:
  static constexpr int kManyCalls = 2 * KeyLeaders::kCallsPerDescription + 10;

  KeyLeadersTest() {
    options_.bootstrap = {nodes_[0].address()};
    // No test may depend on this timeout.
    options_.attempt_timeout = std::chrono::hours(1);
    for (FakeNode& node : nodes_) {
      SetAnswer(node.probe,
                ClusterOf({nodes_[0].address(), nodes_[1].address(), nodes_[2].address()}));
      // Each answer names its node.
      const std::string id = absl::StrCat(&node - nodes_ + 1);
      v1::GetKeyResponse got;
      got.mutable_entry()->set_version(id);
      SetAnswer(node.get_key, got);
      v1::CommitResponse committed;
      committed.mutable_txn()->add_entries()->set_version(id);
      SetAnswer(node.commit, committed);
    }
    SetLeaders({2});
  }

  void SetLeaders(const std::vector<int>& leaders, const std::string& partitioner = "murmur2") {
    v1::DescribeTopicResponse described;
    v1::TopicDescription& topic = *described.mutable_topic();
    (*topic.mutable_config())["key.partitioner"] = partitioner;
    for (const int leader : leaders) {
      auto& partition = *topic.add_partitions();
      partition.set_partition(topic.partition_count());
      partition.set_leader_id(leader);
      topic.set_partition_count(topic.partition_count() + 1);
    }
    for (FakeNode& node : nodes_) SetAnswer(node.describe_topic, described);
  }

  const KV& kv() {
    if (!kv_.has_value()) kv_.emplace(client_.emplace(options_), "cfg");
    return *kv_;
  }

  // The node that has answered, or else the error.
  std::string Get(const std::string& key = "k", GetOptions options = {}) {
    const auto result = kv().Get(key, options);
    return result.ok() ? result.value()->version : result.error().ToString();
  }
  std::string Put() {
    const Result<KeyEntry> result = kv().Put("k", "v");
    return result.ok() ? result.value().version : result.error().ToString();
  }

  // The limit only ends a test that hangs.
  template <typename Call>
  static bool Reaches(const std::string& node, Call call) {
    const SystemClock clock;
    const MonoTime end = clock.Now() + std::chrono::minutes(5);
    while (clock.Now() < end) {
      if (call() == node) return true;
    }
    return false;
  }
  bool GetsReach(const std::string& node, const std::string& key = "k") {
    return Reaches(node, [&] { return Get(key); });
  }
  void ExpectGetsStayAtNodeOne() {
    for (int i = 0; i < kManyCalls; ++i) ASSERT_EQ(Get(), "1");
  }

  FakeNode nodes_[3];
  ClientOptions options_;
  std::optional<QuorumClient> client_;
  std::optional<KV> kv_;
};

TEST_F(KeyLeadersTest, GetsAndWritesGoToTheLeader_AndStaleReadsDoNotFollow) {
  ASSERT_TRUE(GetsReach("2"));
  EXPECT_EQ(Get("k", {/*stale_ok=*/true}), "1");
  EXPECT_TRUE(Reaches("2", [this] { return Put(); }));
}

TEST_F(KeyLeadersTest, FewCalls_DescribeNothing) {
  for (int i = 1; i < KeyLeaders::kCallsPerDescription; ++i) ASSERT_EQ(Get(), "1");
  EXPECT_TRUE(nodes_[0].describe_topic.requests().empty());
}

TEST_F(KeyLeadersTest, TheTopicsPartitionerPlacesTheKey) {
  SetLeaders({2, 3}, "prefix");
  const uint32_t partition = PartitionUnder(KeyPartitioner::kPrefix, "acme/", 2);
  std::string key = "acme/";
  while (PartitionOfKey(key, 2) == partition) key += "x";
  EXPECT_TRUE(GetsReach(absl::StrCat(2 + partition), key));
  EXPECT_TRUE(nodes_[2 - partition].get_key.requests().empty());
}

TEST_F(KeyLeadersTest, MovedLeader_IsFound) {
  ASSERT_TRUE(GetsReach("2"));
  SetLeaders({3});
  EXPECT_TRUE(GetsReach("3"));
}

// Such a node answers probes, and is avoided only for `avoid_time`.
TEST_F(KeyLeadersTest, CutOffLeader_LosesItsHints) {
  options_.avoid_time = Duration(0);
  ASSERT_TRUE(GetsReach("2"));
  nodes_[1].get_key.Always(FailWith(AsRefused({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"})));
  const size_t before = nodes_[1].get_key.requests().size();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Get(), "1");
  EXPECT_LE(nodes_[1].get_key.requests().size(), before + 1);
}

TEST_F(KeyLeadersTest, OnlyAHintedAttempt_HasAShortTimeout) {
  ASSERT_TRUE(GetsReach("2"));
  ASSERT_TRUE(Reaches("2", [this] { return Put(); }));
  EXPECT_GT(nodes_[0].get_key.requests().front().timeout().seconds(), 0);
  EXPECT_EQ(nodes_[1].get_key.requests().back().timeout().seconds(), 0);
  EXPECT_EQ(nodes_[1].commit.requests().back().txn().timeout().seconds(), 0);
}

TEST_F(KeyLeadersTest, LeaderThatDoesNotAnswer_IsLeft) {
  ASSERT_TRUE(GetsReach("2"));
  nodes_[1].get_key.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  const size_t before = nodes_[1].get_key.requests().size();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Get(), "1");
  EXPECT_LE(nodes_[1].get_key.requests().size(), before + 1);
}

// A node gives this answer to a caller that is confined to a prefix.
TEST_F(KeyLeadersTest, UnservedCommits_TakeNoHint_AndCastNoDoubtOnTheirNode) {
  v1::TxnResponse written;
  written.add_entries()->set_version("plain");
  for (FakeNode& node : nodes_) {
    node.commit.Always([](auto...) { return grpc::Status(grpc::StatusCode::UNIMPLEMENTED, ""); });
    SetAnswer(node.txn, written);
  }
  ASSERT_TRUE(GetsReach("2"));
  const auto count_probes = [this] {
    return nodes_[0].probe.requests().size() + nodes_[1].probe.requests().size();
  };
  const size_t before = count_probes();
  for (int i = 0; i < kManyCalls; ++i) ASSERT_EQ(Put(), "plain");
  // A busy machine makes some calls late.
  EXPECT_LT(count_probes() - before, kManyCalls / 2);
  for (const auto& commit : nodes_[1].commit.requests()) {
    ASSERT_GT(commit.txn().timeout().seconds(), 0);
  }
}

TEST_F(KeyLeadersTest, CallerThatMayNotDescribe_AsksOnceAndGoesOn) {
  nodes_[0].describe_topic.Always(FailWith({google::rpc::PERMISSION_DENIED, "ACCESS_DENIED"}));
  ExpectGetsStayAtNodeOne();
  ASSERT_TRUE(nodes_[0].describe_topic.Await(1));
  const SystemClock clock;
  const MonoTime began = clock.Now();
  ExpectGetsStayAtNodeOne();
  // A slow machine may outlast the pause.
  const auto pauses = static_cast<size_t>((clock.Now() - began) / (KeyLeaders::kHintPause / 2));
  EXPECT_LE(nodes_[0].describe_topic.requests().size(), 1 + pauses);
}

// Node 1 stands for the proxy. The leader's address takes connections, but never answers.
TEST_F(KeyLeadersTest, LeaderOutOfReach_DelaysNoCall) {
  options_.connect_timeout = std::chrono::hours(1);
  nodes_[1].probe.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  ASSERT_TRUE(Reaches("dialed", [this] {
    EXPECT_EQ(Get(), "1");
    return nodes_[1].probe.requests().empty() ? "" : "dialed";
  }));
  ExpectGetsStayAtNodeOne();
}

TEST_F(KeyLeadersTest, DirectClient_DialsNoOtherAddress) {
  options_.direct = true;
  ExpectGetsStayAtNodeOne();
  ASSERT_TRUE(nodes_[0].describe_topic.Await(1));
  ExpectGetsStayAtNodeOne();
  EXPECT_TRUE(nodes_[1].probe.requests().empty());
}

}  // namespace
}  // namespace quorum::client
