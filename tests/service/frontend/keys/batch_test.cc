// KeyService.Batch, on simulated time. The key seeds from kFirstBatchSeed on add random faults.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorum/v1/commit.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::seconds;

// The client of one Batch.
struct Results {
  std::string ReasonAt(uint32_t index) const {
    const auto found = by_index.find(index);
    if (found == by_index.end()) return "pending";
    if (!found->second.has_error()) return "OK";
    google::rpc::Status error;
    EXPECT_TRUE(error.ParseFromString(found->second.error().SerializeAsString()));
    return ReasonOf(StatusOf(error));
  }
  void Resume() {
    stalled = false;
    stream->Read();
  }

  std::shared_ptr<PeerStream> stream;
  std::map<uint32_t, v1::BatchResponse::Result> by_index;
  size_t message_bytes_max = 0;
  bool stalled = false;
  std::optional<grpc::Status> end;
};

class BatchTest : public ::testing::Test {
 protected:
  std::shared_ptr<Results> Send(int node, const std::string& request, bool stalled = false) {
    const auto results = std::make_shared<Results>();
    results->stalled = stalled;
    results->stream =
        cluster_.world().calls.Dial(NodeId(node))->NewStream(PathOf<v1::BatchRequest>(), "");
    const auto on_message = [results](grpc::ByteBuffer bytes) {
      results->message_bytes_max = std::max(results->message_bytes_max, bytes.Length());
      v1::BatchResponse message;
      ASSERT_TRUE(grpc::SerializationTraits<v1::BatchResponse>::Deserialize(&bytes, &message).ok());
      for (const auto& result : message.results()) {
        EXPECT_TRUE(result.has_index());
        EXPECT_TRUE(results->by_index.emplace(result.index(), result).second) << result.index();
      }
      if (!results->stalled) results->stream->Read();
    };
    EXPECT_TRUE(results->stream->Start(
        {on_message, [results](const grpc::Status& end) { results->end = end; }}));
    const grpc::Slice bytes(request);
    results->stream->Write(grpc::ByteBuffer(&bytes, 1));
    results->stream->CloseWrites();
    if (!stalled) results->stream->Read();
    return results;
  }
  std::shared_ptr<Results> Await(int node, const std::string& request) {
    const auto results = Send(node, request);
    cluster_.RunUntil([&] { return results->end.has_value(); });
    return results;
  }
  static v1::BatchRequest Gets(int count, const std::string& topic = "t") {
    v1::BatchRequest batch;
    for (int i = 0; i < count; ++i) {
      *batch.add_operations()->mutable_get() = GetOf(topic, absl::StrCat("k/", i));
    }
    return batch;
  }
  size_t HeldAt(int node) { return cluster_.node(node).Frontend().reader_bytes(); }

  KeyCluster cluster_;
  const PartitionId id_ = cluster_.Create("t");
};

