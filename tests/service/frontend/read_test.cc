// Tail and ListOffsets over a real connection, answered by the node that is called or by another.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/overloaded.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;
using transport::MakeBatch;
using transport::MakeUnreadableBatch;

// A fake replica, whose log has batches of two records.
class FakeLog {
 public:
  explicit FakeLog(PartitionId partition, int64_t batches, size_t value_size = 10) {
    for (int64_t i = 0; i < batches; ++i) {
      batches_.push_back(MakeBatch(partition, Offset(2 * i), value_size));
    }
    description_.role = raft::RoleKind::kLeader;
    description_.ready_leader = true;
    description_.hint = {KeyOf(1), Epoch(3)};
    description_.high_watermark = Offset(2 * batches);
    description_.exposed = Offset(2 * batches);
    description_.log_end = Offset(2 * batches);
  }

  // Answers reads and descriptions. Keeps a read in `held` if it would have to wait.
  void Serve(shard::ShardCall call) {
    std::visit(Overloaded{
                   [this](shard::DescribeCall& describe) {
                     shard::PartitionDescription answer = description_;
                     answer.partition = describe.partition;
                     describe.done(answer);
                   },
                   [this](shard::ReadCall& read) { Read(std::move(read)); },
                   [](auto& /*other*/) { ADD_FAILURE() << "not a call of a reader"; },
               },
               call);
  }

  // Adds a batch of two records that cannot be parsed.
  void Spoil(PartitionId partition) {
    batches_.push_back(MakeUnreadableBatch(partition, description_.log_end));
    description_.log_end = batches_.back().next_offset();
    description_.high_watermark = description_.log_end;
    description_.exposed = description_.log_end;
  }

  shard::PartitionDescription& description() { return description_; }
  std::vector<shard::ReadCall> held;
  // The number of reads that return records. Later ones fail.
  int reads_left = 1'000'000;
  raft::RaftError read_error = raft::RaftError::kBrokerNotAvailable;

 private:
  void Read(shard::ReadCall read) {
    if (read.partition != Orders(0)) return read.done({});
    shard::ReadResult result;
    result.next = read.from;
    result.exposed = description_.exposed;
    result.high_watermark = description_.high_watermark;
    result.log_start = description_.log_start;
    result.hint = description_.hint;
    result.below_log_start = read.from < description_.log_start;
    if (reads_left == 0) result.error = read_error;
    if (!result.below_log_start && result.error == raft::RaftError::kNone) {
      for (const RecordBatch& batch : batches_) {
        if (batch.next_offset() <= read.from || result.batches.size() >= 2) continue;
        result.batches.push_back(batch);
        result.next = batch.next_offset();
      }
    }
    // The records of a tail's first read are dropped for its first progress.
    if (!result.batches.empty() && std::exchange(has_read_, true)) --reads_left;
    if (result.error == raft::RaftError::kUnknownTopicOrPartition)
      description_.error = result.error;
    if (result.batches.empty() && !result.below_log_start && read.seen.has_value() &&
        result.error == raft::RaftError::kNone) {
      held.push_back(std::move(read));
      return;
    }
    read.done(result);
  }

  std::vector<RecordBatch> batches_;
  shard::PartitionDescription description_;
  bool has_read_ = false;
};

class ReadTest : public testing::Test {
 protected:
  ReadTest() {
    one_.Knows(two_);
    two_.Knows(one_);
  }

  static v1::TailRequest Request() {
    v1::TailRequest request;
    request.set_topic("orders");
    request.set_partition(0);
    request.set_earliest(true);
    return request;
  }

  static void Serve(ClientNode* node, FakeLog* log) {
    node->shards.on_call = [log](shard::ShardCall call) { log->Serve(std::move(call)); };
  }

  // Makes the node one without a replica.
  static void ServeNothing(ClientNode* node) {
    node->shards.on_call = [](shard::ShardCall call) {
      shard::PartitionDescription answer;
      answer.error = raft::RaftError::kUnknownTopicOrPartition;
      std::get<shard::DescribeCall>(call).done(answer);
    };
  }

