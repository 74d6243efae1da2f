// Append and AppendBatch: the client gets the exact outcome, a call is forwarded once at most, and
// a batch that may be in a log is not sent again.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/key_hash.h"
#include "base/log/record_codec.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/append_fixture.h"

namespace quorum::frontend {
namespace {

using transport::At;
using transport::KeyOf;
using transport::Latch;

TEST_F(AppendTest, ARefusalForLostFilesIsFinalOnlyAfterASecond) {
  std::atomic<int> refusals = 0;
  const auto answer = [&refusals](const shard::AppendCall& call) {
    shard::AppendResult lost;
    lost.refusal = shard::AppendRefusal::kFilesLost;
    call.done(refusals-- > 0 ? lost : Committed(5, 2));
  };
  LeadAtTwo(answer);
  for (ClientNode* node : {&one_, &two_}) {
    for (const int count : {1, 1'000'000}) {
      refusals = count;
      grpc::ClientContext context;
      const grpc::Status status = node->log().Append(&context, Request(), &response_);
      EXPECT_EQ(status.ok(), count == 1) << status.error_message();
      if (count > 1) ExpectRefused(status, v1::ERROR_REASON_STORAGE_FAILED);
    }
  }
}

TEST_F(AppendTest, CommittedHere) {
  BatchDraft draft;
  PartitionId partition;
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    draft = call.draft;
    partition = call.partition;
    call.done(Committed(17, 1));
  });
  v1::AppendRequest request = Request(2);
  v1::Record* tombstone = request.add_records();
  tombstone->set_key("");
  tombstone->add_headers()->set_name("h");
  tombstone->set_timestamp_ms(5);
  ASSERT_TRUE(Append(request).ok());
  EXPECT_EQ(response_.base_offset(), 17);
  EXPECT_EQ(response_.leader_epoch(), 3);
  EXPECT_EQ(response_.leader_id(), 1);
  EXPECT_EQ(partition, Orders(2));
  const auto records =
      DecodeRecords(RecordBatch::Seal(partition, Offset(17), Epoch(3), draft)).value();
  ASSERT_EQ(records.size(), 2u);
  EXPECT_EQ(records[0].fields.key, "k1");
  EXPECT_EQ(records[0].fields.value, "v1");
  EXPECT_EQ(records[0].timestamp_ms, 0);
  EXPECT_EQ(draft.max_timestamp_ms, 5) << "only the shard knows whether this node's clock counts";
  EXPECT_EQ(records[1].fields.key, "");
  EXPECT_FALSE(records[1].fields.value.has_value());
  EXPECT_EQ(records[1].fields.headers[0].name, "h");
  EXPECT_EQ(records[1].timestamp_ms, 5);
}

v1::AppendRequest* Spread(v1::AppendRequest* request, uint32_t partition_count) {
  request->clear_partition();
  request->set_partition_count(partition_count);
  return request;
}

TEST_F(AppendTest, APartitionCountLetsTheKeyChoose) {
  PartitionId partition;
  OnAppend(&one_, [&partition](const shard::AppendCall& call) {
    partition = call.partition;
    call.done(Committed(17, 1));
  });
  for (const char* key : {"", "a", "b", "c", "d", "e", "f"}) {
    v1::AppendRequest request = Request();
    Spread(&request, 3)->mutable_records(0)->set_key(key);
    request.add_records()->set_key(key);
    ASSERT_TRUE(Append(request).ok());
    EXPECT_EQ(partition, Orders(PartitionOfKey(KeyPartitioner::kNone, key, 3)));
    ASSERT_TRUE(response_.has_partition());
    EXPECT_EQ(response_.partition(), partition.index);
  }
  ASSERT_TRUE(Append(Request(2)).ok());
  EXPECT_FALSE(response_.has_partition());
}

struct BadInput {
  const char* what;
  std::function<void(v1::AppendRequest*)> spoil;
  v1::ErrorReason reason = v1::ERROR_REASON_INVALID_REQUEST;
};

