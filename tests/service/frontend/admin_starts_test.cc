// The calls of AdminService that concern logs that begin above zero. Node 1 gets each call, and
// node 2 leads.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "quorum/v1/admin.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {

using transport::At;
using transport::KeyOf;

namespace {

using Admin = v1::AdminService::Stub;
using controller::ControllerError;

std::string ReasonOf(const google::rpc::Status& status) {
  const auto info = ErrorInfoOf(status);
  return info.has_value() ? info->reason() : status.message();
}

class AdminStartsTest : public testing::Test {
 protected:
  AdminStartsTest() {
    one_.Knows(two_);
    one_.hints.Note(kMetadataPartition, {KeyOf(2), Epoch(5)});
    one_.hints.Note(Orders(0), {KeyOf(2), Epoch(5)});
    one_.controller.result.error = ControllerError::kNotController;
    two_.controller.result.topic = two_.catalog.FindTopic("orders");
    one_.shards.on_call = [](shard::ShardCall call) {
      std::get<shard::TrimCall>(call).done({raft::RaftError::kNotLeaderOrFollower});
    };
  }

  // Returns the reason of the error; empty if the call has succeeded.
  template <typename Request, typename Response>
  std::string Ask(grpc::Status (Admin::*method)(grpc::ClientContext*, const Request&, Response*),
                  const Request& request, Response* response = nullptr) {
    grpc::ClientContext context;
    Response ignored;
    return ReasonOf(RpcStatusOf(
        (one_.admin().*method)(&context, request, response == nullptr ? &ignored : response)));
  }

  v1::TrimTopicResponse::Partition TrimBefore40() {
    v1::TrimTopicRequest request;
    request.add_topics()->set_topic("orders");
    auto* entry = request.mutable_topics(0)->add_partitions();
    entry->set_partition(0);
    entry->set_before_offset(40);
    v1::TrimTopicResponse response;
    if (!Ask(&Admin::TrimTopic, request, &response).empty()) return {};
    return response.topics(0).partitions(0);
  }

  ClientNode one_{1};
  ClientNode two_{2};
};

TEST_F(AdminStartsTest, SettingsAndOriginsReachTheController) {
  v1::CreateTopicRequest request;
  request.set_partitions(2);
  request.set_replace_topic_id(7);
  (*request.mutable_config())["cleanup.policy"] = "compact";
  v1::PartitionOrigin* origin = request.add_origins();
  origin->set_partition(1);
  origin->set_offset(500);
  origin->set_epoch(4);
  ASSERT_EQ(Ask(&Admin::CreateTopic, request), "");
  const controller::TopicCreation& creation = two_.controller.creations.at(0);
  EXPECT_EQ(creation.config.at("cleanup.policy"), "compact");
  EXPECT_EQ(creation.replaces, TopicId(7));
  EXPECT_THAT(creation.origins,
              testing::ElementsAre(std::nullopt, OffsetAndEpoch{Offset(500), Epoch(4)}));
}

TEST_F(AdminStartsTest, ARemovedSettingReturnsToItsDefault) {
  v1::AlterTopicRequest request;
  request.set_topic_id(2);
  (*request.mutable_config())["retention.ms"] = "5";
  request.add_remove_config("retention.bytes");
  v1::AlterTopicResponse response;
  ASSERT_EQ(Ask(&Admin::AlterTopic, request, &response), "");
  EXPECT_EQ(two_.controller.alterations.at(0).id, TopicId(2));
  EXPECT_EQ(two_.controller.alterations.at(0).config,
            (topics::TopicConfig{{"retention.bytes", ""}, {"retention.ms", "5"}}));
  EXPECT_EQ(response.topic().config().at("cleanup.policy"), "none");
}

TEST_F(AdminStartsTest, AnUpgradeGoesToTheController) {
  two_.controller.result.format_level = 1;
  v1::UpgradeClusterRequest request;
  request.add_without_node_ids(3);
  v1::UpgradeClusterResponse response;
  ASSERT_EQ(Ask(&Admin::UpgradeCluster, request, &response), "");
  EXPECT_EQ(response.format_level(), 1u);
  EXPECT_THAT(two_.controller.upgrades.at(0).without, testing::ElementsAre(NodeId(3)));
  two_.controller.result.error = ControllerError::kUpgradeBlocked;
  EXPECT_EQ(Ask(&Admin::UpgradeCluster, request), "FORMAT_LEVEL_TOO_LOW");
}

TEST_F(AdminStartsTest, ATrimIsRepeatedAfterALostLeadership) {
  int calls = 0;
  two_.shards.on_call = [&](shard::ShardCall call) {
    const auto& trim = std::get<shard::TrimCall>(call);
    shard::StartResult result;
    if (++calls == 1) result.error = raft::RaftError::kNotLeaderOrFollower;
    result.image.end = trim.before;
    trim.done(result);
  };
  const auto outcome = TrimBefore40();
  EXPECT_FALSE(outcome.has_error());
  EXPECT_EQ(outcome.earliest_offset(), 40);
  EXPECT_EQ(calls, 2);
}

TEST_F(AdminStartsTest, ATrimNeverHitsANewTopicOfTheSameName) {
  two_.catalog.Add(9, "orders", 3, {1, 2});
  EXPECT_EQ(ReasonOf(TrimBefore40().error()), "TOPIC_REPLACED");
}

TEST_F(AdminStartsTest, ATrimThatLeavesRestoredRecordsIsNoSuccess) {
  two_.shards.on_call = [](shard::ShardCall call) {
    shard::StartResult result;
    result.image = {ImageKind::kRestored, Offset(100)};
    std::get<shard::TrimCall>(call).done(result);
  };
  EXPECT_THAT(TrimBefore40().error().message(), testing::HasSubstr("at least 100"));
}

TEST_F(AdminStartsTest, ARefillGoesToTheNamedNodeAndEachVerdictHasItsStatus) {
  using shard::RefillVerdict;
  one_.hints.Note(Orders(1), {KeyOf(1), Epoch(5)});
  v1::RefillReplicaRequest request;
  request.set_topic("orders");
  request.set_partition(1);
  request.set_node_id(2);
  const std::pair<RefillVerdict, const char*> cases[] = {
      {RefillVerdict::kBegun, ""},
      {RefillVerdict::kUnknownPartition, "REFILL_REFUSED"},
      {RefillVerdict::kNotQuarantined, "REFILL_REFUSED"},
      {RefillVerdict::kElectionDamaged, "REFILL_REFUSED"},
      {RefillVerdict::kNoPeer, "REFILL_REFUSED"},
      {RefillVerdict::kNoSource, "REFILL_REFUSED"},
      {RefillVerdict::kEndUnknown, "REFILL_REFUSED"}};
  size_t next = 0;
  two_.shards.on_call = [&](shard::ShardCall call) {
    EXPECT_EQ(std::get<shard::RefillCall>(call).partition, Orders(1));
    std::get<shard::RefillCall>(call).done(cases[next++].first);
  };
  for (const auto& expected : cases)
    EXPECT_EQ(Ask(&Admin::RefillReplica, request), expected.second);

  one_.addresses.Learn(At(3, "127.0.0.1:1"));
  request.set_node_id(3);
  request.mutable_timeout()->set_nanos(100'000'000);
  EXPECT_EQ(Ask(&Admin::RefillReplica, request), "LEADER_NOT_AVAILABLE");
}

}  // namespace

}  // namespace quorum::frontend