  // Reads until the stream ends, or until `messages` messages have arrived.
  struct Stream {
    std::vector<v1::TailResponse> messages;
    std::vector<int64_t> offsets;
    grpc::Status status;
  };
  static Stream Tail(ClientNode* node, const v1::TailRequest& request, size_t messages = 1000) {
    Stream stream;
    grpc::ClientContext context;
    const auto reader = node->log().Tail(&context, request);
    v1::TailResponse message;
    while (stream.messages.size() < messages && reader->Read(&message)) {
      for (const v1::RecordBatch& batch : message.records().batches()) {
        for (const v1::Record& record : batch.records()) {
          stream.offsets.push_back(batch.base_offset() + record.offset_delta());
        }
      }
      stream.messages.push_back(message);
    }
    if (stream.messages.size() == messages) context.TryCancel();
    stream.status = reader->Finish();
    return stream;
  }

  ClientNode one_{1};
  ClientNode two_{2};
};

v1::ListOffsetsResponse ListOffsets(ClientNode* node, const v1::ListOffsetsRequest& request) {
  grpc::ClientContext context;
  context.set_deadline(gpr_time_from_millis(3'000, GPR_TIMESPAN));
  v1::ListOffsetsResponse response;
  const grpc::Status status = node->log().ListOffsets(&context, request, &response);
  EXPECT_TRUE(status.ok()) << status.error_message();
  return response;
}

TEST_F(ReadTest, ATailIsServedFromTheOwnReplica) {
  FakeLog log(Orders(0), 3);
  Serve(&one_, &log);
  v1::TailRequest request = Request();
  request.set_offset(1);
  request.set_max_records(4);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{1, 2, 3, 4}));
  ASSERT_GE(stream.messages.size(), 2u);
  EXPECT_TRUE(stream.messages[0].has_progress());
  EXPECT_EQ(stream.messages[0].progress().high_watermark(), 6);
  EXPECT_EQ(stream.messages[0].progress().leader_epoch(), 3);
  EXPECT_EQ(stream.messages.back().records().next_offset(), 5);
}

TEST_F(ReadTest, ATailToTheWatermarkEnds) {
  FakeLog log(Orders(0), 5, 100'000);
  Serve(&one_, &log);
  v1::TailRequest request = Request();
  request.set_until_high_watermark(true);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok());
  EXPECT_EQ(stream.offsets.size(), 10u);
}

TEST_F(ReadTest, ATailEndsAtAMalformedRecord) {
  FakeLog log(Orders(0), 2);
  log.Spoil(Orders(0));
  Serve(&one_, &log);
  const Stream stream = Tail(&one_, Request());
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{0, 1, 2, 3}));
  EXPECT_EQ(stream.status.error_code(), grpc::StatusCode::DATA_LOSS);
  const google::rpc::Status error = RpcStatusOf(stream.status);
  EXPECT_TRUE(HasReason(error, v1::ERROR_REASON_RECORD_UNREADABLE));
  EXPECT_EQ(MetadataNumber(error, "offset"), 4);
}

TEST_F(ReadTest, ATailThatHasCaughtUpSaysSoAndWaits) {
  FakeLog log(Orders(0), 1);
  Serve(&one_, &log);
  const Stream stream = Tail(&one_, Request(), 3);
  // The server may still be reading `log`, because the client does not wait for its cancellation.
  one_.Stop();
  ASSERT_EQ(stream.messages.size(), 3u);
  EXPECT_FALSE(stream.messages[0].progress().caught_up());
  EXPECT_TRUE(stream.messages[1].has_records());
  EXPECT_TRUE(stream.messages[2].progress().caught_up());
  EXPECT_EQ(stream.messages[2].progress().next_offset(), 2);
}

