// Appends against scripted nodes: to which node they go, when they are repeated, and which outcome
// they get.

#include "client/quorum_client.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/system_clock.h"
#include "client/append_outcome.h"
#include "client/producer.h"
#include "tests/client/fake_node.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr char kNoLeader[] = "LEADER_NOT_AVAILABLE";

// A client with a producer.
class Appender {
 public:
  Appender(const ClientOptions& options, const ProducerOptions& producer_options)
      : client_(options), producer_(client_, producer_options) {}

  AppendOutcome Append(Duration timeout = seconds(30)) {
    AppendSpec spec{{"orders", 0}, {RecordOf("v1")}};
    spec.timeout = timeout;
    return producer_.AppendAndWait(std::move(spec));
  }
  void AppendAsync(Duration timeout, Producer::Done done) {
    AppendSpec spec{{"orders", 0}, {RecordOf("v1")}};
    spec.timeout = timeout;
    producer_.Append(std::move(spec), std::move(done));
  }

 private:
  QuorumClient client_;
  Producer producer_;
};

std::unique_ptr<Appender> ClientOf(std::vector<std::string> bootstrap,
                                   std::function<void(const RetryNotice&)> on_retry = nullptr) {
  ClientOptions options;
  options.bootstrap = std::move(bootstrap);
  options.spread = false;
  options.seed = 1;
  ProducerOptions producer_options;
  producer_options.on_retry = std::move(on_retry);
  return std::make_unique<Appender>(options, producer_options);
}

// Only an error moves this client from one node to the other, and no pause of the machine does.
std::unique_ptr<Appender> PatientClientOf(const FakeNode& first, const FakeNode& second) {
  ClientOptions options;
  options.bootstrap = {first.address(), second.address()};
  options.spread = false;
  options.connect_timeout = options.attempt_timeout = options.avoid_time = seconds(30);
  return std::make_unique<Appender>(options, ProducerOptions());
}

TEST(AppendTest, Committed_HasTheOffset) {
  FakeNode node;
  node.append.Always(CommitAt(17, 1, 3));
  const auto client = ClientOf({node.address()});
  const AppendOutcome outcome = client->Append();
  const auto* committed = std::get_if<Committed>(&outcome);
  ASSERT_NE(committed, nullptr) << ErrorOf(outcome).ToString();
  EXPECT_EQ(committed->base_offset, Offset(17));
  EXPECT_EQ(committed->leader_epoch, Epoch(3));
  EXPECT_EQ(committed->leader, NodeId(1));
  EXPECT_FALSE(committed->duplicate);
}

TEST(AppendTest, ContactTime_CountsOnlyUntilANodeWasReached) {
  FakeNode node;
  node.append.Always(CommitAt(17, 1, 3));
  ClientOptions options;
  options.bootstrap = {node.address()};
  options.contact_time_max = seconds(1);
  Appender appender(options, ProducerOptions());
  ASSERT_TRUE(std::holds_alternative<Committed>(appender.Append()));
  node.Kill();
  const SystemClock clock;
  const MonoTime begin = clock.Now();
  EXPECT_FALSE(std::holds_alternative<Committed>(appender.Append(seconds(3))));
  EXPECT_GT(clock.Now() - begin, seconds(2)) << "the node may come back";
  Appender stranger(options, ProducerOptions());
  // A client that has reached no node gives up early, or this would not return.
  const AppendOutcome outcome = stranger.Append(std::chrono::hours(1));
  EXPECT_EQ(ErrorOf(outcome).message, "no node could be reached at " + node.address());
}

TEST(AppendTest, Request_CarriesTheServersShareOfTheTimeout) {
  FakeNode node;
  node.append.Always(CommitAt(0));
  const auto client = ClientOf({node.address()});
  client->Append(seconds(10));
  const auto requests = node.append.requests();
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_TRUE(requests[0].has_partition());
  const double timeout = static_cast<double>(requests[0].timeout().seconds()) +
                         static_cast<double>(requests[0].timeout().nanos()) / 1e9;
  // One attempt has 5 s, and the server gets a part of that.
  EXPECT_GT(timeout, 2.0);
  EXPECT_LE(timeout, 4.5);
}

