// The calls of AdminService that move partitions and drain nodes, over a real connection.

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "quorum/v1/admin.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;

using controller::ControllerError;
using controller::PlanChange;
using testing::ElementsAre;
using testing::HasSubstr;
using Stub = v1::AdminService::Stub;

constexpr char kAddThree[] = "topic: 'orders' partition: 0 voter {node_id: 3} ";

VoterSet VotersOf(const std::vector<int32_t>& nodes) {
  std::vector<Voter> voters;
  for (const int32_t node : nodes) voters.push_back({KeyOf(node), ""});
  return VoterSet(voters);
}

// The description of node 2 as the leader of these voters, which are committed.
shard::PartitionDescription LeaderOf(const std::vector<int32_t>& nodes) {
  shard::PartitionDescription own;
  own.role = raft::RoleKind::kLeader;
  own.ready_leader = true;
  own.hint = {KeyOf(2), Epoch(3)};
  own.voters = VotersOf(nodes);
  own.committed_voters = own.voters;
  for (const int32_t node : nodes) {
    raft::ReplicaDescription& row = own.replicas.emplace_back();
    row.key = KeyOf(node);
    row.voter = true;
  }
  return own;
}

// Node 3 is a voter, but that is not committed.
shard::PartitionDescription Adding() {
  shard::PartitionDescription own = LeaderOf({1, 2, 3});
  own.committed_voters = VotersOf({1, 2});
  own.pending_change = shard::PendingVoterChange{KeyOf(3), true, Offset(17)};
  return own;
}

shard::PartitionDescription Waiting() {
  shard::PartitionDescription own = LeaderOf({1, 2});
  own.plan_wait = raft::PlanWait{raft::PlanWait::Kind::kCatchingUp, KeyOf(3)};
  own.plan_wait_text = "node 3 is catching up";
  return own;
}

template <typename Replicas>
std::vector<int32_t> IdsOf(const Replicas& replicas) {
  std::vector<int32_t> ids;
  for (const auto& replica : replicas) ids.push_back(replica.node_id());
  return ids;
}

// Node 2 is the controller and leads all partitions. The client calls node 1.
class VoterChangesTest : public testing::Test {
 protected:
  VoterChangesTest() {
    one_.Knows(two_);
    two_.Knows(one_);
    one_.controller.result.error = ControllerError::kNotController;
    one_.controller.result.hint = {KeyOf(2), Epoch(5)};
    one_.hints.Note(kMetadataPartition, {KeyOf(2), Epoch(5)});
    one_.shards.on_call = [](shard::ShardCall call) {
      shard::PartitionDescription none;
      none.error = raft::RaftError::kUnknownTopicOrPartition;
      std::get<shard::DescribeCall>(call).done(none);
    };
  }

  template <typename Request, typename Response>
  grpc::Status Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                    const std::string& text, Response* response) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request));
    grpc::ClientContext context;
    return (one_.admin().*method)(&context, request, response);
  }

  // The controller accepts this plan, with version 40, and both catalogs show it.
  void Accept(uint32_t index, const std::vector<int32_t>& nodes) {
    controller::AlteredPlan plan{Orders(index), {}, Offset(40), true};
    for (const int32_t node : nodes) plan.assignment.push_back(KeyOf(node));
    two_.controller.result.plans.push_back(plan);
    for (ClientNode* node : {&one_, &two_}) node->catalog.Replan("orders", index, nodes, {}, 40);
  }

  // `describe` gets the number of earlier questions.
  void Lead(std::function<shard::PartitionDescription(int)> describe) {
    two_.shards.on_call = [this, describe = std::move(describe)](shard::ShardCall call) {
      const auto& question = std::get<shard::DescribeCall>(call);
      shard::PartitionDescription own = describe(questions_++);
      own.partition = question.partition;
      question.done(own);
    };
  }

  std::atomic<int> questions_{0};
  ClientNode one_{1};
  ClientNode two_{2};
  v1::AlterQuorumResponse altered_;
  v1::AddVoterResponse added_;
};

bool Has(const grpc::Status& status, v1::ErrorReason reason) {
  return HasReason(RpcStatusOf(status), reason);
}