TEST_F(AppendTest, BadInputIsRefusedBeforeAnythingIsDone) {
  one_.shards.confirms_catalog = true;
  OnAppend(&one_, [](const shard::AppendCall& call) {
    ADD_FAILURE() << "the shard was asked";
    call.done(Committed(0, 1));
  });
  const std::vector<BadInput> cases = {
      {"no topic", [](auto* r) { r->clear_topic(); }},
      {"no partition", [](auto* r) { r->clear_partition(); }},
      {"partition and count", [](auto* r) { r->set_partition_count(3); }},
      {"count 0", [](auto* r) { Spread(r, 0); }},
      {"count too low", [](auto* r) { Spread(r, 2); }},
      {"count too high", [](auto* r) { Spread(r, 4); }},
      {"count without records", [](auto* r) { Spread(r, 3)->clear_records(); }},
      {"count without a key", [](auto* r) { Spread(r, 3)->add_records()->set_value("v"); }},
      {"keys of several partitions",
       [](auto* r) {
         for (int i = 0; i < 20; ++i) Spread(r, 3)->add_records()->set_key(std::to_string(i));
       }},
      {"no records", [](auto* r) { r->clear_records(); }},
      {"header without name", [](auto* r) { r->mutable_records(0)->add_headers(); }},
      {"epoch 0", [](auto* r) { r->set_leader_epoch(0); }},
      {"epoch -1", [](auto* r) { r->set_leader_epoch(-1); }},
      {"epoch 2^62", [](auto* r) { r->set_leader_epoch(int64_t{1} << 62); }},
      {"timeout -1 s", [](auto* r) { r->mutable_timeout()->set_seconds(-1); }},
      {"timeout 2^62 s", [](auto* r) { r->mutable_timeout()->set_seconds(int64_t{1} << 62); }},
      {"large record", [](auto* r) { r->mutable_records(0)->set_value(std::string(2 << 20, 'x')); },
       v1::ERROR_REASON_RECORD_TOO_LARGE},
      {"large batch",
       [](auto* r) {
         for (int i = 0; i < 5; ++i) r->add_records()->set_value(std::string(1'000'000, 'x'));
       },
       v1::ERROR_REASON_RECORD_TOO_LARGE},
      {"other cluster", [](auto* r) { r->set_cluster_id("c-2"); },
       v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID},
      {"unknown topic", [](auto* r) { r->set_topic("../etc"); },
       v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION},
      {"unknown partition", [](auto* r) { r->set_partition(3); },
       v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION},
      {"partition 2^32-1", [](auto* r) { r->set_partition(UINT32_MAX); },
       v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION},
      {"catalog", [](auto* r) { r->set_topic("__metadata"); }, v1::ERROR_REASON_INTERNAL_TOPIC},
      {"condition -1", [](auto* r) { r->set_expected_offset(-1); }},
      {"condition above 2^62", [](auto* r) { r->set_expected_offset((int64_t{1} << 62) + 1); }},
      {"empty stamp", [](auto* r) { r->mutable_producer(); }},
      {"no id", [](auto* r) { Stamp(r, 1, 1, 1)->clear_producer_id(); }},
      {"no epoch", [](auto* r) { Stamp(r, 1, 1, 1)->clear_producer_epoch(); }},
      {"no sequence", [](auto* r) { Stamp(r, 1, 1, 1)->clear_base_sequence(); }},
      {"id -1", [](auto* r) { Stamp(r, -1, 1, 1); }},
      {"producer epoch -1", [](auto* r) { Stamp(r, 1, -1, 1); }},
      {"sequence -1", [](auto* r) { Stamp(r, 1, 1, -1); }},
      {"sequence 2^62", [](auto* r) { Stamp(r, 1, 1, int64_t{1} << 62); }},
      {"last sequence 2^62",
       [](auto* r) {
         Stamp(r, 1, 1, (int64_t{1} << 62) - 1);
         r->add_records()->set_value("v");
       }},
  };
  for (const BadInput& bad : cases) {
    SCOPED_TRACE(bad.what);
    v1::AppendRequest request = Request();
    bad.spoil(&request);
    ExpectRefused(Append(request), bad.reason);
  }
}

