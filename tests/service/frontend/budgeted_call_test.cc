// Appends are read only when there is memory for them. Without memory they are refused before they
// are executed. They are accepted again as soon as other appends have been answered.

#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/mutex.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::Latch;

// Requests may use half of the 8 MiB, and a request uses three times its size.
ClientLimits SmallMemory() {
  ClientLimits limits;
  limits.batch_bytes_max = 256 << 10;
  limits.memory_max = 8 << 20;
  return limits;
}

struct Sent {
  grpc::ClientContext context;
  v1::AppendRequest request;
  v1::AppendResponse response;
  grpc::Status status;
};

class BudgetedCallTest : public testing::Test {
 protected:
  BudgetedCallTest() {
    node_.shards.on_call = [this](shard::ShardCall call) {
      MutexLock lock(&mutex_);
      held_.push_back(std::get<shard::AppendCall>(std::move(call)));
      changed_.NotifyAll();
    };
  }
  ~BudgetedCallTest() override { node_.Stop(); }

  Sent* Send() {
    Sent* sent = sent_.emplace_back(std::make_unique<Sent>()).get();
    sent->request.set_topic("orders");
    sent->request.set_partition(0);
    sent->request.add_records()->set_value(std::string(200 << 10, 'x'));
    node_.log().async()->Append(&sent->context, &sent->request, &sent->response,
                                [this, sent](const grpc::Status& status) {
                                  MutexLock lock(&mutex_);
                                  sent->status = status;
                                  ++ended_;
                                  changed_.NotifyAll();
                                });
    return sent;
  }

  // Waits until each append has reached its shard or has ended. Returns how many are at the shard.
  size_t AwaitAll() {
    MutexLock lock(&mutex_);
    while (held_.size() + ended_ < sent_.size()) changed_.Wait(&mutex_);
    return held_.size();
  }

  void AnswerAll() {
    std::vector<shard::AppendCall> held;
    {
      MutexLock lock(&mutex_);
      held.swap(held_);
    }
    for (const shard::AppendCall& call : held) call.done(Committed(1, 1));
    MutexLock lock(&mutex_);
    while (ended_ < sent_.size()) changed_.Wait(&mutex_);
  }

  ClientNode node_{1, SmallMemory()};
  std::vector<std::unique_ptr<Sent>> sent_;

 private:
  Mutex mutex_;
  CondVar changed_;
  std::vector<shard::AppendCall> held_ ABSL_GUARDED_BY(mutex_);
  size_t ended_ ABSL_GUARDED_BY(mutex_) = 0;
};

TEST_F(BudgetedCallTest, WithoutMemoryAnAppendIsRefusedAndNeverReachesAShard) {
  for (int i = 0; i < 20; ++i) (void)Send();
  const size_t held = AwaitAll();
  EXPECT_GE(held, 3u);
  EXPECT_LE(held, 8u);
  EXPECT_LE(node_.parts.memory.Held(MemoryUse::kRequests), size_t{5} << 20);
  AnswerAll();
  size_t committed = 0;
  for (const auto& sent : sent_) {
    if (sent->status.ok()) {
      ++committed;
      continue;
    }
    const google::rpc::Status status = RpcStatusOf(sent->status);
    EXPECT_TRUE(HasReason(status, v1::ERROR_REASON_THROTTLED)) << status.ShortDebugString();
    EXPECT_TRUE(IsRefused(status));
  }
  EXPECT_EQ(committed, held);
  const Sent* later = Send();
  EXPECT_EQ(AwaitAll(), 1u) << "there is memory again";
  AnswerAll();
  EXPECT_TRUE(later->status.ok()) << later->status.error_message();
  EXPECT_EQ(later->response.base_offset(), 1);
}

TEST_F(BudgetedCallTest, ALongQuestionIsServedWhileAppendsHoldTheirMemory) {
  const MemoryBudget::Charge appends = node_.parts.memory.Hold(MemoryUse::kRequests, 4 << 20);
  node_.shards.confirms_catalog = true;
  v1::ListOffsetsRequest request;
  v1::ListOffsetsRequest::Topic* topic = request.add_topics();
  topic->set_topic("absent");
  for (uint32_t index = 0; index < 5'000; ++index) topic->add_partitions(index);
  const auto ask = [&] {
    grpc::ClientContext context;
    v1::ListOffsetsResponse response;
    return node_.log().ListOffsets(&context, request, &response);
  };
  EXPECT_TRUE(ask().ok());
  const MemoryBudget::Charge readers = node_.parts.memory.Hold(MemoryUse::kRecords, 2 << 20);
  EXPECT_TRUE(HasReason(RpcStatusOf(ask()), v1::ERROR_REASON_THROTTLED));
}

TEST_F(BudgetedCallTest, BytesThatCannotBeParsedAreRefused) {
  const auto channel = grpc::CreateChannel(node_.Address(), grpc::InsecureChannelCredentials());
  grpc::TemplatedGenericStub<grpc::ByteBuffer, grpc::ByteBuffer> stub(channel);
  grpc::ClientContext context;
  const grpc::Slice bytes("\xff\xff\xff");
  const grpc::ByteBuffer request(&bytes, 1);
  grpc::ByteBuffer response;
  grpc::Status status;
  Latch ended;
  stub.UnaryCall(&context, "/quorum.v1.LogService/Append", grpc::StubOptions(), &request, &response,
                 [&](const grpc::Status& got) {
                   status = got;
                   ended.Set();
                 });
  ASSERT_TRUE(ended.Wait());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  EXPECT_TRUE(IsRefused(RpcStatusOf(status)));
}

}  // namespace
}  // namespace quorum::frontend