TEST_F(VoterChangesTest, AlterQuorumReachesTheControllerAsOneBatch) {
  Accept(2, {2, 3});
  Accept(0, {1});
  const std::string directory = KeyOf(3).directory.ToString();
  ASSERT_TRUE(Call(&Stub::AlterQuorum,
                   "topics {topic: 'orders' partitions {partition: 2 expected_plan_version: 0 "
                   "target_replicas {node_id: 2} target_replicas {node_id: 3 directory_id: '" +
                       directory + "'}} partitions {partition: 0 target_replicas {node_id: 1}}}",
                   &altered_)
                  .ok());
  ASSERT_EQ(two_.controller.plans.size(), 1u);
  const std::vector<PlanChange>& entries = two_.controller.plans[0].entries;
  ASSERT_EQ(entries.size(), 2u);
  EXPECT_EQ(entries[0].partition, Orders(2));
  EXPECT_THAT(entries[0].replicas, ElementsAre(ReplicaKey{NodeId(2), {}}, KeyOf(3)));
  EXPECT_EQ(entries[0].expected_version, Offset(0));
  EXPECT_EQ(entries[1].partition, Orders(0));
  EXPECT_FALSE(entries[1].expected_version.has_value());
  EXPECT_EQ(altered_.plan_version(), 40);
  EXPECT_EQ(altered_.topics(0).partitions(0).partition(), 2u);
}

TEST_F(VoterChangesTest, AValidationNamesNoVersionAndWaitsForNothing) {
  Accept(0, {1, 2, 3});
  ASSERT_TRUE(Call(&Stub::AlterQuorum,
                   "validate_only: true topics {topic: 'orders' partitions {partition: 0 "
                   "target_replicas {node_id: 1}}}",
                   &altered_)
                  .ok());
  EXPECT_FALSE(altered_.has_plan_version());
  ASSERT_TRUE(Call(&Stub::AddVoter, std::string(kAddThree) + "validate_only: true", &added_).ok());
  EXPECT_FALSE(added_.committed());
  for (const auto& plan : two_.controller.plans) EXPECT_TRUE(plan.validate_only);
}

TEST_F(VoterChangesTest, OnlyTheControllerSaysThatATopicIsUnknown) {
  const std::string text = "topic: 'new' partition: 0 voter {node_id: 3} timeout {}";
  two_.controller.result.error = ControllerError::kUnknownTopic;
  const grpc::Status status = Call(&Stub::AddVoter, text, &added_);
  EXPECT_TRUE(Has(status, v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));
  EXPECT_EQ(status.error_message(), "there is no topic new");

  two_.controller.result.error = ControllerError::kNone;
  two_.catalog.Add(9, "new", 1, {2});
  ASSERT_TRUE(Call(&Stub::AddVoter, text, &added_).ok());
  EXPECT_EQ(two_.controller.plans.back().entries[0].partition.topic, TopicId(9));
}

TEST_F(VoterChangesTest, EachRefusalHasItsReasonAndCode) {
  using Code = grpc::StatusCode;
  const struct {
    ControllerError error;
    v1::ErrorReason reason;
    Code code;
  } cases[] = {
      {ControllerError::kPlanChanged, v1::ERROR_REASON_PLAN_CHANGED, Code::ABORTED},
      {ControllerError::kPartitionCreating, v1::ERROR_REASON_PARTITION_CREATING,
       Code::FAILED_PRECONDITION},
      {ControllerError::kDuplicateVoter, v1::ERROR_REASON_DUPLICATE_VOTER, Code::ALREADY_EXISTS},
      {ControllerError::kVoterNotFound, v1::ERROR_REASON_VOTER_NOT_FOUND, Code::NOT_FOUND},
      {ControllerError::kUnknownNode, v1::ERROR_REASON_UNKNOWN_NODE, Code::NOT_FOUND},
      {ControllerError::kNodeUnfit, v1::ERROR_REASON_NODE_UNFIT, Code::FAILED_PRECONDITION},
      {ControllerError::kNodeInUse, v1::ERROR_REASON_NODE_IN_USE, Code::FAILED_PRECONDITION},
      {ControllerError::kOutcomeUnknown, v1::ERROR_REASON_REQUEST_TIMED_OUT,
       Code::DEADLINE_EXCEEDED}};
  two_.controller.result.message = "the controller's words";
  for (const auto& refusal : cases) {
    two_.controller.result.error = refusal.error;
    two_.controller.plans.clear();
    const grpc::Status status = Call(&Stub::AddVoter, kAddThree, &added_);
    EXPECT_TRUE(Has(status, refusal.reason)) << refusal.reason;
    EXPECT_EQ(status.error_code(), refusal.code);
    EXPECT_EQ(status.error_message(), "the controller's words");
    EXPECT_EQ(two_.controller.plans.size(), 1u);
  }
}

