// A Member against a coordinator that the test plays. Timeouts are an hour long, so only
// messages cause anything.

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "client/lead.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

// Passes values between threads.
template <typename Value>
class Channel {
 public:
  void Put(Value value) {
    MutexLock lock(&mutex_);
    values_.push_back(std::move(value));
    changed_.NotifyAll();
  }
  Value Take() {
    MutexLock lock(&mutex_);
    while (values_.empty()) changed_.Wait(&mutex_);
    Value value = std::move(values_.front());
    values_.pop_front();
    return value;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  std::deque<Value> values_ ABSL_GUARDED_BY(mutex_);
};

std::string Text(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  EXPECT_TRUE(printer.PrintToString(message, &text));
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

std::string Held(int partition, int token) {
  return absl::StrCat("{ partition: ", partition, " token: ", token, " leader_epoch: 1 }");
}

ClientOptions OptionsFor(const FakeNode& node) {
  ClientOptions options;
  options.bootstrap = {node.address()};
  options.attempt_timeout = std::chrono::hours(1);
  return options;
}

class MemberCoreTest : public testing::Test {
 protected:
  MemberCoreTest() {
    options_.member = "m";
    options_.tables = false;
    node_.lead.Always([this](grpc::ServerContext*, const v1::LeadRequest& first, LeadStream io) {
      opened_.Put({io, first.join()});
      return endings_.Take();
    });
  }
  ~MemberCoreTest() override {
    if (stream_ != nullptr) End(Replaced());
    member_.reset();
    node_.Kill();
  }

  static grpc::Status Replaced() {
    return ToStatus({google::rpc::FAILED_PRECONDITION, "MEMBER_REPLACED"});
  }

  // The function reports its start and the end of its shard. It returns at once if the shard is
  // lost, and only after `returns_` if it is revoked.
  void Start() {
    member_.emplace(client_, "orders", options_, [this](Shard& shard) {
      const std::string token = absl::StrCat(shard.grant().token.value());
      running_ = &shard;
      events_.Put("runs " + token);
      shard.AwaitEnd();
      const bool revoked = shard.state() == Shard::State::kRevoked;
      events_.Put((revoked ? "revoked " : "lost ") + token);
      if (revoked) returns_.Take();
    });
    Accept();
  }

  v1::LeadRequest::Join Accept() {
    auto [stream, join] = opened_.Take();
    stream_ = stream;
    return join;
  }
  void End(const grpc::Status& status) {
    stream_ = nullptr;
    endings_.Put(status);
  }
  void Send(const std::string& text) {
    v1::LeadResponse message;
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message));
    ASSERT_TRUE(stream_->Write(message));
  }
  std::string Next() {
    v1::LeadRequest request;
    return stream_->Read(&request) ? Text(request) : "the end";
  }

  // Sends `joined`, and returns the answer to the first heartbeat.
  std::string Greet(const std::string& claims = "") {
    Send("joined { timeout { seconds: 3600 } heartbeat_interval { seconds: 3600 } topic_id: 9 " +
         claims + " }");
    EXPECT_EQ(Next(), absl::StrCat("heartbeat { number: ", ++beats_, " }"));
    return absl::StrCat("alive { number: ", beats_, " }");
  }
  void Own(int partition, int token) {
    Send("grant { partitions " + Held(partition, token) + " }");
    EXPECT_EQ(events_.Take(), absl::StrCat("runs ", token));
  }
  // The member has handled all earlier messages, and has sent nothing in response.
  void ExpectSilence() {
    Send("standby { add: 99 }");
    EXPECT_EQ(Next(), "ready { partitions: 99 }");
  }

  Channel<std::pair<LeadStream, v1::LeadRequest::Join>> opened_;
  Channel<grpc::Status> endings_;
  Channel<std::string> events_;
  Channel<bool> returns_;
  FakeNode node_;
  QuorumClient client_{OptionsFor(node_)};
  LeadOptions options_;
  std::optional<Member> member_;
  LeadStream stream_ = nullptr;
  // The shard whose function has started last.
  Shard* running_ = nullptr;
  int beats_ = 0;
};

TEST_F(MemberCoreTest, AGrantWithoutALeaseStartsNoFunction) {
  Start();
  const std::string alive = Greet();
  Send("grant { partitions " + Held(0, 5) + " }");
  Send("revoke { partitions " + Held(0, 5) + " }");
  EXPECT_EQ(Next(), "release { partitions " + Held(0, 5) + " }");
  Send("grant { partitions " + Held(0, 6) + " }");
  Send(alive);
  EXPECT_EQ(events_.Take(), "runs 6");
}

TEST_F(MemberCoreTest, TheLeaseCountsFromTheHeartbeatAndNotFromItsAnswer) {
  const SystemClock clock;
  const std::chrono::minutes lease(54);
  Start();
  const MonoTime before = clock.Now();
  const std::string alive = Greet();
  const MonoTime received = clock.Now();
  Send(alive);
  Own(0, 5);
  EXPECT_GE(running_->lease_end(), before + lease);
  EXPECT_LE(running_->lease_end(), received + lease);
}

TEST_F(MemberCoreTest, ARevokedPartitionIsReleasedWhenItsFunctionHasReturned) {
  Start();
  Send(Greet());
  Own(0, 5);
  Send("revoke { partitions " + Held(0, 5) + " }");
  EXPECT_EQ(events_.Take(), "revoked 5");
  ExpectSilence();
  returns_.Put(true);
  EXPECT_EQ(Next(), "release { partitions " + Held(0, 5) + " }");
}

