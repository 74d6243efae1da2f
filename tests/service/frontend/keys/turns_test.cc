// The queues of locks, on simulated time.

#include "service/frontend/keys/write/turns.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorum/v1/turn.pb.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

SimOptions WithNodeWithoutReplica() {
  SimOptions options = CalmKeyOptions();
  options.observer_nodes = 1;
  options.raft.silence_timeout = raft::kSilenceTimeout;
  return options;
}

class TurnsTest : public ::testing::Test {
 protected:
  using Wait = std::shared_ptr<const Answer<v1::AwaitTurnResponse>>;

  static v1::PutRequest AcquireOf(v1::Turn turn, const std::string& key = "lock/", int ttl = 600) {
    v1::PutRequest request = PutOf("locks", key, "holder", ttl);
    request.set_if_absent(true);
    request.set_turn(turn);
    return request;
  }
  static v1::AwaitTurnRequest WaitOf(Duration waited, const std::string& key = "lock/") {
    v1::AwaitTurnRequest request;
    request.set_topic("locks");
    request.set_key(key);
    EncodeDuration(waited, request.mutable_waited());
    return request;
  }

  std::string Acquire(v1::Turn turn) { return cluster_.Call(follower_, AcquireOf(turn)).reason(); }
  void Release() {
    v1::DeleteRequest request;
    request.set_topic("locks");
    request.set_key("lock/");
    ASSERT_EQ(cluster_.Await(cluster_.Send<v1::DeleteResponse>(follower_, request)).reason(), "OK");
    cluster_.RunFor(milliseconds(5));
  }
  Wait Send(int node, const v1::AwaitTurnRequest& request) {
    return cluster_.Send<v1::AwaitTurnResponse>(node, request);
  }
  // Adds a waiter at the next node, and lets it arrive.
  void Join(int waited_seconds) {
    waits_.push_back(
        Send(1 + static_cast<int>(waits_.size() % 4), WaitOf(seconds(waited_seconds))));
    cluster_.RunFor(milliseconds(20));
  }
  // The waiters that were called since the last time, by the order of Join.
  std::vector<size_t> Called() {
    std::vector<size_t> called;
    for (size_t i = 0; i < waits_.size(); ++i) {
      if (waits_[i] == nullptr || !waits_[i]->response.called()) continue;
      called.push_back(i);
      waits_[i] = nullptr;
    }
    return called;
  }

  KeyCluster cluster_{WithNodeWithoutReplica()};
  const PartitionId id_ = cluster_.Create("locks", /*leases=*/true);
  const int leader_ = cluster_.LeaderOf(id_);
  const int follower_ = cluster_.Beside(id_);
  std::vector<Wait> waits_;
};

TEST_F(TurnsTest, EachReleaseCallsTheLongestWaitFromAnyNode) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  for (const int waited : {20, 40, 10, 30}) Join(waited);
  EXPECT_EQ(cluster_.stats(leader_).lock_waiters, 4u);
  EXPECT_THAT(Called(), IsEmpty());
  for (const size_t next : {1u, 3u, 0u, 2u}) {
    Release();
    EXPECT_THAT(Called(), ElementsAre(next));
    EXPECT_EQ(Acquire(v1::TURN_YIELD), "CONDITION_FAILED");
    ASSERT_EQ(Acquire(v1::TURN_TAKE), "OK");
  }
  EXPECT_EQ(cluster_.stats(leader_).lock_waiters, 0u);
  Release();
  EXPECT_EQ(Acquire(v1::TURN_YIELD), "OK");
}

TEST_F(TurnsTest, AWaiterForAFreeLockIsCalledAtOnceAndItsTurnEndsWithoutATimer) {
  Join(0);
  EXPECT_THAT(Called(), ElementsAre(0));
  const auto refused = cluster_.Call(leader_, AcquireOf(v1::TURN_YIELD));
  const google::rpc::Status error = RpcStatusOf(*refused.status);
  EXPECT_EQ(MetadataNumber(error, "condition"), 0);
  EXPECT_TRUE(IsRefused(error));
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(Acquire(v1::TURN_YIELD), "OK");
}

