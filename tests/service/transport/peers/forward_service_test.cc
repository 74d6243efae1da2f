// Forward on real connections, to a server whose Txn the test answers.

#include "service/transport/peers/forward_service.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/prng.h"
#include "base/system_clock.h"
#include "quorum/v1/key.pb.h"
#include "quorum/v1/node.grpc.pb.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/runtime/forward_methods.h"
#include "service/transport/runtime/grpc_peers.h"
#include "service/transport/runtime/principal_header.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::transport {
namespace {

using ServedTxn = ServedCall<v1::TxnRequest, v1::TxnResponse>;

// Holds each Txn of the topic "held", and answers the others at once.
class ForwardedLeader : public Service {
 public:
  ForwardedLeader() : Service("quorum.v1.KeyService") {
    AddUnary("Txn", this, &ForwardedLeader::Txn);
    GrpcServerOptions options{"127.0.0.1:0"};
    options.calls = &meter_;
    server = *GrpcServer::Start(options, {this, &forward_});
  }

  std::string Address() const { return absl::StrCat("127.0.0.1:", server->port()); }
  ServedTxn Held() { return held_.get_future().get(); }

  // The calls of the method that are open or have ended.
  uint64_t CallsOf(const std::string& method) const {
    uint64_t calls = 0;
    for (const MethodReading& row : meter_.Read()) {
      if (row.method != method) continue;
      calls += row.open;
      for (const auto& [code, counts] : row.by_code) calls += counts.total();
    }
    return calls;
  }

 private:
  void Txn(const ServedTxn& call) {
    if (call.request.topic() == "held") return held_.set_value(call);
    if (call.request.topic() == "bad") return call.Fail(InvalidField("topic", "is bad"));
    call.response->add_entries()->set_key(
        std::string(call.context.Header(kPrincipalHeader).value_or("nobody")));
    call.Finish(grpc::Status::OK);
  }

  const SystemClock clock_{};
  CallMeter meter_{clock_, {kForwardPath, "/quorum.v1.KeyService/Txn"}};
  ForwardService forward_;
  std::promise<ServedTxn> held_;

 public:
  std::unique_ptr<GrpcServer> server;
};

class ForwardServiceTest : public testing::Test {
 protected:
  using Answer = std::pair<grpc::Status, v1::TxnResponse>;

  ForwardServiceTest() { addresses_.Learn(At(2, leader_.Address())); }

  std::future<Answer> Txn(const std::string& topic, const std::string& principal = "",
                          Duration timeout = std::chrono::minutes(5)) {
    v1::TxnRequest request;
    request.set_topic(topic);
    const auto answer = std::make_shared<std::promise<Answer>>();
    CallUnary<v1::TxnResponse>(*peers_.Find(NodeId(2), ChannelUse::kForward), principal, request,
                               timeout, [answer](const grpc::Status& status, auto response) {
                                 answer->set_value({status, std::move(response)});
                               });
    return answer->get_future();
  }

  // Stops the leader, and answers its held call once `is_due` says so.
  void StopLeader(const ServedTxn& held, bool (ServerCall::*is_due)() const, bool cancels = false) {
    bool is_answered = false;
    leader_.server->Shutdown(Duration::zero(), [&] {
      if (!is_answered && (held.context.*is_due)()) {
        is_answered = true;
        held.Finish(grpc::Status::OK);
      }
      return !std::exchange(cancels, false);
    });
    EXPECT_TRUE(is_answered);
  }

  // Sends these messages on a stream of its own, and returns the ids of the answers.
  std::multiset<uint64_t> Exchange(const std::vector<v1::ForwardRequest>& messages,
                                   grpc::Status* status) {
    grpc::ClientContext context;
    const auto stream = stub_->Forward(&context);
    for (const v1::ForwardRequest& message : messages) stream->Write(message);
    stream->WritesDone();
    std::multiset<uint64_t> ids;
    for (v1::ForwardResponse response; stream->Read(&response);) {
      for (const auto& answer : response.answers()) ids.insert(answer.id());
    }
    *status = stream->Finish();
    return ids;
  }