TEST_F(AppendTest, AFullMailboxIsRefused) {
  const grpc::Status status = Append(Request());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  ExpectRefused(status, v1::ERROR_REASON_THROTTLED);
}

TEST_F(AppendTest, ARefusalOfTheReplicaIsRefused) {
  OnAppend(&one_, [](const shard::AppendCall& call) {
    EXPECT_EQ(call.leader_epoch, Epoch(2));
    shard::AppendResult result = NotLeaderResult(1);
    result.error = raft::RaftError::kFencedLeaderEpoch;
    call.done(result);
  });
  v1::AppendRequest request = Request();
  request.set_leader_epoch(2);
  ExpectRefused(Append(request), v1::ERROR_REASON_FENCED_LEADER_EPOCH);
}

TEST_F(AppendTest, AnAppendThatMayBeCommittedIsUnknown) {
  OnAppend(&one_, [](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(8, 1);
    result.outcome = shard::AppendResult::Outcome::kUnknown;
    call.done(result);
  });
  const grpc::Status status = Append(Request());
  // The deadline has not passed, so the reason must be lost leadership.
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_TRUE(HasReason(RpcStatusOf(status), v1::ERROR_REASON_COMMIT_UNKNOWN));
  EXPECT_EQ(MetadataNumber(RpcStatusOf(status), "offset"), 8);
  ExpectUnknown(status);
}

TEST_F(AppendTest, TheShardGetsTheShortestTimeout) {
  Duration left{};
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    left = call.deadline - one_.clock.Now();
    call.done(Committed(0, 1));
  });
  ASSERT_TRUE(Append(Request()).ok());
  EXPECT_LE(left, std::chrono::seconds(30));
  EXPECT_GT(left, std::chrono::seconds(20));
  v1::AppendRequest request = Request();
  request.mutable_timeout()->set_seconds(2);
  ASSERT_TRUE(Append(request).ok());
  EXPECT_LE(left, std::chrono::seconds(2));
}

TEST_F(AppendTest, ForwardedToTheLeader) {
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(2)); });
  OnAppend(&two_, [](const shard::AppendCall& call) {
    EXPECT_EQ(call.partition, Orders(1));
    call.done(Committed(23, 2));
  });
  ASSERT_TRUE(Append(Request(1)).ok());
  EXPECT_EQ(response_.base_offset(), 23);
  EXPECT_EQ(response_.leader_id(), 2);
}

TEST_F(AppendTest, ALeaderThatIsLeavingIsFoundAndRemembered) {
  one_.catalog.Replan("orders", 0, {1}, {2}, 40);
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(0)); });
  OnAppend(&two_, [](const shard::AppendCall& call) { call.done(Committed(23, 2)); });
  ASSERT_TRUE(Append(Request()).ok());
  EXPECT_EQ(one_.hints.Find(Orders(0)).leader, KeyOf(2));
}

TEST_F(AppendTest, AnAppendOutlastsALeaderThatRefusesWhileItHandsOver) {
  std::atomic<int> refusals{0};
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    shard::AppendResult refusal = NotLeaderResult(1);
    if (++refusals > 5) refusal.hint = {KeyOf(2), Epoch(4)};
    call.done(refusal);
  });
  OnAppend(&two_, [&](const shard::AppendCall& call) {
    call.done(refusals > 5 ? Committed(23, 2) : NotLeaderResult(1));
  });
  ASSERT_TRUE(Append(Request()).ok());
  EXPECT_EQ(response_.base_offset(), 23);
}