TEST_F(TurnsTest, AWaitEndsAtItsTimeoutOrAfterTwoSeconds) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  for (const int timeout_ms : {0, 300, 5'000}) {
    for (int node = 1; node <= 4; ++node) {
      v1::AwaitTurnRequest request = WaitOf(seconds(0));
      EncodeDuration(milliseconds(timeout_ms), request.mutable_timeout());
      const WorldTime due = cluster_.world().queue.now() + milliseconds(std::min(timeout_ms, 2000));
      // Await may run on to a later event, so the completion reads the time.
      std::optional<WorldTime> ended;
      CallUnary<v1::AwaitTurnResponse>(
          *cluster_.world().calls.Dial(NodeId(node)), "", request, seconds(10),
          [&](const grpc::Status& status, const v1::AwaitTurnResponse& response) {
            EXPECT_EQ(ReasonOf(status), "OK");
            EXPECT_FALSE(response.called());
            ended = cluster_.world().queue.now();
          });
      cluster_.RunUntil([&] { return ended.has_value(); });
      EXPECT_GE(ended, due - milliseconds(20));
      EXPECT_LE(ended, due + milliseconds(40));
    }
  }
}

TEST_F(TurnsTest, AnUnusedTurnCallsTwiceAsManyAndAUsedOneReturnsToOne) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  for (const int waited : {50, 40, 30, 20, 10}) Join(waited);
  Release();
  cluster_.RunFor(milliseconds(950));
  EXPECT_THAT(Called(), ElementsAre(0));
  cluster_.RunFor(milliseconds(200));
  EXPECT_THAT(Called(), ElementsAre(1, 2));
  ASSERT_EQ(Acquire(v1::TURN_TAKE), "OK");
  Release();
  EXPECT_THAT(Called(), ElementsAre(3));
}

TEST_F(TurnsTest, AWaiterThatHasCancelledIsSkipped) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  const std::shared_ptr<SimChannel> channel = cluster_.world().calls.Dial(NodeId(leader_));
  CallUnary<v1::AwaitTurnResponse>(*channel, "", WaitOf(seconds(9)), seconds(10),
                                   [](const grpc::Status&, const auto&) {});
  Join(1);
  channel->Reset();
  Release();
  EXPECT_THAT(Called(), ElementsAre(0));
}

TEST_F(TurnsTest, AnExpiryCallsAWaiter) {
  ASSERT_EQ(cluster_.Call(leader_, AcquireOf(v1::TURN_YIELD, "lock/", 1)).reason(), "OK");
  Join(0);
  cluster_.RunUntil([&] { return cluster_.stats(leader_).expiries == 1; });
  cluster_.RunFor(milliseconds(10));
  EXPECT_THAT(Called(), ElementsAre(0));
}

TEST_F(TurnsTest, CallersWithoutTurnShareOnePlaceWhoseTurnDoublesNothing) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  Join(0);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Acquire(v1::TURN_UNSPECIFIED), "CONDITION_FAILED");
  Join(0);
  Join(0);
  Release();
  EXPECT_THAT(Called(), ElementsAre(0));
  ASSERT_EQ(Acquire(v1::TURN_TAKE), "OK");
  Release();
  cluster_.RunFor(milliseconds(250));
  EXPECT_THAT(Called(), IsEmpty());
  cluster_.RunFor(milliseconds(200));
  EXPECT_THAT(Called(), ElementsAre(1));
}

TEST_F(TurnsTest, ACallerWithoutTurnThatSucceedsDuringAQueueGetsAPlace) {
  ASSERT_EQ(Acquire(v1::TURN_UNSPECIFIED), "OK");
  Release();
  Join(0);
  EXPECT_THAT(Called(), ElementsAre(0));
  ASSERT_EQ(Acquire(v1::TURN_UNSPECIFIED), "OK");
  Release();
  EXPECT_EQ(Acquire(v1::TURN_YIELD), "CONDITION_FAILED");
  cluster_.RunFor(milliseconds(300));
  EXPECT_EQ(Acquire(v1::TURN_YIELD), "OK");
}

