// A producer whose cluster is healthy but slow. The producer waits until the deadline, and sends
// less while few answers come back.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;

class ProducerLoadTest : public ProducerTest {
 protected:
  // An append that gets a batch of its own.
  static AppendSpec Alone(const std::string& value) {
    AppendSpec spec = SpecOf(value);
    spec.leader_epoch = Epoch(3);
    return spec;
  }

  // The sequence numbers of all requests, in the order in which they came.
  std::vector<int64_t> Sequences() {
    std::vector<int64_t> sequences;
    for (const v1::AppendRequest& request : node_.append.requests()) {
      sequences.push_back(request.producer().base_sequence());
    }
    return sequences;
  }
};

// The first batch is delayed, and the second one is lost. If the second one were repeated at once,
// it would reach a log that does not know the producer yet.
TEST_F(ProducerLoadTest, ABatchThatOvertakesTheFirstOne_IsNotGivenUp) {
  Mutex mutex;
  CondVar changed;
  bool overtaken = false;
  bool known = false;
  node_.append.Then(
      [&](grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse* answer) {
        EXPECT_TRUE(node_.append.Await(2));
        MutexLock lock(&mutex);
        if (!overtaken) changed.WaitFor(&mutex, milliseconds(200));
        known = true;
        answer->set_base_offset(0);
        return grpc::Status::OK;
      });
  node_.append.Then([](auto...) { return grpc::Status(grpc::StatusCode::UNAVAILABLE, "lost"); });
  node_.append.Always(
      [&](grpc::ServerContext*, const v1::AppendRequest& request, v1::AppendResponse* answer) {
        MutexLock lock(&mutex);
        if (!known) {
          overtaken = true;
          changed.NotifyAll();
          return ToStatus(AsRefused({google::rpc::FAILED_PRECONDITION, "UNKNOWN_PRODUCER"}));
        }
        answer->set_base_offset(request.producer().base_sequence());
        return grpc::Status::OK;
      });
  Producer producer(*client_);
  Outcomes outcomes;
  producer.Append(Alone("a"), outcomes.Next());
  ASSERT_TRUE(node_.append.Await(1));
  producer.Append(Alone("b"), outcomes.Next());
  ASSERT_TRUE(producer.Flush(seconds(20)));
  EXPECT_EQ(outcomes.Letters(), "CC");
  EXPECT_EQ(node_.init_producer.requests().size(), 1u);
}

// Like the test above, but no attempt was lost: the network has changed the order.
TEST_F(ProducerLoadTest, ABatchThatComesBeforeTheFirstOne_KeepsItsProducer) {
  node_.append.Then([this](grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse* a) {
    EXPECT_TRUE(node_.append.Await(2));
    a->set_base_offset(0);
    return grpc::Status::OK;
  });
  node_.append.Then(FailWith(AsRefused({google::rpc::FAILED_PRECONDITION, "UNKNOWN_PRODUCER"})));
  node_.append.Always(CommitAt(1));
  Producer producer(*client_);
  Outcomes outcomes;
  producer.Append(Alone("a"), outcomes.Next());
  ASSERT_TRUE(node_.append.Await(1));
  producer.Append(Alone("b"), outcomes.Next());
  ASSERT_TRUE(producer.Flush(seconds(20)));
  EXPECT_EQ(outcomes.Letters(), "CC");
  EXPECT_THAT(Sequences(), ElementsAre(0, 1, 1));
  EXPECT_EQ(node_.init_producer.requests().size(), 1u);
}

TEST_F(ProducerLoadTest, AfterLostAttempts_OneBatchAtATimeIsSentAgain) {
  Producer producer(*client_);
  ASSERT_TRUE(producer.Init(kOrders).ok());
  for (int i = 0; i < 5; ++i) {
    node_.append.Then([this](auto...) {
      EXPECT_TRUE(node_.append.Await(5));
      return grpc::Status(grpc::StatusCode::UNAVAILABLE, "lost");
    });
  }
  std::atomic<int> open{0};
  std::atomic<int> open_max{0};
  node_.append.Always(
      [&](grpc::ServerContext*, const v1::AppendRequest& request, v1::AppendResponse* answer) {
        open_max = std::max(open_max.load(), ++open);
        answer->set_base_offset(request.producer().base_sequence());
        --open;
        return grpc::Status::OK;
      });
  Outcomes outcomes;
  for (int i = 0; i < 5; ++i) producer.Append(Alone(std::to_string(i)), outcomes.Next());
  ASSERT_TRUE(producer.Flush(seconds(20)));
  EXPECT_EQ(outcomes.Letters(), "CCCCC");
  std::vector<int64_t> again = Sequences();
  again.erase(again.begin(), again.begin() + 5);
  EXPECT_THAT(again, ElementsAre(0, 1, 2, 3, 4));
  EXPECT_EQ(open_max, 1);
}

TEST_F(ProducerLoadTest, AnAttemptThatRanOutOfTime_IsFollowedByALongerOne) {
  for (int i = 0; i < 3; ++i) {
    node_.append.Then(FailWith({google::rpc::DEADLINE_EXCEEDED, "COMMIT_UNKNOWN"}));
  }
  node_.append.Always(CommitAt(0));
  Producer producer(*client_);
  ASSERT_EQ(LetterOf(producer.AppendAndWait(SpecOf("a"))), 'C');
  std::vector<int64_t> seconds_given;
  for (const v1::AppendRequest& request : node_.append.requests()) {
    seconds_given.push_back(request.timeout().seconds());
  }
  // 5 s, 10 s and 20 s, less the time for the answer, and then the rest of the 30 s.
  EXPECT_THAT(seconds_given, ElementsAre(4, 9, 19, 28));
}

}  // namespace
}  // namespace quorum::client
