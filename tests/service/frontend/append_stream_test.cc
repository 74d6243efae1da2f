// AppendStream answers one request after the other. Each status with which the node ends a stream
// is a refusal of a request that has not reached a shard, and the stream gives its memory back.

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <variant>
#include <vector>

#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

// Requests may use 4 MiB. An idle stream holds 320 KiB, and a new call three times that.
ClientLimits TwelveIdleStreams() {
  ClientLimits limits;
  limits.batch_bytes_max = 256 << 10;
  limits.memory_max = 8 << 20;
  return limits;
}

v1::AppendBatchRequest OneRecord(size_t bytes = 1) {
  v1::AppendBatchRequest request;
  v1::AppendBatchRequest::Topic* topic = request.add_topics();
  topic->set_topic("orders");
  v1::AppendBatchRequest::Partition* partition = topic->add_partitions();
  partition->set_partition(0);
  partition->add_records()->set_value(std::string(bytes, 'x'));
  return request;
}

class Stream {
 public:
  explicit Stream(ClientNode& node) : calls_(node.log().AppendStream(&context_)) {}
  ~Stream() { context_.TryCancel(); }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void Send(const v1::AppendBatchRequest& request = OneRecord()) { calls_->Write(request); }
  void SendNoMore() { calls_->WritesDone(); }

  // Returns the offset of the next answer, or -1 at the end of the stream.
  int64_t Next() {
    v1::AppendBatchResponse response;
    if (!calls_->Read(&response)) return -1;
    return response.topics(0).partitions(0).committed().base_offset();
  }

  google::rpc::Status End() {
    EXPECT_EQ(Next(), -1);
    return RpcStatusOf(calls_->Finish());
  }

 private:
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientReaderWriter<v1::AppendBatchRequest, v1::AppendBatchResponse>> calls_;
};

class AppendStreamTest : public testing::Test {
 protected:
  AppendStreamTest() {
    node_.shards.on_call = [this](shard::ShardCall call) {
      std::get<shard::AppendCall>(call).done(Committed(executed_++, 1));
    };
  }
  ~AppendStreamTest() override { node_.Stop(); }

  static void ExpectRefusal(const google::rpc::Status& status, v1::ErrorReason reason,
                            const std::string& answered) {
    EXPECT_TRUE(HasReason(status, reason)) << status.ShortDebugString();
    EXPECT_TRUE(IsRefused(status));
    EXPECT_EQ(ErrorInfoOf(status).value_or(google::rpc::ErrorInfo()).metadata().at("answered"),
              answered);
  }

  std::atomic<int64_t> executed_{0};
  ClientNode node_{1, TwelveIdleStreams()};
};

TEST_F(AppendStreamTest, RequestsThatAreSentAheadAreAnsweredInOrder) {
  Stream stream(node_);
  for (int i = 0; i < 50; ++i) stream.Send();
  stream.SendNoMore();
  for (int i = 0; i < 50; ++i) EXPECT_EQ(stream.Next(), i);
  EXPECT_EQ(stream.End().code(), 0);
}

TEST_F(AppendStreamTest, ABadRequestEndsTheStreamAndLaterOnesAreNotExecuted) {
  Stream stream(node_);
  stream.Send();
  stream.Send(v1::AppendBatchRequest());
  stream.Send();
  EXPECT_EQ(stream.Next(), 0);
  const google::rpc::Status status = stream.End();
  EXPECT_TRUE(HasReason(status, v1::ERROR_REASON_INVALID_REQUEST));
  EXPECT_TRUE(IsRefused(status));
  EXPECT_EQ(executed_, 1);
}

TEST_F(AppendStreamTest, AnIdleStreamEndsWithARefusalAndGivesItsMemoryBack) {
  Stream stream(node_);
  stream.Send();
  EXPECT_EQ(stream.Next(), 0);
  ExpectRefusal(stream.End(), v1::ERROR_REASON_THROTTLED, "1");
  node_.Stop();
  EXPECT_EQ(node_.parts.memory.Held(MemoryUse::kRequests), 0u);
}

TEST_F(AppendStreamTest, IdleStreamsMakeRoomForOtherCalls) {
  std::vector<std::unique_ptr<Stream>> streams;
  for (int i = 0; i < 40; ++i) {
    Stream& stream = *streams.emplace_back(std::make_unique<Stream>(node_));
    stream.Send();
    ASSERT_EQ(stream.Next(), i);
    EXPECT_LE(node_.parts.memory.Held(MemoryUse::kRequests), size_t{4} << 20);
  }
  streams.front()->Send();
  ExpectRefusal(streams.front()->End(), v1::ERROR_REASON_THROTTLED, "1");
  EXPECT_EQ(executed_, 40);
}

TEST_F(AppendStreamTest, StreamsThatNeverSendMakeRoomToo) {
  std::vector<std::unique_ptr<Stream>> silent;
  silent.reserve(4);
  for (int i = 0; i < 4; ++i) silent.push_back(std::make_unique<Stream>(node_));
  // The streams offer their memory after 0.1 s, and the waiting call claims it after 0.2 s.
  grpc::ClientContext context;
  v1::AppendBatchResponse response;
  const grpc::Status status = node_.log().AppendBatch(&context, OneRecord(), &response);
  EXPECT_TRUE(status.ok()) << status.error_message();
}

TEST_F(AppendStreamTest, WithoutMemoryToWaitTheAnswerComesAndThenTheEnd) {
  MemoryBudget::Charge others;
  node_.shards.on_call = [&](shard::ShardCall call) {
    others = node_.parts.memory.Hold(MemoryUse::kRequests, 4 << 20);
    std::get<shard::AppendCall>(call).done(Committed(executed_++, 1));
  };
  Stream stream(node_);
  stream.Send();
  stream.Send();
  EXPECT_EQ(stream.Next(), 0);
  ExpectRefusal(stream.End(), v1::ERROR_REASON_THROTTLED, "1");
  node_.Stop();
  EXPECT_EQ(executed_, 1);
}

TEST_F(AppendStreamTest, ALaterRequestIsRefusedIfItsCopiesHaveNoRoom) {
  Stream stream(node_);
  stream.Send();
  EXPECT_EQ(stream.Next(), 0);
  const MemoryBudget::Charge others = node_.parts.memory.Hold(MemoryUse::kRequests, 3600 << 10);
  stream.Send(OneRecord(200 << 10));
  ExpectRefusal(stream.End(), v1::ERROR_REASON_THROTTLED, "1");
  EXPECT_EQ(executed_, 1);
}

// Clients race with the node, which ends their streams all the time to make room.
TEST_F(AppendStreamTest, EachExecutedRequestIsAnswered) {
  std::atomic<int64_t> answered{0};
  std::vector<std::thread> clients;
  clients.reserve(24);
  for (int i = 0; i < 24; ++i) {
    clients.emplace_back([&] {
      while (answered < 2'000) {
        Stream stream(node_);
        for (stream.Send(); stream.Next() >= 0; stream.Send()) {
          if (++answered >= 2'000) return;
        }
        EXPECT_TRUE(IsRefused(stream.End()));
      }
    });
  }
  for (std::thread& client : clients) client.join();
  EXPECT_EQ(executed_, answered);
}

}  // namespace
}  // namespace quorum::frontend