TEST(AppendTest, Duplicate_IsMarked) {
  FakeNode node;
  node.append.Always(
      [](grpc::ServerContext*, const v1::AppendRequest&, v1::AppendResponse* answer) {
        answer->set_base_offset(4);
        answer->set_duplicate(true);
        return grpc::Status::OK;
      });
  const AppendOutcome outcome = ClientOf({node.address()})->Append();
  ASSERT_TRUE(std::holds_alternative<Committed>(outcome));
  EXPECT_TRUE(std::get<Committed>(outcome).duplicate);
}

TEST(AppendTest, NotLeaderWithHint_GoesToTheLeaderAndStaysThere) {
  FakeNode follower;
  FakeNode leader;
  follower.append.Always(FailWith(AsRefused(
      {google::rpc::UNAVAILABLE,
       "NOT_LEADER",
       "elsewhere",
       {{"leader_id", "2"}, {"leader_epoch", "3"}, {"leader_endpoint", leader.address()}}})));
  leader.append.Always(CommitAt(5, 2, 3));
  const auto client = ClientOf({follower.address()});
  EXPECT_TRUE(std::holds_alternative<Committed>(client->Append()));
  EXPECT_TRUE(std::holds_alternative<Committed>(client->Append()));
  EXPECT_EQ(follower.append.requests().size(), 1u);
  EXPECT_EQ(leader.append.requests().size(), 2u);
}

TEST(AppendTest, LeaderKnownByIdOnly_IsLookedUp) {
  FakeNode first;
  FakeNode leader;
  first.append.Always(CommitAt(1, 2, 3));
  leader.append.Always(CommitAt(2, 2, 3));
  first.probe.Then([](auto*, const auto&, auto* answer) {
    *answer = ClusterOf();
    return grpc::Status::OK;
  });
  SetAnswer(first.probe, ClusterOf({first.address(), leader.address()}));
  const auto client = ClientOf({first.address()});
  // The client looks up the address while it appends, so some appends may still go to the first
  // node.
  const SystemClock clock;
  const MonoTime end = clock.Now() + seconds(20);
  while (clock.Now() < end && leader.append.requests().empty()) {
    ASSERT_TRUE(std::holds_alternative<Committed>(client->Append()));
  }
  EXPECT_FALSE(leader.append.requests().empty());
}

TEST(AppendTest, NameThatLeadsNowhereLater_ClientKnowsTheOtherNodes) {
  FakeNode first;
  FakeNode other;
  first.append.Always(CommitAt(1, 1, 3));
  other.append.Always(CommitAt(2, 2, 4));
  // The check of the connection comes before the other node has its address.
  first.probe.Then([&first](auto*, const auto&, auto* answer) {
    *answer = ClusterOf({first.address()});
    return grpc::Status::OK;
  });
  SetAnswer(first.probe, ClusterOf({first.address(), other.address()}));
  const auto client = ClientOf({"localhost" + first.address().substr(first.address().find(':'))});
  ASSERT_TRUE(std::holds_alternative<Committed>(client->Append()));
  // The third question shows that the second one was answered.
  ASSERT_TRUE(first.probe.Await(3));
  first.Kill();
  EXPECT_TRUE(std::holds_alternative<Committed>(client->Append()));
}

TEST(AppendTest, TransientRefusal_IsRepeatedUntilItSucceeds) {
  FakeNode node;
  for (const char* reason : {kNoLeader, "THROTTLED", "SHUTTING_DOWN", "NOT_LEADER"}) {
    node.append.Then(FailWith(AsRefused({google::rpc::UNAVAILABLE, reason})));
  }
  node.append.Always(CommitAt(9));
  std::atomic<int> notices{0};
  const AppendOutcome outcome =
      ClientOf({node.address()}, [&notices](const RetryNotice&) { ++notices; })->Append();
  EXPECT_TRUE(std::holds_alternative<Committed>(outcome)) << ErrorOf(outcome).ToString();
  EXPECT_EQ(node.append.requests().size(), 5u);
  EXPECT_EQ(notices, 4);
}