TEST_F(VoterChangesTest, AddVoterAnswersWhenTheVoterSetIsCommitted) {
  Accept(0, {1, 2, 3});
  Lead([](int asked) {
    shard::PartitionDescription fresh = LeaderOf({1, 2, 3});
    fresh.ready_leader = false;
    const shard::PartitionDescription steps[] = {Waiting(), Adding(), fresh};
    return asked < 3 ? steps[asked] : LeaderOf({1, 2, 3});
  });
  ASSERT_TRUE(Call(&Stub::AddVoter, kAddThree, &added_).ok());
  EXPECT_EQ(questions_.load(), 4);
  EXPECT_TRUE(added_.committed());
  EXPECT_THAT(IdsOf(added_.voters()), ElementsAre(1, 2, 3));
  EXPECT_TRUE(added_.results().empty());
  EXPECT_EQ(two_.controller.plans[0].entries[0].kind, PlanChange::Kind::kAdd);
}

TEST_F(VoterChangesTest, ATimeoutOfZeroAnswersWhenThePlanIsCommitted) {
  Accept(0, {1, 2, 3});
  Lead([](int) { return Waiting(); });
  ASSERT_TRUE(Call(&Stub::AddVoter, std::string(kAddThree) + "timeout {}", &added_).ok());
  EXPECT_EQ(questions_.load(), 0);
  EXPECT_FALSE(added_.committed());
  EXPECT_THAT(IdsOf(added_.voters()), ElementsAre(1, 2, 3));
}

TEST_F(VoterChangesTest, AWaitThatEndsSaysThatTheChangeGoesOn) {
  Accept(0, {1, 2, 3});
  Lead([this](int) {
    one_.parts.shutting_down.store(true);
    return Waiting();
  });
  const grpc::Status status = Call(&Stub::AddVoter, kAddThree, &added_);
  EXPECT_TRUE(Has(status, v1::ERROR_REASON_REQUEST_TIMED_OUT));
  EXPECT_THAT(status.error_message(), HasSubstr("orders:0 (node 3 is catching up)"));
}

TEST_F(VoterChangesTest, ALeaderWithAnOlderPlanProvesNothing) {
  Accept(0, {1, 2, 3});
  two_.catalog.Replan("orders", 0, {1, 2}, {3}, 39);
  Lead([](int) { return LeaderOf({1, 2, 3}); });
  EXPECT_TRUE(Has(Call(&Stub::AddVoter, std::string(kAddThree) + "timeout {seconds: 2}", &added_),
                  v1::ERROR_REASON_REQUEST_TIMED_OUT));
  EXPECT_GT(questions_.load(), 0);
}

TEST_F(VoterChangesTest, ALaterPlanOrADeletionEndsTheWait) {
  Accept(0, {1, 2, 3});
  Lead([this](int asked) {
    if (asked == 1) two_.catalog.Replan("orders", 0, {1, 2}, {3}, 41);
    return Waiting();
  });
  EXPECT_TRUE(Has(Call(&Stub::AddVoter, kAddThree, &added_), v1::ERROR_REASON_PLAN_CHANGED));

  two_.catalog.Replan("orders", 0, {1, 2, 3}, {}, 42);
  Lead([this](int) {
    one_.catalog.Remove("orders");
    return Waiting();
  });
  EXPECT_TRUE(
      Has(Call(&Stub::AddVoter, kAddThree, &added_), v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));
}

