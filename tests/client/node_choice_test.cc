// How a client chooses, leaves and returns to nodes (docs/client-contract.md), against scripted
// nodes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/consumer.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/cluster_identity.h"
#include "client/cpp/calls/waiter.h"
#include "client/owners_watch.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

// No test may depend on a time-out of this length.
constexpr Duration kEndless = std::chrono::hours(1);

class NodeChoiceTest : public testing::Test {
 protected:
  NodeChoiceTest() {
    options_.bootstrap = {one_.address()};
    options_.spread = false;
    options_.attempt_timeout = kEndless;
    for (FakeNode* node : {&one_, &two_}) {
      SetAnswer(node->probe, ClusterOf({one_.address(), two_.address()}));
    }
  }

  static grpc::Status Hang(grpc::ServerContext* context) { return HangUntilCancelled(context); }
  static void Freeze(FakeNode* node) {
    node->probe.Always([](grpc::ServerContext* context, auto...) { return Hang(context); });
    node->append.Always([](grpc::ServerContext* context, auto...) { return Hang(context); });
  }

  // A stream that sends the record at `offset`, and then ends with `status`, or never.
  static auto TailOf(int64_t offset, std::optional<grpc::Status> status = std::nullopt) {
    return [=](grpc::ServerContext* context, const v1::TailRequest&, TailWriter writer) {
      writer->Write(RecordsMessage(offset, offset, offset + 1));
      return status.has_value() ? *status : Hang(context);
    };
  }

  static void Follow(Consumer* consumer) {
    TailSpec spec{kOrders, Offset(0)};
    spec.tell_replayed = false;
    spec.progress_interval = kEndless;
    consumer->Add(spec);
  }

  // The value of the next record, or the reason of the failure.
  static std::string NextOf(Consumer* consumer) {
    const TailEvent event = consumer->Next(kEndless).value().event;
    if (const auto* failure = std::get_if<TailFailure>(&event)) return failure->error.ReasonName();
    return std::get<TailRecords>(event).records.front().record.value();
  }

  // Node 1 names node 2 as the leader. Appends until node 2 was probed twice, and so was judged.
  void ExpectOnlyOneGetsAppends() {
    one_.append.Always(CommitAt(0, /*leader_id=*/2));
    two_.append.Always(CommitAt(0, /*leader_id=*/2));
    const QuorumClient client(options_);
    Producer producer(client);
    while (two_.probe.requests().size() < 2 && two_.append.requests().empty()) {
      ASSERT_EQ(LetterOf(producer.AppendAndWait(SpecOf("v"))), 'C');
    }
    EXPECT_TRUE(two_.append.requests().empty());
  }

  FakeNode one_;
  FakeNode two_;
  ClientOptions options_;
};

TEST_F(NodeChoiceTest, LearntAddressOfAnotherFounding_GetsNoCall) {
  SetAnswer(two_.probe, ClusterOf({two_.address()}, /*founding_number=*/8));
  ExpectOnlyOneGetsAppends();
}

TEST_F(NodeChoiceTest, LearntNodeThatCannotTell_IsAskedAgain) {
  v1::DescribeClusterResponse blank;
  blank.set_cluster_id("fake");
  SetAnswer(two_.probe, blank);
  ExpectOnlyOneGetsAppends();
}

TEST_F(NodeChoiceTest, LearntNodeThatDeniesTheProbe_GetsNoCall) {
  two_.probe.Always(FailWith({google::rpc::PERMISSION_DENIED, "ACCESS_DENIED"}));
  ExpectOnlyOneGetsAppends();
}

TEST_F(NodeChoiceTest, GivenAddressThatLeadsToAnotherClusterLater_FailsTheCalls) {
  SetAnswer(one_.probe, ClusterOf());
  one_.append.Then(CommitAt(0));
  one_.append.Always([this](auto...) {
    SetAnswer(one_.probe, ClusterOf({}, /*founding_number=*/8));
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "the proxy has a new backend");
  });
  const QuorumClient client(options_);
  Producer producer(client);
  ASSERT_EQ(LetterOf(producer.AppendAndWait(SpecOf("v"))), 'C');
  const AppendOutcome outcome = producer.AppendAndWait(SpecOf("v"));
  EXPECT_EQ(LetterOf(outcome), 'U');
  EXPECT_EQ(ErrorOf(outcome).reason, v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID);
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("v"))), 'R');
  EXPECT_EQ(one_.append.requests().size(), 2u);
}

TEST_F(NodeChoiceTest, ClusterOfTheOptions_IsTheOnlyOne) {
  options_.cluster = std::make_shared<v1::DescribeClusterResponse>(ClusterOf({}, 8));
  const QuorumClient client(options_);
  EXPECT_EQ(Admin(client).DescribeCluster().error().reason,
            v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID);
}