TEST_F(ReadTest, APositionBelowTheLogIsResetToItsStart) {
  FakeLog log(Orders(0), 3);
  log.description().log_start = Offset(4);
  log.description().image.end = Offset(4);
  Serve(&one_, &log);
  v1::TailRequest request = Request();
  request.set_offset(0);
  request.set_max_records(2);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok());
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{4, 5}));
  EXPECT_EQ(stream.messages[0].progress().topic_id(), 2u);
  EXPECT_EQ(stream.messages[1].reset().start_offset(), 4);
}

TEST_F(ReadTest, AReadThatEndsAfterItsStreamDoesNothing) {
  FakeLog log(Orders(0), 1);
  Serve(&one_, &log);
  (void)Tail(&one_, Request(), 3);
  one_.Stop();
  for (const shard::ReadCall& read : log.held) read.done(shard::ReadResult{});
}

TEST_F(ReadTest, ANodeWithoutReplicaRelays) {
  FakeLog log(Orders(0), 3);
  ServeNothing(&one_);
  Serve(&two_, &log);
  v1::TailRequest request = Request();
  request.set_max_records(5);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{0, 1, 2, 3, 4}));
}

TEST_F(ReadTest, ARelayTakesNoStreamFromForwardedCalls) {
  FakeLog log(Orders(0), 1);
  ServeNothing(&one_);
  Serve(&two_, &log);
  v1::TailRequest request = Request();
  request.set_max_records(1);
  ASSERT_TRUE(Tail(&one_, request).status.ok());
  EXPECT_EQ(ChannelOf(one_.channels.Find(NodeId(2), ChannelUse::kForward))
                ->GetState(/*try_to_connect=*/false),
            GRPC_CHANNEL_IDLE);
}

TEST_F(ReadTest, ATailAsTextIsTheSameFromBothNodes) {
  FakeLog log(Orders(0), 2);
  ServeNothing(&one_);
  Serve(&two_, &log);
  v1::TailRequest request = Request();
  request.set_as_text(true);
  request.set_max_records(3);
  for (ClientNode* node : {&two_, &one_}) {
    const Stream stream = Tail(node, request);
    EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
    std::vector<int64_t> offsets;
    for (const v1::TailResponse& message : stream.messages) {
      EXPECT_FALSE(message.has_records());
      for (const v1::TextRecord& record : message.text_records().records()) {
        EXPECT_EQ(record.key(), "key");
        EXPECT_EQ(record.value(), std::string(10, 'v'));
        offsets.push_back(record.offset());
      }
    }
    EXPECT_EQ(offsets, (std::vector<int64_t>{0, 1, 2})) << "node " << node->id;
    EXPECT_TRUE(stream.messages.front().has_progress());
    EXPECT_EQ(stream.messages.back().text_records().next_offset(), 3);
    EXPECT_EQ(stream.messages.back().text_records().high_watermark(), 4);
  }
}

TEST_F(ReadTest, ARelayEndsWhenTheOtherNodeStops) {
  FakeLog log(Orders(0), 1);
  ServeNothing(&one_);
  Serve(&two_, &log);
  grpc::ClientContext context;
  const auto reader = one_.log().Tail(&context, Request());
  v1::TailResponse message;
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(reader->Read(&message));
  two_.Stop();
  EXPECT_FALSE(reader->Read(&message));
  EXPECT_EQ(reader->Finish().error_code(), grpc::StatusCode::UNAVAILABLE);
}

TEST_F(ReadTest, ARelayThatIsCancelledEndsAtBothNodes) {
  FakeLog log(Orders(0), 1);
  ServeNothing(&one_);
  Serve(&two_, &log);
  const Stream stream = Tail(&one_, Request(), 3);
  EXPECT_EQ(stream.status.error_code(), grpc::StatusCode::CANCELLED);
  one_.Stop();
  two_.Stop();
}