TEST_F(MemberCoreTest, TheEndOfAnOlderGrantIsIgnored) {
  Start();
  Send(Greet());
  Own(0, 5);
  Send("lost { partitions " + Held(0, 4) + " }");
  Send("revoke { partitions " + Held(0, 4) + " }");
  ExpectSilence();
  EXPECT_EQ(running_->state(), Shard::State::kOwned);
}

TEST_F(MemberCoreTest, ANewGrantWaitsForTheFunctionOfTheOldOne) {
  Start();
  Send(Greet());
  Own(0, 5);
  Send("revoke { partitions " + Held(0, 5) + " }");
  EXPECT_EQ(events_.Take(), "revoked 5");
  Send("grant { partitions " + Held(0, 6) + " }");
  Own(1, 7);
  returns_.Put(true);
  EXPECT_EQ(events_.Take(), "runs 6");
  ExpectSilence();
}

TEST_F(MemberCoreTest, ANewStreamClaimsAllGrantsAndKeepsOnlyTheConfirmedOnes) {
  Start();
  Send(Greet());
  Own(0, 5);
  Own(1, 6);
  End(ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  const v1::LeadRequest::Join join = Accept();
  EXPECT_THAT(Text(join), testing::HasSubstr("claims " + Held(0, 5) + " claims " + Held(1, 6)));
  EXPECT_EQ(join.topic_id(), 9u);
  EXPECT_EQ(join.instance(), node_.lead.requests().front().join().instance());
  Greet("claims " + Held(1, 6));
  EXPECT_EQ(events_.Take(), "lost 5");
  EXPECT_EQ(running_->state(), Shard::State::kOwned);
}

TEST_F(MemberCoreTest, OnlyAJoinAfterASilentStreamForbidsForwarding) {
  Start();
  Greet();
  End(ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  EXPECT_FALSE(Accept().no_forward());
  Send("joined { timeout { seconds: 9 } heartbeat_interval { seconds: 1 } }");
  EXPECT_TRUE(Accept().no_forward());
  // One ending for the silent stream, and the destructor's for the new one.
  endings_.Put(Replaced());
}

TEST_F(MemberCoreTest, AReplacedMemberLosesItsShardsAndEnds) {
  Start();
  Send(Greet());
  Own(0, 5);
  End(Replaced());
  EXPECT_EQ(events_.Take(), "lost 5");
  EXPECT_EQ(member_->Wait().value().reason, v1::ERROR_REASON_MEMBER_REPLACED);
}

TEST_F(MemberCoreTest, LeaveIsRepeatedOnANewStream) {
  Start();
  Send(Greet());
  Own(0, 5);
  member_->Leave();
  EXPECT_EQ(Next(), "leave { }");
  End(ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  Accept();
  Greet("claims " + Held(0, 5));
  EXPECT_EQ(Next(), "leave { }");
  End(grpc::Status::OK);
  EXPECT_FALSE(member_->Wait().has_value());
}

TEST_F(MemberCoreTest, TheTimeoutForLeavingBeginsWhenTheFunctionsHaveReturned) {
  // It also limits the first join, so it cannot be much shorter.
  options_.timeout = std::chrono::seconds(3);
  Start();
  Send(Greet());
  Own(0, 5);
  member_->Leave();
  EXPECT_EQ(Next(), "leave { }");
  Send("revoke { partitions " + Held(0, 5) + " }");
  EXPECT_EQ(events_.Take(), "revoked 5");
  EXPECT_FALSE(member_->AwaitEnd(std::chrono::milliseconds(3200)));
  EXPECT_EQ(running_->state(), Shard::State::kRevoked);
  returns_.Put(true);
  EXPECT_EQ(Next(), "release { partitions " + Held(0, 5) + " }");
  EXPECT_FALSE(member_->Wait().has_value());
}

TEST_F(MemberCoreTest, AMemberWithoutACoordinatorWarnsWithTheCause) {
  options_.on_warning = [this](const std::string& warning) { events_.Put(warning); };
  Start();
  Send(Greet());
  ExpectSilence();
  End(ToStatus({google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE"}));
  Accept();
  EXPECT_THAT(events_.Take(), testing::AllOf(testing::HasSubstr("blocked on orders:0"),
                                             testing::HasSubstr("LEADER_NOT_AVAILABLE")));
}

TEST_F(MemberCoreTest, AnUnownedPartitionIsAnObstacleUntilAnAliveWithoutIt) {
  options_.on_warning = [this](const std::string& warning) { events_.Put(warning); };
  Start();
  Send(Greet());
  ExpectSilence();
  Send("alive { unowned { partition: 1 duration { seconds: 1 } } }");
  Send("alive { }");
  // Partition 1 would be reported by now.
  EXPECT_FALSE(member_->AwaitEnd(std::chrono::milliseconds(5500)));
  Send("alive { unowned { partition: 2 duration { seconds: 600 } reason: 'the disk is full' } }");
  EXPECT_THAT(events_.Take(), testing::ContainsRegex("blocked on orders:2 for 6.. s: the "
                                                     "partition stays unowned: the disk is full$"));
}

}  // namespace
}  // namespace quorum::client