TEST(ClusterIdentityTest, WithoutAFoundingNumber_NodesDecide) {
  const auto cluster = [](const std::vector<std::string>& directories) {
    v1::DescribeClusterResponse answer;
    for (const std::string& directory : directories) {
      answer.add_nodes()->set_directory_id(directory);
    }
    return answer;
  };
  ClusterIdentity identity;
  EXPECT_EQ(identity.Compare(cluster({"a"})), ClusterIdentity::Match::kUnknown);
  identity.Note(cluster({"a", "b"}));
  EXPECT_EQ(identity.Compare(cluster({"b", "c"})), ClusterIdentity::Match::kSame);
  EXPECT_EQ(identity.Compare(cluster({"c"})), ClusterIdentity::Match::kOther);
  EXPECT_EQ(identity.Compare(cluster({})), ClusterIdentity::Match::kUnknown);
  v1::DescribeClusterResponse renamed = cluster({"a"});
  renamed.set_cluster_id("other");
  EXPECT_EQ(identity.Compare(renamed), ClusterIdentity::Match::kOther);
}

// The tail itself would wait for hours, so only the silence that the append finds can move it.
TEST_F(NodeChoiceTest, FirstSilentCall_MovesAllStreams) {
  one_.append.Always(CommitAt(0));
  two_.append.Always(CommitAt(1, /*leader_id=*/2, /*leader_epoch=*/4));
  one_.tail.Always(TailOf(0));
  two_.tail.Always(TailOf(1));
  options_.connect_timeout = kEndless;
  const QuorumClient client(options_);
  Consumer consumer(client);
  Follow(&consumer);
  ASSERT_EQ(NextOf(&consumer), "v0");
  Producer producer(client);
  ASSERT_EQ(LetterOf(producer.AppendAndWait(SpecOf("v"))), 'C');
  Freeze(&one_);
  ASSERT_EQ(LetterOf(producer.AppendAndWait(SpecOf("v"))), 'C');
  EXPECT_EQ(NextOf(&consumer), "v1");
}

TEST_F(NodeChoiceTest, OnlyGivenNodeThatDies_IsReplacedByOneThatItHasNamed) {
  for (FakeNode* node : {&one_, &two_}) SetAnswer(node->list_topics, v1::ListTopicsResponse());
  const QuorumClient client(options_);
  ASSERT_TRUE(Admin(client).ListTopics().ok());
  one_.Kill();
  EXPECT_TRUE(Admin(client).ListTopics().ok());
}

TEST_F(NodeChoiceTest, SilenceOfAllNodes_MovesNothing) {
  Freeze(&two_);
  one_.append.Always([this](auto* context, const auto& request, auto* answer) {
    one_.probe.Always([](grpc::ServerContext* probe, auto...) { return Hang(probe); });
    EXPECT_TRUE(two_.probe.Await(1));
    return CommitAt(0)(context, request, answer);
  });
  const QuorumClient client(options_);
  EXPECT_EQ(LetterOf(Producer(client).AppendAndWait(SpecOf("v"))), 'C');
  EXPECT_EQ(one_.append.requests().size(), 1u);
}

TEST_F(NodeChoiceTest, ChangeAtASilentNode_IsNotSentTwice) {
  one_.delete_topic.Always([this](auto...) {
    Freeze(&one_);
    EXPECT_TRUE(two_.list_topics.Await(1));
    return grpc::Status::OK;
  });
  one_.list_topics.Always([](grpc::ServerContext* context, auto...) { return Hang(context); });
  SetAnswer(two_.list_topics, v1::ListTopicsResponse());
  const QuorumClient client(options_);
  Waiter<bool> deleted;
  StartCall<v1::DeleteTopicRequest, v1::DeleteTopicResponse>(
      client.core(), {CallKind::kChange, std::nullopt, {}}, {},
      StepsOf<v1::DeleteTopicRequest, v1::DeleteTopicResponse>(
          [&deleted](const auto& result) { deleted.Give(result.ok()); }));
  ASSERT_TRUE(one_.delete_topic.Await(1));
  EXPECT_TRUE(Admin(client).ListTopics().ok());
  EXPECT_TRUE(deleted.Take());
  EXPECT_TRUE(two_.delete_topic.requests().empty());
}

TEST_F(NodeChoiceTest, NodeThatIsCutFromTheController_GetsNoChange) {
  v1::DescribeClusterResponse view = ClusterOf();
  view.set_controller_id(2);
  view.set_node_id(1);
  SetAnswer(one_.describe_cluster, view);
  view.set_node_id(2);
  SetAnswer(two_.describe_cluster, view);
  SetAnswer(two_.delete_topic, v1::DeleteTopicResponse());
  const QuorumClient client(options_);
  EXPECT_TRUE(Admin(client).DeleteTopic("orders", std::nullopt).ok());
  EXPECT_TRUE(one_.delete_topic.requests().empty());
}