TEST_F(AppendTest, OneHopOnly) {
  std::atomic<int> at_two{0};
  one_.clock.Stop();
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(2)); });
  OnAppend(&two_, [&](const shard::AppendCall& call) {
    ++at_two;
    one_.clock.Advance(std::chrono::seconds(12));
    call.done(NotLeaderResult(0));
  });
  v1::AppendRequest request = Request();
  request.mutable_timeout()->set_seconds(24);
  const grpc::Status status = Append(request);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  ExpectRefused(status, v1::ERROR_REASON_LEADER_NOT_AVAILABLE);
  EXPECT_EQ(at_two.load(), 2);
}

TEST_F(AppendTest, AForwardedAppendIsAnsweredWithAHintAtOnce) {
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(2)); });
  OnAppend(&two_, [](const shard::AppendCall& call) {
    ADD_FAILURE() << "a second hop";
    call.done(Committed(0, 2));
  });
  v1::AppendRequest request = Request();
  request.set_forwarded_by(2);
  const grpc::Status status = Append(request);
  ExpectRefused(status, v1::ERROR_REASON_NOT_LEADER);
  const google::rpc::Status rpc = RpcStatusOf(status);
  EXPECT_EQ(MetadataNumber(rpc, "leader_id"), 2);
  EXPECT_EQ(MetadataNumber(rpc, "leader_epoch"), 3);
  EXPECT_EQ(ErrorInfoOf(rpc)->metadata().at("leader_endpoint"), "host-2:7101");
}

TEST_F(AppendTest, AClientThatForbidsForwardingGetsTheHint) {
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(2)); });
  v1::AppendRequest request = Request();
  request.set_no_forward(true);
  ExpectRefused(Append(request), v1::ERROR_REASON_NOT_LEADER);
}

TEST_F(AppendTest, ALeaderThatAppearsInTimeIsFound) {
  std::atomic<int> asked{0};
  OnAppend(&one_, [&](const shard::AppendCall& call) {
    call.done(++asked < 4 ? NotLeaderResult(0) : Committed(9, 1));
  });
  OnAppend(&two_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(0)); });
  ASSERT_TRUE(Append(Request()).ok());
  EXPECT_EQ(response_.base_offset(), 9);
}

TEST_F(AppendTest, ARefusalOfTheLeaderIsPassedOnUnchanged) {
  LeadAtTwo([](const shard::AppendCall& call) {
    shard::AppendResult result = NotLeaderResult(2);
    result.error = raft::RaftError::kThrottled;
    call.done(result);
  });
  const grpc::Status status = Append(Request());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  ExpectRefused(status, v1::ERROR_REASON_THROTTLED);
}

TEST_F(AppendTest, AnAppendThatReachesTheLogTooLateIsRefused) {
  LeadAtTwo([](const shard::AppendCall& call) {
    shard::AppendResult result = NotLeaderResult(2);
    result.error = raft::RaftError::kRequestTimedOut;
    call.done(result);
  });
  const grpc::Status status = Append(Request());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
  ExpectRefused(status, v1::ERROR_REASON_REQUEST_TIMED_OUT);
}

TEST_F(AppendTest, ALostConnectionIsUnknownAndNothingIsRepeated) {
  std::atomic<int> appends{0};
  Latch arrived;
  std::vector<shard::AppendCall> held;
  LeadAtTwo([&](shard::AppendCall call) {
    ++appends;
    held.push_back(std::move(call));
    arrived.Set();
  });
  Latch answered;
  grpc::Status status;
  grpc::ClientContext context;
  const v1::AppendRequest request = Request();
  one_.log().async()->Append(&context, &request, &response_, [&](const grpc::Status& got) {
    status = got;
    answered.Set();
  });
  ASSERT_TRUE(arrived.Wait());
  // Node 1 loses its connection to node 2, and cannot know whether node 2 commits the append.
  one_.peers.Shutdown();
  ASSERT_TRUE(answered.Wait());
  ExpectUnknown(status);
  EXPECT_EQ(appends.load(), 1);
  for (const shard::AppendCall& call : held) call.done(Committed(5, 2));
}

