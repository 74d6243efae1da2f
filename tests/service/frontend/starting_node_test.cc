// A node that has just started gets calls before it has read the whole catalog. It must not answer
// "there is no such topic" for a topic that exists, because the client would take the topic for
// deleted.

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <variant>

#include "base/overloaded.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;

// More lookups than a call can make before its deadline.
constexpr int kForever = 1'000'000;

class StartingNodeTest : public testing::Test {
 protected:
  StartingNodeTest() {
    node_.shards.on_call = [](shard::ShardCall call) {
      std::visit(Overloaded{
                     [](shard::AppendCall& append) { append.done(Committed(17, 1)); },
                     [](shard::DescribeCall& describe) {
                       shard::PartitionDescription answer;
                       answer.partition = describe.partition;
                       answer.role = raft::RoleKind::kLeader;
                       answer.hint = {KeyOf(1), Epoch(3)};
                       answer.high_watermark = Offset(0);
                       describe.done(answer);
                     },
                     [](shard::ReadCall& read) {
                       shard::ReadResult answer;
                       answer.high_watermark = Offset(0);
                       answer.hint = {KeyOf(1), Epoch(3)};
                       read.done(answer);
                     },
                     [](auto& /*other*/) { ADD_FAILURE() << "another call"; },
                 },
                 call);
    };
  }

  static void SetDeadline(grpc::ClientContext* context, std::chrono::milliseconds time) {
    context->set_deadline(gpr_time_from_millis(time.count(), GPR_TIMESPAN));
  }

  grpc::Status Append(std::chrono::milliseconds time = std::chrono::seconds(20)) {
    v1::AppendRequest request;
    request.set_topic("orders");
    request.set_partition(0);
    request.add_records()->set_value("v");
    grpc::ClientContext context;
    SetDeadline(&context, time);
    v1::AppendResponse response;
    return node_.log().Append(&context, request, &response);
  }

  // Reads up to the high watermark, which is 0.
  grpc::Status Tail() {
    v1::TailRequest request;
    request.set_topic("orders");
    request.set_partition(0);
    request.set_earliest(true);
    request.set_until_high_watermark(true);
    grpc::ClientContext context;
    SetDeadline(&context, std::chrono::seconds(20));
    const auto reader = node_.log().Tail(&context, request);
    v1::TailResponse message;
    while (reader->Read(&message)) {
    }
    return reader->Finish();
  }

  ClientNode node_{1};
};

TEST_F(StartingNodeTest, ACallWaitsForATopicThatIsNotReadYet) {
  node_.catalog.ReadSlowly(5);
  EXPECT_TRUE(Append().ok());
  node_.catalog.ReadSlowly(5);
  const grpc::Status tail = Tail();
  EXPECT_TRUE(tail.ok()) << tail.error_message();

  node_.catalog.ReadSlowly(5);
  v1::ListOffsetsRequest offsets;
  offsets.add_topics()->set_topic("orders");
  v1::ListOffsetsResponse ends;
  grpc::ClientContext first;
  ASSERT_TRUE(node_.log().ListOffsets(&first, offsets, &ends).ok());
  EXPECT_FALSE(ends.topics(0).has_error()) << ends.ShortDebugString();
  EXPECT_EQ(ends.topics(0).partitions_size(), 3);

  node_.catalog.ReadSlowly(5);
  v1::DescribeTopicRequest describe;
  describe.set_name("orders");
  v1::DescribeTopicResponse topic;
  grpc::ClientContext second;
  EXPECT_TRUE(node_.admin().DescribeTopic(&second, describe, &topic).ok());
}

// Otherwise all reads and appends would stop if the catalog lost its quorum.
TEST_F(StartingNodeTest, ATopicThatIsKnownIsServedAtOnce) {
  node_.catalog.known = "orders";
  node_.catalog.ReadSlowly(kForever);
  EXPECT_TRUE(Append().ok());
  EXPECT_TRUE(Tail().ok());
}

TEST_F(StartingNodeTest, AtTheDeadlineTheTopicIsNotCalledUnknown) {
  node_.catalog.ReadSlowly(kForever);
  // The answer leaves a twentieth of the time early, which must outlast a pause of its thread.
  const google::rpc::Status append = RpcStatusOf(Append(std::chrono::seconds(6)));
  EXPECT_TRUE(HasReason(append, v1::ERROR_REASON_LEADER_NOT_AVAILABLE))
      << append.ShortDebugString();
  EXPECT_TRUE(IsRefused(append));

  grpc::ClientContext context;
  SetDeadline(&context, std::chrono::seconds(6));
  v1::ListTopicsResponse topics;
  const grpc::Status list = node_.admin().ListTopics(&context, {}, &topics);
  EXPECT_TRUE(HasReason(RpcStatusOf(list), v1::ERROR_REASON_LEADER_NOT_AVAILABLE));
}

// The node that has forwarded the call can ask other nodes meanwhile.
TEST_F(StartingNodeTest, AForwardedCallDoesNotWait) {
  node_.catalog.ReadSlowly(kForever);
  v1::AppendRequest request;
  request.set_topic("orders");
  request.set_partition(0);
  request.add_records()->set_value("v");
  request.set_forwarded_by(2);
  grpc::ClientContext context;
  SetDeadline(&context, std::chrono::seconds(20));
  v1::AppendResponse response;
  const auto status = RpcStatusOf(node_.log().Append(&context, request, &response));
  EXPECT_TRUE(HasReason(status, v1::ERROR_REASON_LEADER_NOT_AVAILABLE));
}

TEST_F(StartingNodeTest, AMissingTopicIsUnknownOnceTheCatalogIsRead) {
  node_.catalog.Remove("orders");
  node_.catalog.ReadSlowly(5);
  EXPECT_EQ(Append().error_code(), grpc::StatusCode::NOT_FOUND);
  EXPECT_EQ(Tail().error_code(), grpc::StatusCode::NOT_FOUND);
}

}  // namespace
}  // namespace quorum::frontend