TEST_F(NodeChoiceTest, NodeThatIsCutFromALeader_GetsNoChangeOfItsPartition) {
  one_.list_offsets.Always([](grpc::ServerContext* context, auto...) { return Hang(context); });
  SetAnswer(two_.list_offsets, v1::ListOffsetsResponse());
  v1::ElectLeaderResponse elected;
  elected.add_topics()->add_partitions()->set_leader_id(2);
  SetAnswer(two_.elect_leader, elected);
  const QuorumClient client(options_);
  EXPECT_TRUE(Admin(client).ElectLeader(kOrders, std::nullopt).ok());
  EXPECT_TRUE(one_.elect_leader.requests().empty());
}

TEST_F(NodeChoiceTest, ChangeWithoutAnyLeader_IsStillSentOnce) {
  for (FakeNode* node : {&one_, &two_}) {
    node->describe_cluster.Always(FailWith(grpc::StatusCode::UNAVAILABLE));
    SetAnswer(node->delete_topic, v1::DeleteTopicResponse());
  }
  const QuorumClient client(options_);
  EXPECT_TRUE(Admin(client).DeleteTopic("orders", std::nullopt).ok());
  EXPECT_EQ(one_.delete_topic.requests().size() + two_.delete_topic.requests().size(), 1u);
}

TEST_F(NodeChoiceTest, TimeoutAtTheOnlyAddress_OpensANewConnection) {
  one_.list_topics.Then([this](grpc::ServerContext* first, auto...) {
    one_.list_topics.Always([frozen = first->peer()](grpc::ServerContext* context, auto...) {
      return context->peer() == frozen ? Hang(context) : grpc::Status::OK;
    });
    Hang(first);
    return grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "");
  });
  options_.direct = true;
  options_.attempt_timeout = std::chrono::milliseconds(200);
  const QuorumClient client(options_);
  EXPECT_TRUE(Admin(client).ListTopics().ok());
}

TEST_F(NodeChoiceTest, StreamThatAProxyEnds_IsResumed) {
  SetAnswer(one_.probe, ClusterOf());
  one_.tail.Then(TailOf(0, grpc::Status(grpc::StatusCode::INTERNAL, "RST_STREAM")));
  one_.tail.Then(TailOf(1, grpc::Status(grpc::StatusCode::UNKNOWN, "no status")));
  one_.tail.Then(TailOf(2));
  const QuorumClient client(options_);
  Consumer consumer(client);
  Follow(&consumer);
  for (const char* value : {"v0", "v1", "v2"}) ASSERT_EQ(NextOf(&consumer), value);
}

TEST_F(NodeChoiceTest, UnknownSigningKey_EndsOnlyAStreamThatHasNeverWorked) {
  SetAnswer(one_.probe, ClusterOf());
  const FakeError unknown_key{
      google::rpc::UNAUTHENTICATED, "UNAUTHENTICATED", "", {{"cause", "unknown_signing_key"}}};
  one_.tail.Then(FailWith(unknown_key));
  one_.tail.Then(TailOf(0, ToStatus(unknown_key)));
  for (int i = 0; i < 3; ++i) one_.tail.Then(FailWith(unknown_key));
  one_.tail.Then(TailOf(1, ToStatus({google::rpc::UNAUTHENTICATED, "UNAUTHENTICATED"})));
  const QuorumClient client(options_);
  Consumer consumer(client);
  Follow(&consumer);
  ASSERT_EQ(NextOf(&consumer), "UNAUTHENTICATED");
  Follow(&consumer);
  for (const char* next : {"v0", "v1", "UNAUTHENTICATED"}) ASSERT_EQ(NextOf(&consumer), next);
}

TEST_F(NodeChoiceTest, OwnersWatch_ShowsALostOwnerOfANewCoordinatorOnlyIfItStaysLost) {
  SetAnswer(one_.probe, ClusterOf());
  const auto state = [](int32_t coordinator, const std::vector<uint32_t>& unowned) {
    v1::WatchOwnersResponse message;
    message.mutable_owners()->set_coordinator_id(coordinator);
    message.mutable_owners()->mutable_unowned()->Add(unowned.begin(), unowned.end());
    return message;
  };
  Waiter<bool> first_seen;
  one_.watch_owners.Then([&](auto*, const auto&, auto* writer) {
    writer->Write(state(1, {2}));
    first_seen.Take();
    return ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"});
  });
  one_.watch_owners.Then([&](auto*, const auto&, auto* writer) {
    writer->Write(state(2, {0, 1, 2}));
    return ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE", "", {}, "quorum.v1", 200});
  });
  one_.watch_owners.Then([&](grpc::ServerContext* context, const auto&, auto* writer) {
    writer->Write(state(3, {1, 2}));
    return Hang(context);
  });
  const QuorumClient client(options_);
  OwnersWatch watch(client, "orders");
  ASSERT_EQ(watch.Next().value().coordinator_id(), 1);
  first_seen.Give(true);
  EXPECT_THAT(watch.Next().value().unowned(), testing::ElementsAre(1, 2));
}

}  // namespace
}  // namespace quorum::client