TEST_F(AppendTest, ATimeOutAfterForwardingIsUnknownAndNothingIsRepeated) {
  std::atomic<int> appends{0};
  std::vector<shard::AppendCall> held;
  LeadAtTwo([&](shard::AppendCall call) {
    ++appends;
    held.push_back(std::move(call));
  });
  v1::AppendRequest request = Request();
  request.mutable_timeout()->set_seconds(2);
  ExpectUnknown(Append(request));
  EXPECT_EQ(appends.load(), 1);
  for (const shard::AppendCall& call : held) call.done(Committed(5, 2));
}

TEST_F(AppendTest, IfTheLeaderIsDownAnotherReplicaIsTried) {
  LeadAtTwo([](const shard::AppendCall& call) { call.done(Committed(1, 2)); });
  // Node 2 is gone, and this node's own replica becomes the leader.
  one_.addresses.Learn(At(2, "127.0.0.1:1", 2));
  OnAppend(&one_, [](const shard::AppendCall& call) { call.done(Committed(30, 1)); });
  ASSERT_TRUE(Append(Request()).ok());
  EXPECT_EQ(response_.base_offset(), 30);
}

TEST_F(AppendTest, ACallFindsItsLeaderDuringTheGracePeriod) {
  LeadAtTwo([](const shard::AppendCall& call) { call.done(Committed(1, 2)); });
  one_.parts.in_grace = true;
  one_.parts.shutting_down = true;
  EXPECT_TRUE(Append(Request()).ok());
  one_.parts.in_grace = false;
  ExpectRefused(Append(Request()), v1::ERROR_REASON_SHUTTING_DOWN);
}

TEST_F(AppendTest, ANodeThatShutsDownRefuses) {
  one_.parts.shutting_down.store(true);
  const grpc::Status status = Append(Request());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  ExpectRefused(status, v1::ERROR_REASON_SHUTTING_DOWN);
}

TEST_F(AppendTest, EachEntryOfABatchHasItsOwnOutcome) {
  one_.shards.confirms_catalog = true;
  OnAppend(&one_, [](const shard::AppendCall& call) {
    shard::AppendResult result = Committed(40, 1);
    if (call.partition == Orders(1)) result.outcome = shard::AppendResult::Outcome::kUnknown;
    call.done(result);
  });
  v1::AppendBatchRequest request;
  v1::AppendBatchRequest::Topic* topic = request.add_topics();
  topic->set_topic("orders");
  for (const uint32_t index : {0u, 1u, 2u, 2u, 9u}) {
    v1::AppendBatchRequest::Partition* partition = topic->add_partitions();
    partition->set_partition(index);
    partition->add_records()->set_value("v");
  }
  request.add_topics()->set_topic("nothing");
  request.mutable_topics(1)->add_partitions()->set_partition(0);
  request.mutable_topics(1)->mutable_partitions(0)->add_records()->set_value("v");
  topic->add_partitions()->add_records()->set_value("no index");

  grpc::ClientContext context;
  v1::AppendBatchResponse response;
  ASSERT_TRUE(one_.log().AppendBatch(&context, request, &response).ok());
  ASSERT_EQ(response.topics_size(), 2);
  const auto& entries = response.topics(0).partitions();
  ASSERT_EQ(entries.size(), 6);
  EXPECT_EQ(entries[0].committed().base_offset(), 40);
  EXPECT_TRUE(HasReason(entries[1].unknown(), v1::ERROR_REASON_COMMIT_UNKNOWN));
  EXPECT_TRUE(HasReason(entries[2].refused(), v1::ERROR_REASON_INVALID_REQUEST));
  EXPECT_TRUE(HasReason(entries[3].refused(), v1::ERROR_REASON_INVALID_REQUEST));
  EXPECT_TRUE(HasReason(entries[4].refused(), v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));
  EXPECT_TRUE(HasReason(entries[5].refused(), v1::ERROR_REASON_INVALID_REQUEST));
  EXPECT_FALSE(entries[5].has_partition());
  EXPECT_TRUE(HasReason(response.topics(1).partitions(0).refused(),
                        v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION));
}

}  // namespace
}  // namespace quorum::frontend