TEST_F(BatchTest, EachKindOfOperationGetsTheResultOfItsOwnCall) {
  for (const int node : {cluster_.LeaderOf(id_), cluster_.Beside(id_)}) {
    const std::string value = absl::StrCat("by ", node);
    ASSERT_EQ(cluster_.Call(node, PutOf("t", "k/0", "old")).reason(), "OK");
    v1::BatchRequest batch = Gets(1);
    *batch.add_operations()->mutable_put() = PutOf("t", "k/put", value);
    auto* deletion = batch.add_operations()->mutable_delete_();
    deletion->set_topic("t");
    deletion->set_key("k/gone");
    *batch.add_operations()->mutable_txn() = KeyCluster::Batch("t", 5, 8, 1);
    auto* commit = batch.add_operations()->mutable_commit();
    *commit->mutable_txn() = KeyCluster::Batch("t", 8, 9, 1);
    commit->mutable_txn()->set_topic_id(id_.topic.value());
    commit->mutable_producer()->set_producer_id(7);
    commit->mutable_producer()->set_producer_epoch(0);
    commit->mutable_producer()->set_base_sequence(0);
    commit->set_retry(node != cluster_.LeaderOf(id_));
    auto* swap = batch.add_operations()->mutable_put();
    *swap = PutOf("t", "k/0", "new");
    swap->set_if_absent(true);
    *batch.add_operations()->mutable_get() = GetOf("missing", "k/0");
    *batch.add_operations()->mutable_get() = GetOf("", "k/0");

    const auto results = Await(node, batch.SerializeAsString());
    ASSERT_TRUE(results->end->ok()) << results->end->error_message();
    ASSERT_EQ(results->by_index.size(), 8u);
    EXPECT_EQ(results->by_index[0].get().entry().value(), "old");
    EXPECT_EQ(results->by_index[1].put().entry().key(), "k/put");
    EXPECT_TRUE(results->by_index[2].delete_().entry().deleted());
    EXPECT_EQ(results->by_index[3].txn().entries_size(), 3);
    EXPECT_EQ(results->by_index[4].commit().txn().entries_size(), 1);
    EXPECT_EQ(results->by_index[4].commit().duplicate(), commit->retry());
    EXPECT_EQ(results->ReasonAt(5), "CONDITION_FAILED");
    EXPECT_EQ(results->ReasonAt(6), "UNKNOWN_TOPIC_OR_PARTITION");
    EXPECT_EQ(results->ReasonAt(7), "INVALID_REQUEST");
    EXPECT_EQ(cluster_.CountStored(id_, value), 1);
  }
}