  ForwardedLeader leader_;
  AddressBook addresses_;
  PeerChannels channels_{addresses_};
  std::atomic<uint32_t> level_{kFormatLevelForward};
  GrpcPeers peers_{channels_, nullptr, [this] { return level_.load(); }};
  const std::unique_ptr<v1::NodeService::Stub> stub_ =
      v1::NodeService::NewStub(ConnectAgain(leader_.Address()));
};

TEST_F(ForwardServiceTest, OnlySmallCallsAtLevel8UseTheStream) {
  level_ = kFormatLevelForward - 1;
  EXPECT_TRUE(Txn("t").get().first.ok());
  level_ = kFormatLevelForward;
  EXPECT_TRUE(Txn(std::string(kCarriedRequestBytesMax, 't')).get().first.ok());
  EXPECT_EQ(leader_.CallsOf("quorum.v1.NodeService/Forward"), 0u);
  EXPECT_TRUE(Txn("t").get().first.ok());
  EXPECT_GE(leader_.CallsOf("quorum.v1.NodeService/Forward"), 1u);
  EXPECT_EQ(leader_.CallsOf("quorum.v1.KeyService/Txn"), 3u);
}

TEST_F(ForwardServiceTest, EachCallHasItsOwnPrincipalAndStatusAndOvertakesASlowOne) {
  std::future<Answer> slow = Txn("held");
  std::future<Answer> a = Txn("t", "token:a");
  std::future<Answer> own = Txn("t");
  std::future<Answer> bad = Txn("bad", "token:b");
  EXPECT_EQ(a.get().second.entries(0).key(), "token:a");
  EXPECT_EQ(own.get().second.entries(0).key(), "nobody");
  EXPECT_TRUE(HasReason(RpcStatusOf(bad.get().first), v1::ERROR_REASON_INVALID_REQUEST));
  const ServedTxn held = leader_.Held();
  EXPECT_GT(held.context.remaining(), std::chrono::minutes(1));
  EXPECT_LE(held.context.remaining(), std::chrono::minutes(5));
  held.Finish(grpc::Status::OK);
  EXPECT_TRUE(slow.get().first.ok());
}

TEST_F(ForwardServiceTest, AStoppingReceiverAnswersItsOpenCallsAndNeedsNoCancellation) {
  std::future<Answer> open = Txn("held");
  StopLeader(leader_.Held(), &ServerCall::IsStopping);
  EXPECT_TRUE(open.get().first.ok());
}

TEST_F(ForwardServiceTest, ACallOnACancelledStreamHasAnUnknownOutcome) {
  std::future<Answer> open = Txn("held");
  StopLeader(leader_.Held(), &ServerCall::IsCancelled, /*cancels=*/true);
  const grpc::Status status = open.get().first;
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  EXPECT_EQ(status.error_details(), "");
}

TEST_F(ForwardServiceTest, AStoppingSenderEndsItsCallsAtBothEnds) {
  std::future<Answer> open = Txn("held");
  const ServedTxn held = leader_.Held();
  peers_.Shutdown();
  ASSERT_EQ(open.wait_for(Duration::zero()), std::future_status::ready);
  EXPECT_EQ(open.get().first.error_details(), "");
  EXPECT_EQ(Txn("t").get().first.error_code(), grpc::StatusCode::CANCELLED);
  StopLeader(held, &ServerCall::IsCancelled);
}

TEST_F(ForwardServiceTest, TheStreamToAnOldAddressEndsWithItsLastAnswer) {
  std::future<Answer> open = Txn("held");
  const ServedTxn held = leader_.Held();
  channels_.OnMisrouted(NodeId(2), *channels_.Find(NodeId(2), ChannelUse::kForward), 0);
  ForwardedLeader moved;
  addresses_.Learn(At(2, moved.Address(), /*incarnation=*/2));
  EXPECT_TRUE(Txn("t").get().first.ok());
  EXPECT_EQ(moved.CallsOf("quorum.v1.KeyService/Txn"), 1u);
  held.Finish(grpc::Status::OK);
  EXPECT_TRUE(open.get().first.ok());
  leader_.server->Shutdown(std::chrono::hours(1));
}

TEST_F(ForwardServiceTest, ABurstOfUnaryCallsInOneReadLosesNone) {
  level_ = kFormatLevelForward - 1;
  std::vector<std::future<Answer>> answers;
  // Each burst lets gRPC read more of the socket at once.
  for (int burst = 0; burst < 3; ++burst) {
    EXPECT_TRUE(Txn("t").get().first.ok());
    Latch sent;
    Poller::Near().RunAfter(Duration::zero(), [&] {
      for (int i = 0; i < 5'000; ++i) answers.push_back(Txn("t"));
      sent.Set();
    });
    ASSERT_TRUE(sent.Wait());
    for (std::future<Answer>& answer : std::exchange(answers, {})) {
      const grpc::Status status = answer.get().first;
      ASSERT_TRUE(status.ok()) << status.error_message();
    }
  }
}

TEST_F(ForwardServiceTest, AStreamBeyondItsLimitsEndsWithoutDetailsAfterItsEarlierCalls) {
  v1::ForwardRequest fits;
  while (static_cast<size_t>(fits.calls_size()) < kCarriedCallsPerStream) fits.add_calls();
  v1::ForwardRequest one;
  one.add_calls();
  v1::ForwardRequest large;
  large.add_calls()->set_request(std::string(kStreamWindowBytes + 1, 'r'));
  for (const auto& [first, second] : {std::pair(fits, one), std::pair(one, large)}) {
    grpc::Status status;
    EXPECT_EQ(Exchange({first, second}, &status).size(), static_cast<size_t>(first.calls_size()));
    EXPECT_EQ(status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
    EXPECT_EQ(status.error_details(), "");
  }
}

TEST_F(ForwardServiceTest, EachRandomCallGetsOneAnswer) {
  Prng prng(125);
  for (int round = 0; round < 200; ++round) {
    std::vector<v1::ForwardRequest> messages(prng.Below(4));
    std::multiset<uint64_t> ids;
    for (v1::ForwardRequest& message : messages) {
      for (uint64_t left = prng.Below(60); left > 0; --left) {
        v1::ForwardRequest::Call& call = *message.add_calls();
        call.set_id(prng.Below(2) == 0 ? prng.Next() : 0);
        call.set_method(static_cast<v1::ForwardRequest::Method>(prng.Below(7)));
        call.set_timeout_us(prng.Below(4) == 0 ? 0 : prng.Next() >> prng.Below(64));
        for (uint64_t bytes = prng.Below(3) * prng.Below(9); bytes > 0; --bytes) {
          call.mutable_request()->push_back(static_cast<char>(prng.Next()));
        }
        ids.insert(call.id());
      }
    }
    grpc::Status status;
    ASSERT_EQ(Exchange(messages, &status), ids) << round;
    ASSERT_TRUE(status.ok()) << round << ": " << status.error_message();
  }
}

}  // namespace
}  // namespace quorum::transport