TEST(AppendTest, TransientRefusal_GoesToAnotherNode) {
  FakeNode cut_off;
  FakeNode other;
  cut_off.append.Always(FailWith(AsRefused({google::rpc::UNAVAILABLE, kNoLeader})));
  other.append.Always(CommitAt(9));
  const auto client = ClientOf({cut_off.address(), other.address()});
  EXPECT_TRUE(std::holds_alternative<Committed>(client->Append()));
  EXPECT_EQ(cut_off.append.requests().size(), 1u);
}

TEST(AppendTest, RefusedEachTime_IsRefusedAtTheDeadline) {
  FakeNode node;
  FakeError no_leader{google::rpc::UNAVAILABLE, kNoLeader};
  // The last attempt then has time to end. One in flight at the deadline would be unknown.
  no_leader.retry_delay_ms = 1000;
  node.append.Always(FailWith(AsRefused(no_leader)));
  const AppendOutcome outcome = ClientOf({node.address()})->Append(milliseconds(2900));
  ASSERT_TRUE(std::holds_alternative<Refused>(outcome));
  EXPECT_EQ(ErrorOf(outcome).reason, v1::ERROR_REASON_LEADER_NOT_AVAILABLE);
  EXPECT_GT(ErrorOf(outcome).attempts, 2);
  EXPECT_EQ(node.append.requests().size(), static_cast<size_t>(ErrorOf(outcome).attempts));
}

TEST(AppendTest, PermanentRefusal_IsNotRepeated) {
  FakeNode node;
  node.append.Always(FailWith(AsRefused({google::rpc::INVALID_ARGUMENT, "RECORD_TOO_LARGE"})));
  const AppendOutcome outcome = ClientOf({node.address()})->Append();
  ASSERT_TRUE(std::holds_alternative<Refused>(outcome));
  EXPECT_EQ(node.append.requests().size(), 1u);
}

// Each of these errors may hide a committed append. The same batch, sent to another node, finds
// out.
TEST(AppendTest, ErrorsWithoutProof_AreRepeatedUnderTheSameStamp) {
  FakeError foreign = AsRefused({google::rpc::UNAVAILABLE, kNoLeader});
  foreign.domain = "proxy.example";
  const std::vector<grpc::Status> errors = {
      grpc::Status(grpc::StatusCode::UNAVAILABLE, "no details"),
      grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "no details"),
      ToStatus({google::rpc::UNAVAILABLE, "COMMIT_UNKNOWN"}),
      ToStatus({google::rpc::INTERNAL, "INTERNAL"}),
      ToStatus({google::rpc::UNAVAILABLE, "NOT_LEADER"}),
      ToStatus(foreign),
  };
  for (const grpc::Status& error : errors) {
    FakeNode node;
    FakeNode other;
    node.append.Always([error](auto...) { return error; });
    other.append.Always(CommitAt(0));
    const AppendOutcome outcome = PatientClientOf(node, other)->Append();
    EXPECT_TRUE(std::holds_alternative<Committed>(outcome)) << error.error_message();
    ASSERT_EQ(node.append.requests().size(), 1u);
    ASSERT_EQ(other.append.requests().size(), 1u);
    EXPECT_EQ(node.append.requests()[0].producer().SerializeAsString(),
              other.append.requests()[0].producer().SerializeAsString());
  }
}

// Another node would return the same errors, so the client does not ask one.
TEST(AppendTest, ErrorsWithoutProofThatNoRetryCures_AreUnknown) {
  FakeNode node;
  FakeNode other;
  node.append.Then(FailWith(grpc::StatusCode::NOT_FOUND));
  node.append.Then(FailWith(grpc::StatusCode::UNIMPLEMENTED));
  node.append.Then([](auto...) { return grpc::Status::OK; });
  for (size_t i = 1; i <= 3; ++i) {
    const AppendOutcome outcome = PatientClientOf(node, other)->Append();
    EXPECT_TRUE(std::holds_alternative<Unknown>(outcome)) << i;
    EXPECT_EQ(node.append.requests().size(), i);
  }
  EXPECT_TRUE(other.append.requests().empty());
}

