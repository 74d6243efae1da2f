// The outcomes of appends when something ends: a flush, a callback, the producer, the client.

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "client/admin.h"
#include "client/producer.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

using std::chrono::seconds;

TEST_F(ProducerTest, Flush_WaitsOnlyForEarlierAppends) {
  Producer producer(*client_);
  Outcomes outcomes;
  std::atomic<bool> enough{false};
  // Each append starts the next one, so that one is always without an outcome.
  std::function<void(AppendOutcome)> again = [&](const AppendOutcome&) {
    if (!enough) producer.Append(SpecOf("v"), again);
  };
  producer.Append(SpecOf("first"), again);
  EXPECT_TRUE(producer.Flush(seconds(20)));
  enough = true;
  EXPECT_TRUE(producer.Flush(seconds(20)));
}

TEST_F(ProducerTest, LargestDuration_DoesNotOverflow) {
  Producer producer(*client_);
  AppendSpec spec = SpecOf("v");
  spec.timeout = Duration::max();
  EXPECT_EQ(LetterOf(producer.AppendAndWait(spec)), 'C');
  Outcomes outcomes;
  producer.Append(SpecOf("v"), outcomes.Next());
  EXPECT_TRUE(producer.Flush(Duration::max()));
  CallOptions options;
  options.timeout = Duration::max();
  node_.describe_cluster.Always([](auto...) { return grpc::Status::OK; });
  EXPECT_TRUE(Admin(*client_).DescribeCluster(options).ok());
}

TEST_F(ProducerTest, Callback_MayAppendAndDoesNotWaitForRoom) {
  ProducerOptions options;
  options.buffer_bytes_max = 1;
  Producer producer(*client_, options);
  std::atomic<int> committed{0};
  std::function<void(AppendOutcome)> next = [&](const AppendOutcome& outcome) {
    EXPECT_EQ(LetterOf(outcome), 'C');
    if (++committed < 10) producer.Append(SpecOf("v"), next);
  };
  producer.Append(SpecOf("v"), next);
  // Each Flush waits only for the appends that have begun before it.
  while (committed < 10) ASSERT_TRUE(producer.Flush(seconds(20)));
}

TEST_F(ProducerTest, Callback_MayAppendWhileTheClientEnds) {
  for (int round = 0; round < 50; ++round) {
    client_ = MakeClient();
    Producer producer(*client_);
    std::atomic<int> decided{0};
    std::function<void(AppendOutcome)> again = [&](const AppendOutcome& outcome) {
      ++decided;
      if (LetterOf(outcome) != 'C' && decided < 100) producer.Append(SpecOf("v"), again);
    };
    for (int i = 0; i < 10; ++i) producer.Append(SpecOf("v"), again);
    client_.reset();
    // The producer's destructor waits for all of them.
  }
}

TEST_F(ProducerTest, EndOfTheProducerOrOfItsClient_Flushes) {
  Outcomes outcomes;
  {
    Producer producer(*client_);
    for (int i = 0; i < 500; ++i) producer.Append(SpecOf("v"), outcomes.Next());
  }
  EXPECT_EQ(outcomes.Letters(), std::string(500, 'C'));
  Producer producer(*client_);
  for (int i = 0; i < 500; ++i) producer.Append(SpecOf("v"), outcomes.Next());
  client_.reset();
  EXPECT_EQ(outcomes.Letters(), std::string(1000, 'C'));
  EXPECT_EQ(log_.values().size(), 1000u);
}

TEST_F(ProducerTest, Close_RefusesLaterAppendsWithoutHarmingItsFlush) {
  Producer producer(*client_, {"me"});
  std::string letters;
  // Each append starts the next one, so that one begins during the flush.
  std::function<void(AppendOutcome)> next = [&](const AppendOutcome& outcome) {
    letters += LetterOf(outcome);
    if (letters.back() == 'C') producer.Append(SpecOf("v"), next);
  };
  producer.Append(SpecOf("v"), next);
  producer.Close(Duration::max());
  EXPECT_EQ(letters, std::string(log_.values().size(), 'C') + "R");
  EXPECT_EQ(letters.front(), 'C');
}

TEST_F(ProducerTest, Close_WaitsForTheRetriesOfCallbacks) {
  node_.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  std::atomic<int> calls{0};
  std::promise<void> closed;
  const std::future<void> close_returned = closed.get_future();
  std::function<void(AppendOutcome)> retry;
  Producer producer(*client_);
  retry = [&](const AppendOutcome&) {
    EXPECT_EQ(close_returned.wait_for(std::chrono::milliseconds(20)), std::future_status::timeout);
    if (++calls < 4) producer.Append(SpecOf("v"), retry);
  };
  producer.Append(SpecOf("v"), retry);
  ASSERT_TRUE(node_.append.Await(1));
  producer.Close(Duration(0));
  closed.set_value();
  EXPECT_EQ(calls, 4);
}

TEST_F(ProducerTest, Close_EndsACallbackThatRetriesEveryRefusal) {
  for (const bool client_ends_first : {false, true}) {
    int calls = 0;
    std::function<void(AppendOutcome)> retry;
    Producer producer(*client_);
    retry = [&](const AppendOutcome&) {
      ++calls;
      producer.Append(SpecOf("v"), retry);
    };
    producer.Close(Duration(0));
    if (client_ends_first) client_.reset();
    producer.Append(SpecOf("v"), retry);
    producer.Close(Duration(0));
    EXPECT_EQ(calls, 100);
  }
}