TEST_F(ReadTest, ARelayIsOneHopOnly) {
  ServeNothing(&one_);
  ServeNothing(&two_);
  v1::TailRequest request = Request();
  request.set_forwarded_by(2);
  const google::rpc::Status without = RpcStatusOf(Tail(&one_, request).status);
  EXPECT_TRUE(HasReason(without, v1::ERROR_REASON_NOT_LEADER));
  EXPECT_FALSE(MetadataNumber(without, "leader_id").has_value());
  one_.hints.Note(Orders(0), {KeyOf(2), Epoch(3)});
  const google::rpc::Status with = RpcStatusOf(Tail(&one_, request).status);
  EXPECT_TRUE(HasReason(with, v1::ERROR_REASON_NOT_LEADER));
  EXPECT_EQ(MetadataNumber(with, "leader_id"), 2);
}

TEST_F(ReadTest, AMalformedOrUnknownTailIsRefused) {
  one_.shards.confirms_catalog = true;
  v1::TailRequest request = Request();
  request.set_topic("nothing");
  EXPECT_EQ(Tail(&one_, request).status.error_code(), grpc::StatusCode::NOT_FOUND);
  request = Request();
  request.set_partition(3);
  EXPECT_EQ(Tail(&one_, request).status.error_code(), grpc::StatusCode::NOT_FOUND);
  request = Request();
  request.set_offset(-1);
  EXPECT_EQ(Tail(&one_, request).status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  request = Request();
  request.set_cluster_id("c-2");
  EXPECT_EQ(Tail(&one_, request).status.error_code(), grpc::StatusCode::FAILED_PRECONDITION);
}

// The other replicas hold the same records, so the reader notices nothing.
TEST_F(ReadTest, ATailOfAQuarantinedReplicaIsRelayedToASoundOne) {
  FakeLog broken(Orders(0), 3);
  broken.description().quarantine = "the test says so";
  FakeLog sound(Orders(0), 3);
  Serve(&one_, &broken);
  Serve(&two_, &sound);
  v1::TailRequest request = Request();
  request.set_until_high_watermark(true);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{0, 1, 2, 3, 4, 5}));

  request.set_no_forward(true);
  EXPECT_TRUE(HasReason(RpcStatusOf(Tail(&one_, request).status), v1::ERROR_REASON_STORAGE_FAILED));
}

// Makes a replica be deleted after its first four records were read.
void DeleteSoon(FakeLog* log) {
  log->reads_left = 1;
  log->read_error = raft::RaftError::kUnknownTopicOrPartition;
}

const std::vector<int64_t> kTenOffsets = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9};

TEST_F(ReadTest, ATailGoesOnElsewhereWhenItsReplicaIsDeleted) {
  FakeLog leaving(Orders(0), 5);
  FakeLog staying(Orders(0), 5);
  DeleteSoon(&leaving);
  Serve(&one_, &leaving);
  Serve(&two_, &staying);
  v1::TailRequest request = Request();
  request.set_max_records(10);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, kTenOffsets);
}

TEST_F(ReadTest, ATailThatMayNotBeForwardedIsNotToldThatTheTopicIsDeleted) {
  FakeLog leaving(Orders(0), 5);
  DeleteSoon(&leaving);
  Serve(&one_, &leaving);
  v1::TailRequest request = Request();
  request.set_no_forward(true);
  EXPECT_TRUE(HasReason(RpcStatusOf(Tail(&one_, request).status), v1::ERROR_REASON_NOT_LEADER));
}

TEST_F(ReadTest, ARelayedTailGoesOnWhenThePartitionMovesToTheRelayingNode) {
  FakeLog joining(Orders(0), 5);
  FakeLog leaving(Orders(0), 5);
  DeleteSoon(&leaving);
  one_.catalog.Replan("orders", 0, {1}, {2}, 40);
  Serve(&one_, &joining);
  two_.shards.on_call = [&](shard::ShardCall call) {
    if (leaving.reads_left == 0) one_.catalog.Replan("orders", 0, {1}, {}, 40);
    leaving.Serve(std::move(call));
  };
  v1::TailRequest request = Request();
  request.set_max_records(9);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(leaving.reads_left, 0);
  EXPECT_EQ(stream.offsets, std::vector<int64_t>(kTenOffsets.begin(), kTenOffsets.end() - 1));
}