TEST_F(TurnsTest, TheOrderOutlivesItsLeader) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  for (const int waited : {10, 30, 20}) waits_.push_back(Send(follower_, WaitOf(seconds(waited))));
  cluster_.RunFor(milliseconds(50));
  cluster_.node(leader_).Pause(seconds(15));
  Release();
  cluster_.RunFor(milliseconds(350));
  EXPECT_THAT(Called(), ElementsAre(1));
}

TEST_F(TurnsTest, ALeaderThatIsDeposedOrStopsEndsItsWaits) {
  ASSERT_EQ(Acquire(v1::TURN_YIELD), "OK");
  v1::AwaitTurnRequest request = WaitOf(seconds(0));
  request.set_no_forward(true);
  EXPECT_EQ(cluster_.Await(Send(follower_, request)).reason(), "NOT_LEADER");
  const Wait deposed = Send(leader_, request);
  cluster_.RunFor(milliseconds(20));
  cluster_.node(leader_).Pause(milliseconds(1'200));
  EXPECT_EQ(cluster_.Await(deposed).reason(), "NOT_LEADER");

  const int successor = cluster_.LeaderOf(id_);
  const Wait stopped = Send(successor, WaitOf(seconds(0)));
  cluster_.RunFor(milliseconds(20));
  cluster_.node(successor).Frontend().Stop();
  cluster_.RunFor(milliseconds(150));
  EXPECT_EQ(stopped->reason(), "SHUTTING_DOWN");
}

TEST_F(TurnsTest, AFullTopicDropsLoneSharedPlacesAndThenThrottles) {
  for (const char* key : {"lock/", "other/"}) {
    for (const char* reason : {"OK", "CONDITION_FAILED"}) {
      ASSERT_EQ(cluster_.Call(leader_, AcquireOf(v1::TURN_UNSPECIFIED, key)).reason(), reason);
    }
  }
  ASSERT_EQ(cluster_.Call(leader_, AcquireOf(v1::TURN_YIELD, "busy/")).reason(), "OK");
  for (size_t i = 0; i < frontend::Turns::kPlacesMax; ++i) {
    Send(leader_, WaitOf(seconds(0), "busy/"));
  }
  cluster_.RunFor(milliseconds(100));
  EXPECT_EQ(cluster_.stats(leader_).lock_waiters, frontend::Turns::kPlacesMax);
  EXPECT_EQ(cluster_.Await(Send(follower_, WaitOf(seconds(0)))).reason(), "THROTTLED");
  Release();
  EXPECT_EQ(Acquire(v1::TURN_YIELD), "OK");
  cluster_.RunFor(seconds(2));
  EXPECT_EQ(cluster_.stats(leader_).lock_waiters, 0u);
}

TEST_F(TurnsTest, BadRequestsNameTheirField) {
  const auto field_of = [](const auto& answer) {
    EXPECT_EQ(answer.status->error_code(), grpc::StatusCode::INVALID_ARGUMENT);
    const std::string message = answer.status->error_message();
    return message.substr(0, message.find(':'));
  };
  EXPECT_EQ(field_of(cluster_.Call(1, AcquireOf(v1::TURN_TAKE, "lock/", 0))), "turn");
  EXPECT_EQ(field_of(cluster_.Call(1, AcquireOf(static_cast<v1::Turn>(7)))), "turn");
  v1::PutRequest renewal = AcquireOf(v1::TURN_YIELD);
  renewal.set_if_value("holder");
  EXPECT_EQ(field_of(cluster_.Call(1, renewal)), "turn");
  for (const size_t bytes : {0u, 4'097u}) {
    EXPECT_EQ(field_of(cluster_.Await(Send(1, WaitOf(seconds(0), std::string(bytes, 'k'))))),
              "key");
  }
  EXPECT_EQ(field_of(cluster_.Await(Send(1, WaitOf(seconds(-1))))), "waited");
  cluster_.Create("plain");
  v1::AwaitTurnRequest plain = WaitOf(seconds(0));
  plain.set_topic("plain");
  EXPECT_EQ(field_of(cluster_.Await(Send(1, plain))), "topic");
}

}  // namespace
}  // namespace quorum::sim