TEST_F(ProducerTest, Close_EndsACallbackThatAppendsTwiceAtEveryRefusal) {
  int calls = 0;
  std::function<void(AppendOutcome)> retry;
  Producer producer(*client_);
  retry = [&](const AppendOutcome&) {
    ++calls;
    producer.Append(SpecOf("again"), retry);
    producer.Append(SpecOf("dead letter"), retry);
  };
  producer.Close(Duration(0));
  producer.Append(SpecOf("v"), retry);
  producer.Close(Duration(0));
  EXPECT_EQ(calls, 100);
}

TEST_F(ProducerTest, CallbackThatRetriesAtAFullBuffer_DoesNotRecurse) {
  node_.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  ProducerOptions options;
  options.buffer_bytes_max = 1;
  static thread_local bool in_callback = false;
  std::atomic<int> calls{0};
  std::function<void(AppendOutcome)> retry;
  Producer producer(*client_, options);
  AppendSpec spec = SpecOf("v");
  spec.timeout = std::chrono::milliseconds(1);
  retry = [&](const AppendOutcome& outcome) {
    EXPECT_EQ(ErrorOf(outcome).code, google::rpc::RESOURCE_EXHAUSTED);
    EXPECT_FALSE(std::exchange(in_callback, true));
    if (++calls < 200) producer.Append(spec, retry);
    in_callback = false;
  };
  producer.Append(SpecOf("fills the buffer"), [](const AppendOutcome&) {});
  producer.Append(spec, retry);
  while (calls < 200) std::this_thread::yield();
  producer.Close(Duration(0));
}

TEST_F(ProducerTest, SharedProducer_TellsAFailureOnlyToItsOwnCallback) {
  Producer producer(*client_);
  Outcomes failing;
  Outcomes other;
  producer.Append({kOrders, {}}, failing.Next());
  producer.Append(SpecOf("v"), other.Next());
  ASSERT_TRUE(producer.Flush(Duration::max()));
  EXPECT_EQ(other.Letters(), "C");
  EXPECT_EQ(failing.Letters(), "R");
}

TEST_F(ProducerTest, CloseWithoutTime_AbandonsEverything) {
  node_.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  Outcomes outcomes;
  ProducerOptions options;
  options.outstanding_max = 1;
  auto producer = std::make_unique<Producer>(*client_, options);
  producer->Append(SpecOf("a"), outcomes.Next());
  ASSERT_TRUE(node_.append.Await(1));
  producer->Append(SpecOf("b"), outcomes.Next());
  producer->Close(Duration(0));
  EXPECT_EQ(outcomes.Letters(), "UR");
}

TEST_F(ProducerTest, EndOfAProducerDuringInit_FencesNobody) {
  std::atomic<int> retries{0};
  node_.init_producer.Always(
      FailWith({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE", "no leader"}));
  {
    ProducerOptions options;
    options.name = "controller";
    options.on_retry = [&retries](const RetryNotice&) { ++retries; };
    Outcomes outcomes;
    Producer producer(*client_, options);
    producer.Append(SpecOf("a"), outcomes.Next());
    while (retries < 3) std::this_thread::yield();
    producer.Close(Duration(0));
  }
  const int then = retries;
  const size_t asked = node_.init_producer.requests().size();
  // The client's thread runs this read after anything that the producer may have left to do.
  (void)Admin(*client_).ListTopics();
  EXPECT_EQ(retries, then);
  EXPECT_LE(node_.init_producer.requests().size(), asked + 1) << "one may have been on its way";
}

TEST_F(ProducerTest, EndOfTheClientInAnOutage_DecidesEverythingByItsDeadline) {
  node_.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  Outcomes outcomes;
  ProducerOptions options;
  options.outstanding_max = 1;
  options.timeout = seconds(2);
  Producer producer(*client_, options);
  producer.Append(SpecOf("a"), outcomes.Next());
  ASSERT_TRUE(node_.append.Await(1));
  AppendSpec second = SpecOf("b");
  second.timeout = std::chrono::milliseconds(1);
  producer.Append(second, outcomes.Next());
  client_.reset();
  EXPECT_EQ(outcomes.Letters(), "UR");
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("c"))), 'R');
  EXPECT_FALSE(producer.Init(kOrders).ok());
}

TEST_F(ProducerTest, TopicReplaced_EndsAProducerWithoutANameToo) {
  node_.append.Then([](auto*, const auto&, v1::AppendResponse* answer) {
    answer->set_base_offset(1);
    answer->set_topic_id(17);
    return grpc::Status::OK;
  });
  node_.append.Then(FailWith(AsRefused({google::rpc::FAILED_PRECONDITION, "TOPIC_REPLACED"})));
  Producer producer(*client_);
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("a"))), 'C');
  EXPECT_EQ(LetterOf(producer.AppendAndWait(SpecOf("b"))), 'R');
  EXPECT_EQ(ErrorOf(producer.AppendAndWait(SpecOf("c"))).reason_name, "TOPIC_REPLACED");
  ASSERT_EQ(node_.append.requests().size(), 2u);
  EXPECT_EQ(node_.append.requests()[1].topic_id(), 17u);
}

TEST_F(ProducerTest, TopicIdOfTheOptions_IsNamedFromTheFirstCallOn) {
  ProducerOptions options{"me"};
  options.topic_ids["orders"] = 17;
  ASSERT_EQ(LetterOf(Producer(*client_, options).AppendAndWait(SpecOf("a"))), 'C');
  EXPECT_EQ(node_.init_producer.requests()[0].topic_id(), 17u);
  EXPECT_EQ(node_.append.requests()[0].topic_id(), 17u);
}

}  // namespace
}  // namespace quorum::client