TEST(AppendTest, DeadNodes_LeaveNoOutcomeUnknown) {
  FakeNode dead;
  dead.Kill();
  FakeNode node;
  node.append.Always(CommitAt(1));
  const AppendOutcome outcome = ClientOf({dead.address(), node.address()})->Append(seconds(10));
  EXPECT_TRUE(std::holds_alternative<Committed>(outcome)) << ErrorOf(outcome).ToString();
}

TEST(AppendTest, NoNodeReachable_IsRefusedBecauseNothingWasSent) {
  FakeNode dead;
  dead.Kill();
  const AppendOutcome outcome = ClientOf({dead.address()})->Append(milliseconds(300));
  ASSERT_TRUE(std::holds_alternative<Refused>(outcome));
  EXPECT_EQ(ErrorOf(outcome).origin, Error::Origin::kNotSent);
  EXPECT_EQ(ErrorOf(outcome).attempts, 0);
}

TEST(AppendTest, RefusedThenNoNodeReachable_KeepsTheReason) {
  FakeNode node;
  FakeError throttled = AsRefused({google::rpc::RESOURCE_EXHAUSTED, "THROTTLED"});
  // Long enough that the node is killed before the next attempt.
  throttled.retry_delay_ms = 1000;
  node.append.Always(FailWith(throttled));
  Mutex mutex;
  CondVar changed;
  bool waiting = false;
  std::optional<AppendOutcome> result;
  const auto client = ClientOf({node.address()}, [&](const RetryNotice&) {
    MutexLock lock(&mutex);
    waiting = true;
    changed.NotifyAll();
  });
  client->AppendAsync(seconds(2), [&](AppendOutcome outcome) {
    MutexLock lock(&mutex);
    result = std::move(outcome);
    changed.NotifyAll();
  });
  MutexLock lock(&mutex);
  while (!waiting) changed.Wait(&mutex);
  node.Kill();
  while (!result.has_value()) changed.Wait(&mutex);
  ASSERT_TRUE(std::holds_alternative<Refused>(*result));
  EXPECT_EQ(ErrorOf(*result).reason, v1::ERROR_REASON_THROTTLED);
}

TEST(AppendTest, NodeThatDiesBeforeItsAnswer_IsReplacedByAnother) {
  FakeNode node;
  FakeNode other;
  node.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  other.append.Always(CommitAt(1));
  const auto client = PatientClientOf(node, other);
  Mutex mutex;
  CondVar changed;
  std::optional<AppendOutcome> result;
  client->AppendAsync(seconds(30), [&](AppendOutcome outcome) {
    MutexLock lock(&mutex);
    result = std::move(outcome);
    changed.NotifyAll();
  });
  ASSERT_TRUE(node.append.Await(1));
  node.Kill();
  MutexLock lock(&mutex);
  while (!result.has_value()) changed.Wait(&mutex);
  EXPECT_TRUE(std::holds_alternative<Committed>(*result)) << ErrorOf(*result).ToString();
}

TEST(AppendTest, NodeThatHangs_IsReplacedByAnother) {
  FakeNode hung;
  FakeNode node;
  hung.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  node.append.Always(CommitAt(1));
  ClientOptions options;
  options.bootstrap = {hung.address(), node.address()};
  options.spread = false;
  options.attempt_timeout = milliseconds(200);
  EXPECT_TRUE(std::holds_alternative<Committed>(Appender(options, {}).Append()));
}

TEST(AppendTest, NoAnswerInTime_IsUnknown) {
  FakeNode node;
  node.append.Always(
      [](grpc::ServerContext* context, auto...) { return HangUntilCancelled(context); });
  const AppendOutcome outcome = ClientOf({node.address()})->Append(seconds(2));
  ASSERT_TRUE(std::holds_alternative<Unknown>(outcome));
  EXPECT_EQ(ErrorOf(outcome).code, google::rpc::DEADLINE_EXCEEDED);
}

}  // namespace
}  // namespace quorum::client
