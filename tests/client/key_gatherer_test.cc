// The gathering of KV's calls into batches, against scripted nodes.

#include "client/cpp/calls/key_gatherer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/keys/gathered_call.h"
#include "client/kv.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

class KeyGathererTest : public testing::Test {
 protected:
  using GetCall = GatheredCall<v1::GetKeyRequest, v1::GetKeyResponse>;
  // No test may depend on this timeout.
  static constexpr Duration kLong = std::chrono::hours(1);

  // A Get that the test does not wait for.
  struct OpenGet {
    std::shared_ptr<GetCall> call;
    Waiter<Result<v1::GetKeyResponse>> result;
  };

  KeyGathererTest() {
    v1::CommitResponse committed;
    committed.mutable_txn()->add_entries()->set_offset(40);
    ClientOptions options;
    for (FakeNode* node : {&node_, &other_}) {
      node->get_key.Always([](auto* context, const v1::GetKeyRequest& request, auto* response) {
        if (request.binary_key() == "hang") return HangUntilCancelled(context);
        response->mutable_entry()->set_value(request.binary_key());
        return grpc::Status::OK;
      });
      SetAnswer(node->describe_topic, v1::DescribeTopicResponse());
      SetAnswer(node->commit, committed);
      SetAnswer(node->txn, committed.txn());
    }
    options.bootstrap = {node_.address()};
    Connect(options);
  }

  void Connect(ClientOptions options) {
    options.spread = false;
    options.attempt_timeout = options.connect_timeout = kLong;
    kv_.emplace(client_.emplace(options), "cfg");
    EXPECT_TRUE(kv_->Get("connects").ok());
  }

  OpenGet& MakeGet(const std::string& key, Duration timeout = kLong) {
    OpenGet& get = gets_.emplace_back();
    CallSettings settings{CallKind::kRead, std::nullopt, {timeout, {}}};
    settings.gathers = true;
    v1::GetKeyRequest request;
    request.set_binary_key(key);
    GetCall::Steps steps;
    steps.prepare = [](NodeStubs& node, auto* context, const auto& sent, auto* queue) {
      return node.keys->PrepareAsyncGet(context, sent, queue);
    };
    steps.done = [&get](Result<v1::GetKeyResponse> result) { get.result.Give(std::move(result)); };
    get.call = std::make_shared<GetCall>(*client_->core(), settings, request, steps);
    return get;
  }

  // The Gets start in one task, so that they share a batch.
  void Start(const std::vector<OpenGet*>& gets) {
    client_->core()->loop.Post([gets] {
      for (OpenGet* get : gets) get->call->Start();
    });
  }

  // Keeps two calls open, so that all later ones are gathered.
  void OccupyNode() {
    const size_t before = node_.get_key.requests().size();
    Start({&MakeGet("hang"), &MakeGet("hang")});
    EXPECT_TRUE(node_.get_key.Await(before + 2));
  }

  // Answers the next batch's operation at `index`, and then keeps the stream open.
  void AnswerOnly(int index) {
    node_.batch.Then([this, index](auto* context, const auto& request, BatchWriter writer) {
      writer->Write(node_.RunOperation(context, request, index));
      const grpc::Status status = HangUntilCancelled(context);
      batch_cancelled_.Give(true);
      return status;
    });
  }

  // "ID.COUNTER" of each batch's first Commit, with "r" for a retry.
  std::string BatchedStamps() {
    std::string text;
    for (const v1::BatchRequest& request : node_.batch.requests()) {
      const v1::BatchRequest::Commit& commit = request.operations(0).commit();
      text += std::to_string(commit.producer().producer_id()) + "." +
              std::to_string(commit.producer().producer_epoch()) + (commit.retry() ? "r " : " ");
    }
    return text;
  }

  Waiter<bool> batch_cancelled_;
  Waiter<bool> may_answer_;
  FakeNode node_;
  FakeNode other_;
  std::deque<OpenGet> gets_;
  std::optional<QuorumClient> client_;
  std::optional<KV> kv_;
};

TEST_F(KeyGathererTest, LoneCaller_SendsNoBatch) {
  node_.get_key.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(kv_->Get("k").ok() && kv_->Put("k", "v").ok());
  EXPECT_TRUE(node_.batch.requests().empty());
}

TEST_F(KeyGathererTest, EndedBatches_LetTheNextCallerGoAlone) {
  ASSERT_TRUE(kv_->GetMany(std::vector<std::string>(10, "k")).ok());
  ASSERT_TRUE(kv_->Get("k").ok());
  ASSERT_EQ(node_.batch.requests().size(), 1u);
  EXPECT_EQ(node_.batch.requests()[0].operations_size(), 8);
}

