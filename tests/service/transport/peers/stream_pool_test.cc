// StreamPool against scripted nodes: it keeps its streams, and each failure is that of one call.

#include "service/transport/runtime/stream_pool.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "service/rpc/messages.h"
#include "service/transport/peers/fetch_answer_codec.h"
#include "service/transport/runtime/peer_channels.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::transport {
namespace {

// The cluster id of a request says what the node does with it.
class ScriptedNode : public v1::ObserverService::Service {
 public:
  grpc::Status FetchStream(
      grpc::ServerContext* /*context*/,
      grpc::ServerReaderWriter<v1::FetchResponse, v1::FetchRequest>* stream) override {
    ++streams;
    for (v1::FetchRequest request; stream->Read(&request);) {
      const std::string& order = request.envelope().cluster_id();
      if (order == "refuse") return Refusal();
      if (order == "end") break;
      if (order == "hold" && !released.Wait()) break;
      v1::FetchResponse interim;
      interim.set_more(true);
      for (int i = 0; i < request.max_bytes(); ++i) stream->Write(interim);
      if (order != "ignore") stream->Write(v1::FetchResponse());
    }
    one_ended.Set();
    return grpc::Status::OK;
  }

  static grpc::Status Refusal() { return {grpc::StatusCode::ABORTED, "no"}; }

  Latch released;
  Latch one_ended;
  std::atomic<int> streams{0};
};

class StreamPoolTest : public testing::Test {
 protected:
  StreamPoolTest() {
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    builder.RegisterService(&node_);
    server_ = builder.BuildAndStart();
    const std::string address = absl::StrCat("127.0.0.1:", port);
    route_ = std::make_unique<PeerRoute>(address, ConnectAgain(address));
  }

  grpc::StatusCode Call(const std::string& order, Duration timeout = std::chrono::seconds(60)) {
    v1::FetchRequest request;
    request.mutable_envelope()->set_cluster_id(order);
    request.set_max_bytes(interim_wanted_);
    const auto ended = std::make_shared<Latch>();
    const auto code = std::make_shared<grpc::StatusCode>();
    route_->fetches.Call(
        calls_, Serialized(request), timeout,
        [this, ended, code](const grpc::Status& status, const auto& answer, const auto&) {
          if (FetchAnswerHasMore(answer)) return void(++interim_seen_);
          *code = status.error_code();
          ended->Set();
        },
        &FetchAnswerHasMore);
    EXPECT_TRUE(ended->Wait());
    return *code;
  }

  int interim_wanted_ = 0;
  std::atomic<int> interim_seen_{0};
  ScriptedNode node_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<PeerRoute> route_;
  OutstandingCalls calls_;
};

TEST_F(StreamPoolTest, OneStreamCarriesOneCallAfterTheOther) {
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  EXPECT_EQ(node_.streams, 1);
}

TEST_F(StreamPoolTest, AStandingCallKeepsItsStreamAndItsTimeOutUntilItsLastResponse) {
  interim_wanted_ = 50;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  EXPECT_EQ(interim_seen_, 100);
  EXPECT_EQ(node_.streams, 1);
  EXPECT_EQ(Call("ignore", std::chrono::milliseconds(100)), grpc::StatusCode::DEADLINE_EXCEEDED);
}

TEST_F(StreamPoolTest, TheStatusOfAStreamIsTheOutcomeOfOneCall) {
  EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  EXPECT_EQ(Call("refuse"), grpc::StatusCode::ABORTED);
  EXPECT_EQ(Call("end"), grpc::StatusCode::INTERNAL);
  EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  EXPECT_EQ(node_.streams, 3);
}

TEST_F(StreamPoolTest, AShortTimeOutHoldsAfterALongOne) {
  EXPECT_EQ(Call("answer", std::chrono::hours(1)), grpc::StatusCode::OK);
  EXPECT_EQ(Call("ignore", std::chrono::milliseconds(20)), grpc::StatusCode::DEADLINE_EXCEEDED);
  EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  EXPECT_EQ(node_.streams, 2);
}

TEST_F(StreamPoolTest, TheEndOfARouteEndsItsIdleStreams) {
  EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  route_.reset();
  // Waits for all streams, without a deadline.
  server_->Shutdown();
  EXPECT_EQ(node_.streams, 1);
}

TEST_F(StreamPoolTest, NoCallIsMadeAfterTheShutdown) {
  EXPECT_EQ(Call("answer"), grpc::StatusCode::OK);
  calls_.CancelAndWait();
  EXPECT_EQ(Call("answer"), grpc::StatusCode::CANCELLED);
}

TEST_F(StreamPoolTest, AStreamThatStaysIdleIsEnded) {
  StreamPool pool(route_->channel, "/quorum.v1.ObserverService/Fetch", Duration::zero());
  v1::FetchRequest request;
  request.mutable_envelope()->set_cluster_id("hold");
  pool.Call(calls_, Serialized(request), std::chrono::hours(1), [](const auto&...) {});
  request.mutable_envelope()->set_cluster_id("answer");
  pool.Call(calls_, Serialized(request), std::chrono::hours(1),
            [this](const auto&...) { node_.released.Set(); });
  EXPECT_TRUE(node_.one_ended.Wait());
  EXPECT_EQ(node_.streams, 2);
}

}  // namespace
}  // namespace quorum::transport