TEST_F(ReadTest, ARelayThatFindsNoOtherReplicaGivesTheTailBack) {
  FakeLog joining(Orders(0), 5);
  one_.catalog.Replan("orders", 0, {1}, {2}, 40);
  Serve(&one_, &joining);
  ServeNothing(&two_);
  two_.shards.on_call = [this, nothing = two_.shards.on_call](shard::ShardCall call) {
    one_.catalog.Replan("orders", 0, {1}, {}, 40);
    nothing(std::move(call));
  };
  v1::TailRequest request = Request();
  request.set_until_high_watermark(true);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, kTenOffsets);
}

TEST_F(ReadTest, AJoiningReplicaLeavesReadersToALeavingOne) {
  FakeLog joining(Orders(0), 1);
  joining.description().role = raft::RoleKind::kUnattached;
  joining.description().hint = {};
  FakeLog leaving(Orders(0), 5);
  leaving.description().voters = VoterSet({{KeyOf(2), ""}});
  leaving.description().hint.leader = KeyOf(2);
  for (ClientNode* node : {&one_, &two_}) node->catalog.Replan("orders", 0, {1}, {2}, 40);
  Serve(&one_, &joining);
  Serve(&two_, &leaving);
  v1::TailRequest request = Request();
  request.set_until_high_watermark(true);
  EXPECT_EQ(Tail(&one_, request).offsets, kTenOffsets);

  v1::ReadRequest read;
  read.set_topic("orders");
  read.set_partition(0);
  read.set_earliest(true);
  grpc::ClientContext context;
  v1::ReadResponse page;
  ASSERT_TRUE(one_.log().Read(&context, read, &page).ok());
  EXPECT_EQ(page.high_watermark(), 10);

  v1::ListOffsetsRequest offsets;
  offsets.set_stale_ok(true);
  offsets.add_topics()->set_topic("orders");
  offsets.mutable_topics(0)->add_partitions(0);
  EXPECT_EQ(ListOffsets(&one_, offsets).topics(0).partitions(0).latest_offset(), 10);
  EXPECT_EQ(one_.hints.Find(Orders(0)).leader, KeyOf(2));
}

TEST_F(ReadTest, AReplicaThatFailsInTheMiddleOfATailIsReplaced) {
  FakeLog broken(Orders(0), 5);
  FakeLog sound(Orders(0), 5);
  // One read returns two batches, and the next one fails.
  broken.reads_left = 1;
  Serve(&one_, &broken);
  Serve(&two_, &sound);
  v1::TailRequest request = Request();
  request.set_max_records(7);
  const Stream stream = Tail(&one_, request);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  EXPECT_EQ(stream.offsets, (std::vector<int64_t>{0, 1, 2, 3, 4, 5, 6}));
}

TEST_F(ReadTest, OffsetsOfAQuarantinedReplicaComeFromASoundOne) {
  FakeLog broken(Orders(0), 3);
  broken.description().quarantine = "the test says so";
  broken.description().role = raft::RoleKind::kFollower;
  FakeLog sound(Orders(0), 3);
  sound.description().hint.leader = KeyOf(2);
  Serve(&one_, &broken);
  Serve(&two_, &sound);
  v1::ListOffsetsRequest request;
  request.add_topics()->set_topic("orders");
  for (const bool stale_ok : {false, true}) {
    request.set_stale_ok(stale_ok);
    const v1::ListOffsetsResponse response = ListOffsets(&one_, request);
    EXPECT_FALSE(response.topics(0).partitions(0).has_error()) << response.ShortDebugString();
    EXPECT_EQ(response.topics(0).partitions(0).latest_offset(), 6);
  }
}