TEST_F(KeyGathererTest, Batches_KeepTheLimitsOfOperationsAndBytes) {
  OccupyNode();
  ASSERT_TRUE(kv_->GetMany(std::vector<std::string>(200, "k")).ok());
  ASSERT_TRUE(kv_->GetMany(std::vector<std::string>(100, std::string(15'000, 'k'))).ok());
  std::vector<int> sizes;
  for (const v1::BatchRequest& request : node_.batch.requests()) {
    sizes.push_back(request.operations_size());
    EXPECT_LE(request.ByteSizeLong(), size_t{1} << 20);
  }
  EXPECT_THAT(sizes, testing::UnorderedElementsAre(128, 72, 69, 31));
}

TEST_F(KeyGathererTest, BrokenStream_RepeatsAStampedWriteAndLeavesAPlainOneUnknown) {
  OccupyNode();
  node_.batch.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  // This one ends without a result.
  node_.batch.Then([](auto...) { return grpc::Status::OK; });
  EXPECT_EQ(kv_->Put("k", "v").value().offset, Offset(40));
  EXPECT_EQ(BatchedStamps(), "100.0 100.0r 100.0r ");
  node_.batch.Then(FailWith({google::rpc::UNAVAILABLE, "SHUTTING_DOWN"}));
  const KV plain(*client_, "cfg", {.short_lived = true});
  EXPECT_FALSE(IsRefused(plain.Put("k", "v").error()));
  EXPECT_EQ(node_.batch.requests().size(), 4u);
}

TEST_F(KeyGathererTest, RefusedBatch_LeavesNoWriteInDoubt) {
  OccupyNode();
  const auto throttle = FailWith(AsRefused({google::rpc::RESOURCE_EXHAUSTED, "THROTTLED"}));
  node_.batch.Then(throttle);
  EXPECT_TRUE(kv_->Put("k", "v").ok());
  EXPECT_EQ(BatchedStamps(), "100.0 100.0 ");
  node_.batch.Then(throttle);
  EXPECT_TRUE(KV(*client_, "cfg", {.short_lived = true}).Put("k", "v").ok());
  EXPECT_EQ(node_.txn.requests().size(), 1u);
}

TEST_F(KeyGathererTest, ErrorOfAResult_CountsAsTheStatusOfItsCall) {
  OccupyNode();
  node_.commit.Then(FailWith(AsRefused({google::rpc::ABORTED, "CONDITION_FAILED"})));
  EXPECT_TRUE(IsConflict(kv_->Put("k", "v", {IfAbsent()}).error()));
  // A node gives this answer to a caller that is confined to a prefix.
  node_.commit.Then(FailWith(grpc::StatusCode::UNIMPLEMENTED));
  EXPECT_TRUE(kv_->Put("k", "v").ok());
  EXPECT_TRUE(node_.batch.requests().back().operations(0).has_txn());
}

TEST_F(KeyGathererTest, NodeWithoutBatch_FailsTheWriteWithAdvice) {
  OccupyNode();
  node_.batch.Always(FailWith(grpc::StatusCode::UNIMPLEMENTED));
  const Error error = kv_->Put("k", "v").error();
  EXPECT_THAT(error.message, testing::HasSubstr("upgrade the nodes"));
  EXPECT_FALSE(IsRefused(error));
  EXPECT_EQ(node_.batch.requests().size(), 1u);
  EXPECT_TRUE(node_.txn.requests().empty());
}

TEST_F(KeyGathererTest, MalformedResults_CompleteNoOperation) {
  OccupyNode();
  node_.batch.Then([](auto*, const auto&, BatchWriter writer) {
    v1::BatchResponse response;
    response.add_results()->mutable_get();
    for (const uint32_t index : {7u, 0u, 0u}) response.add_results()->set_index(index);
    response.mutable_results(3)->mutable_get();
    writer->Write(response);
    return grpc::Status::OK;
  });
  EXPECT_EQ(kv_->Get("k").value().value().value, "k");
}

TEST_F(KeyGathererTest, SlowOperation_DelaysNoOther_AndItsBatchEndsWithItsLastCaller) {
  OccupyNode();
  AnswerOnly(1);
  OpenGet& slow = MakeGet("slow");
  OpenGet& fast = MakeGet("fast");
  Start({&slow, &fast});
  EXPECT_EQ(fast.result.Take().value().entry().value(), "fast");
  client_->core()->loop.Post([&slow] { slow.call->Cancel(); });
  EXPECT_FALSE(ProvesRefusal(slow.result.Take().error()));
  EXPECT_TRUE(batch_cancelled_.Take());
}

TEST_F(KeyGathererTest, EachCaller_HasItsOwnDeadline) {
  OccupyNode();
  node_.batch.Then([this](auto* context, const v1::BatchRequest& request, BatchWriter writer) {
    may_answer_.Take();
    writer->Write(node_.RunOperation(context, request, 0));
    return grpc::Status::OK;
  });
  OpenGet& patient = MakeGet("patient");
  OpenGet& hasty = MakeGet("hasty", std::chrono::milliseconds(200));
  Start({&patient, &hasty});
  EXPECT_FALSE(hasty.result.Take().ok());
  may_answer_.Give(true);
  EXPECT_TRUE(patient.result.Take().ok());
  ASSERT_EQ(node_.batch.requests().size(), 1u);
  const v1::BatchRequest request = node_.batch.requests()[0];
  EXPECT_GT(request.operations(0).deadline_ms(), 3'000'000u);
  // On a busy machine, the second caller may have left before the batch.
  for (int i = 1; i < request.operations_size(); ++i) {
    EXPECT_THAT(request.operations(i).deadline_ms(),
                testing::AllOf(testing::Ge(1u), testing::Le(200u)));
  }
}

TEST_F(KeyGathererTest, CallerThatLeavesWhileItWaits_IsNeverSent) {
  OccupyNode();
  OpenGet& leaving = MakeGet("leaving");
  client_->core()->loop.Post([&leaving] {
    leaving.call->Start();
    leaving.call->Cancel();
  });
  EXPECT_TRUE(ProvesRefusal(leaving.result.Take().error()));
  ASSERT_TRUE(kv_->Get("k").ok());
  ASSERT_EQ(node_.batch.requests().size(), 1u);
  EXPECT_EQ(node_.batch.requests()[0].operations_size(), 1);
}

TEST_F(KeyGathererTest, FrozenNode_IsLeftByEachOperation) {
  ClientOptions options;
  options.bootstrap = {node_.address(), other_.address()};
  Connect(options);
  const auto hang = [](grpc::ServerContext* context, auto...) {
    return HangUntilCancelled(context);
  };
  node_.probe.Always(hang);
  node_.get_key.Always(hang);
  node_.batch.Always(hang);
  const KV patient(*client_, "cfg", {.call = {kLong, {}}});
  EXPECT_TRUE(patient.GetMany(std::vector<std::string>(10, "k")).ok());
  EXPECT_EQ(other_.get_key.requests().size(), 10u);
}

TEST_F(KeyGathererTest, EndOfTheClient_CancelsABatchThatLacksOnlyItsStatus) {
  OccupyNode();
  AnswerOnly(0);
  ASSERT_TRUE(kv_->Get("k").ok());
  client_.reset();
  EXPECT_TRUE(batch_cancelled_.Take());
}

TEST_F(KeyGathererTest, LargeValuesLeasesAndLocks_GoAlone) {
  OccupyNode();
  EXPECT_TRUE(kv_->Put("k", std::string(KeyGatherer::kOperationBytesMax, 'v')).ok());
  EXPECT_TRUE(kv_->Put("k", "v", {IfAbsent(), kLong}).ok());
  node_.key_lock.Always(GrantLock);
  const std::optional<Error> error = kv_->Lock(
      "lock", {kLong}, [](const KeyLock& lock) { EXPECT_TRUE(lock.Txn({.deletes = {"k"}}).ok()); });
  EXPECT_FALSE(error.has_value());
  EXPECT_TRUE(node_.batch.requests().empty());
}

TEST(MayShareBatchTest, TextThatIsNotUtf8_WouldFailTheWholeBatch) {
  v1::GetKeyRequest get;
  get.set_binary_key("\xff");
  EXPECT_TRUE(MayShareBatch(get));
  get.set_topic("\xff");
  EXPECT_FALSE(MayShareBatch(get));
  v1::CommitRequest commit;
  commit.mutable_txn()->add_conditions()->set_if_binary_value("\xff");
  EXPECT_TRUE(MayShareBatch(commit));
  commit.mutable_txn()->add_conditions()->set_if_version("\xff");
  EXPECT_FALSE(MayShareBatch(commit));
}

}  // namespace
}  // namespace quorum::client