TEST_F(BatchTest, NothingOfAnOversizedOrMalformedBatchRuns) {
  v1::BatchRequest sound;
  *sound.add_operations()->mutable_put() = PutOf("t", "k/first", "never");
  v1::BatchRequest empty_operation, forwarded, forwarded_commit, large;
  empty_operation.add_operations()->set_deadline_ms(5);
  forwarded.add_operations()->mutable_get()->set_forwarded_by(2);
  forwarded_commit.add_operations()->mutable_commit()->mutable_txn()->set_forwarded_by(2);
  for (int i = 0; i < 3; ++i) {
    *large.add_operations()->mutable_put() = PutOf("t", "k/large", std::string(700'000, 'v'));
  }
  const std::string one_get = Gets(1).SerializeAsString();
  const std::map<std::string, std::string> cases = {
      {Gets(128).SerializeAsString(), "at most 128"},
      {large.SerializeAsString(), "at most 2097152 bytes"},
      {empty_operation.SerializeAsString(), "operations[1]"},
      {std::string("\x0a\x04\x0a\x00\x12\x00", 6), "exactly one"},
      {forwarded.SerializeAsString(), "forwarded_by"},
      {forwarded_commit.SerializeAsString(), "forwarded_by"},
      {one_get.substr(0, one_get.size() - 1), "cannot be parsed"}};
  for (const auto& [rest, message] : cases) {
    const auto results = Await(1, sound.SerializeAsString() + rest);
    EXPECT_EQ(ReasonOf(*results->end), "INVALID_REQUEST") << message;
    EXPECT_THAT(results->end->error_message(), ::testing::HasSubstr(message));
    EXPECT_TRUE(IsRefused(RpcStatusOf(*results->end))) << message;
    EXPECT_TRUE(results->by_index.empty()) << message;
  }
  EXPECT_THAT(Await(1, "")->end->error_message(), ::testing::HasSubstr("at least one"));
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(cluster_.CountStored(id_, "never"), 0);
}

TEST_F(BatchTest, APartitionWithoutALeaderDelaysNoOtherOperation) {
  const int leader = cluster_.LeaderOf(id_);
  PartitionId lost;
  std::string name;
  do {
    name += "l";
    lost = cluster_.Create(name, false, /*replicas=*/1);
  } while (cluster_.LeaderOf(lost) == leader);
  cluster_.node(cluster_.LeaderOf(lost)).Pause(seconds(60));
  v1::BatchRequest batch = Gets(100, name);
  for (auto& operation : *batch.mutable_operations()) operation.set_deadline_ms(5'000);
  batch.mutable_operations(0)->set_deadline_ms(20'000);
  *batch.add_operations()->mutable_put() = PutOf("t", "k/0", "v");
  const auto results = Send(leader, batch.SerializeAsString());
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(results->ReasonAt(100), "OK");
  EXPECT_EQ(results->by_index.size(), 1u);
  cluster_.RunFor(seconds(5));
  EXPECT_EQ(results->by_index.size(), 100u) << "each operation has its own deadline";
  EXPECT_EQ(results->ReasonAt(0), "pending");
  cluster_.RunUntil([&] { return results->end.has_value(); });
  EXPECT_TRUE(results->end->ok());
  EXPECT_NE(results->ReasonAt(0), "OK");
  EXPECT_EQ(results->by_index.size(), 101u);
}

TEST_F(BatchTest, AClientThatDoesNotReadHoldsLittleMemoryAndLosesNoResult) {
  constexpr size_t kValueBytes = 100'000;
  ASSERT_EQ(cluster_.Fill("t", 0, 128, kValueBytes), "OK");
  const int leader = cluster_.LeaderOf(id_);
  const auto results = Send(leader, Gets(128).SerializeAsString(), /*stalled=*/true);
  cluster_.RunFor(seconds(5));
  EXPECT_GT(HeldAt(leader), kValueBytes);
  EXPECT_LT(HeldAt(leader), size_t{3} << 20);
  results->Resume();
  cluster_.RunUntil([&] { return results->end.has_value(); });
  ASSERT_EQ(results->by_index.size(), 128u);
  for (const auto& [index, result] : results->by_index) {
    EXPECT_EQ(result.get().entry().key(), absl::StrCat("k/", index));
    EXPECT_EQ(result.get().entry().value().size(), kValueBytes);
  }
  EXPECT_LT(results->message_bytes_max, size_t{2} << 20);

  const auto left = Send(leader, Gets(128).SerializeAsString(), /*stalled=*/true);
  cluster_.RunFor(seconds(1));
  left->stream->Cancel();
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(HeldAt(leader), 0u);
}

TEST_F(BatchTest, ManyClientsThatDoNotReadStarveNeitherSingleCallsNorSmallOperations) {
  ASSERT_EQ(cluster_.Fill("t", 0, 20, 100'000), "OK");
  ASSERT_EQ(cluster_.Call(1, PutOf("t", "k/small", "v")).reason(), "OK");
  const int leader = cluster_.LeaderOf(id_);
  std::vector<std::shared_ptr<Results>> stalled;
  for (int i = 0; i < 200; ++i) {
    stalled.push_back(Send(leader, Gets(20).SerializeAsString(), /*stalled=*/true));
    cluster_.RunFor(std::chrono::milliseconds(20));
  }
  EXPECT_LT(HeldAt(leader), size_t{132} << 20);
  EXPECT_EQ(cluster_.Call(leader, GetOf("t", "k/0")).reason(), "OK");
  v1::BatchRequest batch;
  *batch.add_operations()->mutable_get() = GetOf("t", "k/small");
  *batch.add_operations()->mutable_put() = PutOf("t", "k/other", "v");
  const auto results = Await(leader, batch.SerializeAsString());
  EXPECT_EQ(results->ReasonAt(0), "OK");
  EXPECT_EQ(results->ReasonAt(1), "OK");
  for (const auto& client : stalled) client->stream->Cancel();
}

TEST_F(BatchTest, ClientsThatDoNotReadGiveWayToOneThatDoes) {
  ASSERT_EQ(cluster_.Fill("t", 0, 20, 100'000), "OK");
  const int leader = cluster_.LeaderOf(id_);
  // The first fills the memory of results, and the second that of requests.
  v1::BatchRequest padded = Gets(20);
  padded.add_operations()->mutable_get()->set_key(std::string(2'000'000, 'k'));
  for (const auto& [batch, count] : {std::pair(Gets(20), 300), std::pair(padded, 30)}) {
    std::vector<std::shared_ptr<Results>> stalled;
    for (int i = 0; i < count; ++i) {
      stalled.push_back(Send(leader, batch.SerializeAsString(), /*stalled=*/true));
      cluster_.RunFor(std::chrono::milliseconds(2));
    }
    cluster_.RunFor(seconds(2));
    EXPECT_NE(Await(leader, batch.SerializeAsString())->ReasonAt(0), "OK") << count;
    cluster_.RunFor(std::chrono::milliseconds(100));
    EXPECT_EQ(Await(leader, batch.SerializeAsString())->ReasonAt(0), "OK") << count;
    for (const auto& client : stalled) client->stream->Cancel();
    cluster_.RunFor(seconds(1));
  }
}

TEST_F(BatchTest, UnreadSmallResultsTakeNoneOfTheReadersMemory) {
  ASSERT_EQ(cluster_.Fill("t", 0, 128, 400), "OK");
  const int leader = cluster_.LeaderOf(id_);
  std::vector<std::shared_ptr<Results>> stalled;
  for (int i = 0; i < 10; ++i) {
    stalled.push_back(Send(leader, Gets(128).SerializeAsString(), /*stalled=*/true));
  }
  cluster_.RunFor(seconds(5));
  EXPECT_EQ(HeldAt(leader), 0u);
  for (const auto& client : stalled) {
    client->Resume();
    cluster_.RunUntil([&] { return client->end.has_value(); });
    EXPECT_EQ(client->by_index.size(), 128u);
  }
}

TEST_F(BatchTest, OpenBatchesLeaveMemoryForSingleCalls) {
  ASSERT_EQ(cluster_.Fill("t", 0, 1, 100'000), "OK");
  const int leader = cluster_.LeaderOf(id_);
  // Each batch waits, because no majority confirms its ReadIndex.
  for (int node = 1; node <= 3; ++node) {
    if (node != leader) cluster_.node(node).Pause(seconds(60));
  }
  std::shared_ptr<Results> last;
  for (int i = 0; i < 300; ++i) last = Send(leader, Gets(128).SerializeAsString());
  cluster_.RunFor(std::chrono::milliseconds(100));
  v1::GetKeyRequest stale = GetOf("t", "k/0");
  stale.set_stale_ok(true);
  EXPECT_EQ(cluster_.Call(leader, stale).reason(), "OK");
  last = Await(leader, Gets(128).SerializeAsString());
  EXPECT_EQ(ReasonOf(*last->end), "THROTTLED");
  EXPECT_TRUE(IsRefused(RpcStatusOf(*last->end)));
}

// key.proto repeats these messages, and the node passes their bytes on unchanged.
TEST(BatchSchemaTest, TheRepeatedMessagesHaveTheFieldsOfTheirOriginals) {
  const auto fields = [](const google::protobuf::Descriptor* type) {
    std::string text;
    for (int i = 0; i < type->field_count(); ++i) {
      const auto* field = type->field(i);
      absl::StrAppend(&text, field->name(), " ", field->number(), " ", field->type_name(), " ",
                      field->has_presence(), field->is_repeated(), "\n");
    }
    return text;
  };
  EXPECT_EQ(fields(v1::BatchRequest::Commit::descriptor()),
            fields(v1::CommitRequest::descriptor()));
  EXPECT_EQ(fields(v1::BatchRequest::Stamp::descriptor()), fields(v1::ProducerStamp::descriptor()));
  EXPECT_EQ(fields(v1::BatchResponse::Commit::descriptor()),
            fields(v1::CommitResponse::descriptor()));
  EXPECT_EQ(fields(v1::BatchResponse::Status::descriptor()),
            fields(google::rpc::Status::descriptor()));
  for (const auto* type : {v1::GetKeyRequest::descriptor(), v1::PutRequest::descriptor(),
                           v1::DeleteRequest::descriptor()}) {
    EXPECT_EQ(type->FindFieldByName("forwarded_by")->number(),
              v1::TxnRequest::kForwardedByFieldNumber);
  }
}

}  // namespace
}  // namespace quorum::sim