TEST_F(VoterChangesTest, ABatchWaitsForEachOfItsPartitions) {
  Accept(2, {2});
  Accept(1, {2});
  // One partition is done at the first question, and the other one at its second.
  Lead([](int asked) { return asked == 1 ? LeaderOf({1, 2}) : LeaderOf({2}); });
  v1::RemoveVoterResponse removed;
  ASSERT_TRUE(Call(&Stub::RemoveVoter,
                   "changes {topic: 'orders' partition: 2 voter {node_id: 1}} "
                   "changes {topic: 'orders' partition: 1 voter {node_id: 1}}",
                   &removed)
                  .ok());
  EXPECT_EQ(questions_.load(), 3);
  EXPECT_EQ(two_.controller.plans[0].entries[1].kind, PlanChange::Kind::kRemove);
  EXPECT_TRUE(removed.committed());
  ASSERT_EQ(removed.results_size(), 2);
  EXPECT_EQ(removed.results(0).partition(), 2u);
  for (const auto& result : removed.results()) EXPECT_THAT(IdsOf(result.voters()), ElementsAre(2));
}

TEST_F(VoterChangesTest, DescribeQuorumSaysWhatMovesAndWhyItWaits) {
  two_.catalog.Replan("orders", 0, {2, 3}, {1}, 40);
  Lead([](int asked) { return asked == 0 ? Waiting() : asked == 1 ? Adding() : LeaderOf({1, 2}); });
  const auto describe = [this](const std::string& index) {
    v1::DescribeQuorumResponse response;
    EXPECT_TRUE(
        Call(&Stub::DescribeQuorum, "topics {topic: 'orders' partitions: " + index + "}", &response)
            .ok());
    return response.topics(0).partitions(0);
  };
  const auto waiting = describe("0");
  EXPECT_TRUE(waiting.moving());
  EXPECT_EQ(waiting.move_reason(), "a node is drained");
  EXPECT_THAT(IdsOf(waiting.target_replicas()), ElementsAre(2, 3));
  EXPECT_EQ(waiting.plan_version(), 40);
  EXPECT_EQ(waiting.plan_wait().kind(), "catching_up");
  EXPECT_EQ(waiting.plan_wait().node_id(), 3);
  EXPECT_TRUE(waiting.committed_voters().empty());

  const auto adding = describe("0");
  EXPECT_THAT(IdsOf(adding.committed_voters()), ElementsAre(1, 2));
  EXPECT_EQ(adding.pending_change().kind(), v1::DescribeQuorumResponse::PendingChange::KIND_ADD);
  EXPECT_EQ(adding.pending_change().offset(), 17);

  EXPECT_FALSE(describe("1").moving());
}

TEST_F(VoterChangesTest, ADrainAndARemovalReachTheController) {
  using Kind = controller::DrainRequest::Kind;
  two_.controller.result.replicas_left = 12;
  one_.catalog.nodes[1].draining = true;
  v1::DrainNodeResponse drained;
  for (const char* text : {"node_id: 2", "node_id: 2 reduce: true", "node_id: 1 cancel: true"}) {
    ASSERT_TRUE(Call(&Stub::DrainNode, text, &drained).ok());
    EXPECT_EQ(drained.replica_count(), 12u);
  }
  std::vector<Kind> kinds;
  for (const auto& drain : two_.controller.drains) kinds.push_back(drain.kind);
  EXPECT_THAT(kinds, ElementsAre(Kind::kMove, Kind::kMoveOrReduce, Kind::kCancel));

  v1::RemoveNodeResponse removed;
  ASSERT_TRUE(Call(&Stub::RemoveNode, "node_id: 7 lost: true", &removed).ok());
  ASSERT_EQ(two_.controller.node_removals.size(), 1u);
  EXPECT_EQ(two_.controller.node_removals[0].node, NodeId(7));
  EXPECT_TRUE(two_.controller.node_removals[0].lost);
}

TEST_F(VoterChangesTest, ANodeIsDrainedOnlyWhenItMayVoteNowhere) {
  for (controller::NodeView& node : two_.catalog.nodes) node.draining = true;
  two_.catalog.nodes[0].leaving_replicas = 2;
  two_.catalog.nodes[0].rack = "east";
  v1::DescribeClusterResponse cluster;
  ASSERT_TRUE(Call(&Stub::DescribeCluster, "", &cluster).ok());
  EXPECT_EQ(cluster.nodes(0).rack(), "east");
  EXPECT_EQ(cluster.nodes(0).replica_count(), 2u);
  EXPECT_TRUE(cluster.nodes(0).draining());
  EXPECT_FALSE(cluster.nodes(0).drained());
  EXPECT_TRUE(cluster.nodes(1).drained());
}

}  // namespace
}  // namespace quorum::frontend