TEST_F(ReadTest, LinearizableOffsetsIncludePartitionsThatWereJustAdded) {
  FakeLog log(Orders(0), 3);
  one_.shards.on_call = [&](shard::ShardCall call) {
    const shard::DescribeCall& describe = std::get<shard::DescribeCall>(call);
    shard::PartitionDescription answer = log.description();
    if (describe.partition == kMetadataPartition) {
      one_.catalog.Add(2, "orders", 5, {1, 2});
      answer.high_watermark = Offset(0);
    }
    describe.done(answer);
  };
  v1::ListOffsetsRequest request;
  request.add_topics()->set_topic("orders");
  EXPECT_EQ(ListOffsets(&one_, request).topics(0).partitions_size(), 3);
  request.set_linearizable(true);
  EXPECT_EQ(ListOffsets(&one_, request).topics(0).partitions_size(), 5);
}

TEST_F(ReadTest, OffsetsComeFromTheLeaders) {
  one_.shards.confirms_catalog = true;
  FakeLog log(Orders(0), 3);
  FakeLog other(Orders(1), 4);
  other.description().hint.leader = KeyOf(2);
  // Node 1 leads partition 0 and follows in the others.
  one_.shards.on_call = [&](shard::ShardCall call) {
    shard::DescribeCall& describe = std::get<shard::DescribeCall>(call);
    shard::PartitionDescription answer = log.description();
    if (describe.partition != Orders(0)) {
      answer = other.description();
      answer.role = raft::RoleKind::kFollower;
    }
    describe.done(answer);
  };
  Serve(&two_, &other);
  v1::ListOffsetsRequest request;
  request.add_topics()->set_topic("orders");
  request.add_topics()->set_topic("nothing");
  request.add_topics()->set_topic("orders");
  request.mutable_topics(2)->add_partitions(7);
  const v1::ListOffsetsResponse response = ListOffsets(&one_, request);
  ASSERT_EQ(response.topics_size(), 3);
  ASSERT_EQ(response.topics(0).partitions_size(), 3);
  EXPECT_EQ(response.topics(0).partitions(0).latest_offset(), 6);
  EXPECT_EQ(response.topics(0).partitions(0).leader_id(), 1);
  EXPECT_EQ(response.topics(0).partitions(1).latest_offset(), 8);
  EXPECT_EQ(response.topics(0).partitions(2).leader_id(), 2);
  EXPECT_FALSE(response.topics(0).partitions(2).stale());
  EXPECT_TRUE(HasReason(response.topics(1).error(), v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));
  EXPECT_TRUE(HasReason(response.topics(2).partitions(0).error(),
                        v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));

  request.set_stale_ok(true);
  const v1::ListOffsetsResponse stale = ListOffsets(&one_, request);
  EXPECT_TRUE(stale.topics(0).partitions(1).stale());

  request.set_stale_ok(false);
  request.set_no_forward(true);
  const v1::ListOffsetsResponse stays = ListOffsets(&one_, request);
  EXPECT_FALSE(stays.topics(0).partitions(0).has_error());
  EXPECT_TRUE(HasReason(stays.topics(0).partitions(1).error(), v1::ERROR_REASON_NOT_LEADER));
  EXPECT_EQ(stays.topics(0).partitions(1).leader_id(), 2);
}

TEST_F(ReadTest, WithoutALeaderOffsetsAreAnErrorBeforeTheDeadline) {
  FakeLog log(Orders(0), 3);
  log.description().role = raft::RoleKind::kFollower;
  log.description().hint.leader.reset();
  Serve(&one_, &log);
  Serve(&two_, &log);
  v1::ListOffsetsRequest request;
  request.add_topics()->set_topic("orders");
  const v1::ListOffsetsResponse response = ListOffsets(&one_, request);
  EXPECT_TRUE(
      HasReason(response.topics(0).partitions(0).error(), v1::ERROR_REASON_LEADER_NOT_AVAILABLE));
}

TEST_F(ReadTest, TooManyOffsetsAtOnceAreRefused) {
  v1::ListOffsetsRequest request;
  for (int i = 0; i < 6'000; ++i) request.add_topics()->set_topic("orders");
  grpc::ClientContext context;
  v1::ListOffsetsResponse response;
  EXPECT_EQ(one_.log().ListOffsets(&context, request, &response).error_code(),
            grpc::StatusCode::INVALID_ARGUMENT);
}

}  // namespace
}  // namespace quorum::frontend
