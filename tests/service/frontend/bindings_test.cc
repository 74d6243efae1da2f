// ExchangeBindings takes each bind and lookup to the leader of its partition, in one call for
// each node, and tells an unknown outcome from a refusal.

#include "service/frontend/lead/bindings.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/control_record.h"
#include "base/mutex.h"
#include "base/net/socket.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;

class BindingsTest : public testing::Test {
 protected:
  using Told = BindingReport::Outcome;
  using Answers = std::map<uint32_t, BindingAnswer>;
  using Script = std::function<shard::BindingResult(uint32_t partition,
                                                    const std::optional<ConditionalBind>&)>;

  BindingsTest() {
    one_.Knows(two_);
    two_.Knows(one_);
    Play(&one_, [](uint32_t, const auto&) { return Elsewhere(2); });
  }

  static void Play(ClientNode* node, Script script) {
    node->shards.on_call = [script = std::move(script)](shard::ShardCall call) {
      if (const auto* bind = std::get_if<shard::BindIfCall>(&call)) {
        EXPECT_EQ(bind->name, "lead");
        return bind->done(script(bind->partition.index, bind->conditional_bind));
      }
      const auto& ask = std::get<shard::WhoIsBoundCall>(call);
      ask.done(script(ask.partition.index, std::nullopt));
    };
  }
  static shard::BindingResult Elsewhere(int32_t leader) {
    shard::BindingResult result;
    result.error = raft::RaftError::kNotLeaderOrFollower;
    result.hint = {KeyOf(leader), Epoch(3)};
    return result;
  }
  static shard::BindingResult Reported(const BindingReport& report) {
    shard::BindingResult result;
    result.report = report;
    result.hint = {KeyOf(2), Epoch(3)};
    return result;
  }

  // Calls node 1. `on_part` sees the number of answers so far.
  Answers Exchange(
      std::vector<BindingsCall::Entry> entries, TopicId id = Orders(0).topic,
      const std::function<void(size_t)>& on_part = [](size_t) {}) {
    struct Gathered {
      Mutex mutex;
      Answers answers;
      std::promise<Answers> all;
    };
    const auto gathered = std::make_shared<Gathered>();
    std::future<Answers> all = gathered->all.get_future();
    const size_t count = entries.size();
    const MonoTime deadline = one_.clock.Now() + std::chrono::seconds(30);
    ExchangeBindings(one_.parts, BindingsCall{"orders", id, "lead", std::move(entries), deadline},
                     [gathered, count, on_part](const std::vector<BindingAnswer>& part) {
                       MutexLock lock(&gathered->mutex);
                       for (const BindingAnswer& answer : part) {
                         EXPECT_TRUE(gathered->answers.emplace(answer.partition, answer).second);
                       }
                       on_part(gathered->answers.size());
                       if (gathered->answers.size() == count) {
                         gathered->all.set_value(gathered->answers);
                       }
                     });
    return all.get();
  }

  const NameHolder granted_{{kNamedProducerIds + 5, 4},
                            OwnershipGrant{Offset(9), Epoch(3), UINT64_MAX}};
  const NameHolder plain_{{kNamedProducerIds, 0}, std::nullopt};
  ClientNode one_{1};
  ClientNode two_{2};
};

TEST_F(BindingsTest, BindsAndLookupsReachTheLeaderAndComeBackWhole) {
  Play(&two_, [&](uint32_t partition, const std::optional<ConditionalBind>& conditional_bind) {
    EXPECT_EQ(conditional_bind.has_value(), partition < 2);
    if (partition == 2) return Reported({Told::kFound, std::nullopt, Offset(0)});
    EXPECT_EQ(conditional_bind->instance, partition == 0 ? UINT64_MAX : 0);
    if (!conditional_bind->replaces.has_value()) return Reported({Told::kFound, plain_, Offset(0)});
    EXPECT_EQ(conditional_bind->replaces, (BoundProducer{kNamedProducerIds + 5, 3}));
    return Reported({Told::kBound, granted_, Offset(0)});
  });
  const Answers answers =
      Exchange({{0, ConditionalBind{BoundProducer{kNamedProducerIds + 5, 3}, UINT64_MAX}},
                {1, ConditionalBind{}},
                {2, std::nullopt}});
  EXPECT_EQ(answers.at(0).report.outcome, Told::kBound);
  EXPECT_EQ(answers.at(0).report.holder, granted_);
  EXPECT_EQ(answers.at(1).report.outcome, Told::kFound);
  EXPECT_EQ(answers.at(1).report.holder, plain_);
  EXPECT_EQ(answers.at(2).report.outcome, Told::kFound);
  EXPECT_EQ(answers.at(2).report.holder, std::nullopt);
}

TEST_F(BindingsTest, AConditionalBindOfUnknownOutcomeIsNotRepeated) {
  std::atomic<int> attempts{0};
  Play(&two_, [&](uint32_t, const auto&) {
    ++attempts;
    return Reported({Told::kUnknown, std::nullopt, Offset(0)});
  });
  const BindingAnswer answer = Exchange({{0, ConditionalBind{}}}).at(0);
  EXPECT_EQ(answer.report.outcome, Told::kUnknown);
  EXPECT_FALSE(IsRefused(answer.error));
  EXPECT_EQ(attempts.load(), 1);
}

TEST_F(BindingsTest, APartitionWithoutALeaderDoesNotDelayTheOthers) {
  std::atomic<bool> elected{false};
  Play(&two_, [&](uint32_t partition, const auto&) {
    if (partition == 1 && !elected.load()) return Elsewhere(1);
    return Reported({Told::kBound, granted_, Offset(8)});
  });
  const Answers answers = Exchange({{0, ConditionalBind{}}, {1, ConditionalBind{}}},
                                   Orders(0).topic, [&](size_t) { elected = true; });
  EXPECT_EQ(answers.at(1).report.outcome, Told::kBound);
  EXPECT_EQ(answers.at(1).report.data_end, Offset(8));
}

// Node 2 leads according to the hint of node 1.
class SilentLeaderTest : public BindingsTest {
 protected:
  SilentLeaderTest() {
    one_.hints.Note(Orders(0), {KeyOf(2), Epoch(3)});
    Play(&two_, [this](uint32_t, const auto&) {
      ++asked_two_;
      return Reported({Told::kFound, plain_, Offset(0)});
    });
  }

  // The replica of node 1 has won an election, which no hint tells.
  void ElectOne() {
    Play(&one_, [this](uint32_t, const auto&) {
      shard::BindingResult result = Reported({Told::kFound, granted_, Offset(0)});
      result.hint = {KeyOf(1), Epoch(4)};
      return result;
    });
  }
  void TimeOutAFetch() {
    one_.channels.OnDone(NodeId(2), *one_.channels.Find(NodeId(2), ChannelUse::kFetch),
                         {grpc::StatusCode::DEADLINE_EXCEEDED, ""},
                         one_.addresses.Answers(NodeId(2)));
  }
  std::optional<NameHolder> Ask() { return Exchange({{0, std::nullopt}}).at(0).report.holder; }

  std::atomic<int> asked_two_{0};
};

TEST_F(SilentLeaderTest, ACallAvoidsTheNodeThatLeftAnEarlierCallUnanswered) {
  ASSERT_EQ(Ask(), plain_);
  const auto held = std::make_shared<std::promise<shard::WhoIsBoundCall>>();
  two_.shards.on_call = [held](shard::ShardCall call) {
    held->set_value(std::get<shard::WhoIsBoundCall>(std::move(call)));
  };
  std::promise<void> ended;
  const MonoTime soon = one_.clock.Now() + std::chrono::seconds(1);
  ExchangeBindings(one_.parts, {"orders", Orders(0).topic, "lead", {{0, std::nullopt}}, soon},
                   [&ended](const std::vector<BindingAnswer>&) { ended.set_value(); });
  ended.get_future().wait();
  held->get_future().get().done(Elsewhere(1));
  Play(&two_, [](uint32_t, const auto&) {
    ADD_FAILURE() << "the silent node was asked again";
    return Elsewhere(1);
  });
  ElectOne();
  EXPECT_EQ(Ask(), granted_);
}

TEST_F(SilentLeaderTest, ACallAvoidsTheNodeThatLeftAFetchUnanswered) {
  ASSERT_EQ(Ask(), plain_);
  TimeOutAFetch();
  ElectOne();
  EXPECT_EQ(Ask(), granted_);
  EXPECT_EQ(asked_two_.load(), 1);
}

TEST_F(SilentLeaderTest, ACallGoesToASilentNodeThatAnotherReplicaStillFollows) {
  TimeOutAFetch();
  ASSERT_EQ(one_.parts.liveness.UnresponsiveNodes(one_.clock.Now()),
            std::vector<NodeId>{NodeId(2)});
  EXPECT_EQ(Ask(), plain_);
  EXPECT_TRUE(one_.parts.liveness.UnresponsiveNodes(one_.clock.Now()).empty());
}

TEST_F(SilentLeaderTest, ACallIsNotExecutedByAnotherClusterWithTheSameId) {
  ASSERT_EQ(Ask(), plain_);
  one_.founding.Learn(VoterSet({{KeyOf(1), "h:1"}}));
  two_.founding.Learn(VoterSet({{KeyOf(2), "h:1"}}));
  ElectOne();
  EXPECT_EQ(Ask(), granted_);
  EXPECT_EQ(asked_two_.load(), 1);
  one_.Stop();
  two_.Stop();
}

TEST_F(SilentLeaderTest, ACallLeavesAnOldAddressThatRefusesConnections) {
  // The socket is bound, and does not listen.
  SocketAddress bound = ResolveHost("127.0.0.1").addresses.at(0);
  const int socket = BindSocket(&bound);
  ASSERT_GE(socket, 0);
  const std::string old = "127.0.0.1:" + std::to_string(ntohs(bound.four.sin_port));
  one_.addresses.Learn({KeyOf(2), Incarnation(8), old});
  one_.addresses.Learn({KeyOf(2), Incarnation(9), two_.Address()});
  one_.addresses.Failed(NodeId(2), two_.Address(), one_.addresses.Answers(NodeId(2)));
  ASSERT_EQ(one_.addresses.Find(NodeId(2)), old);
  EXPECT_EQ(Ask(), plain_);
  close(socket);
}

TEST_F(SilentLeaderTest, AnyAnswerEndsTheSilence) {
  TimeOutAFetch();
  one_.addresses.Answered(KeyOf(2), two_.Address());
  EXPECT_TRUE(one_.parts.liveness.UnresponsiveNodes(one_.clock.Now()).empty());
  // This call began before that answer.
  one_.parts.liveness.NoteUnanswered(NodeId(2), 0, one_.clock.Now());
  EXPECT_TRUE(one_.parts.liveness.UnresponsiveNodes(one_.clock.Now()).empty());
}

TEST_F(BindingsTest, RefusalsNameTheirReason) {
  one_.shards.confirms_catalog = true;
  Play(&two_, [](uint32_t, const auto&) {
    shard::BindingResult result;
    result.error = raft::RaftError::kThrottled;
    return result;
  });
  const auto expect = [](const BindingAnswer& answer, v1::ErrorReason reason) {
    EXPECT_EQ(answer.report.outcome, Told::kRefused);
    EXPECT_TRUE(HasReason(answer.error, reason)) << answer.error.message();
  };
  const Answers answers = Exchange({{0, ConditionalBind{}}, {3, ConditionalBind{}}});
  expect(answers.at(0), v1::ERROR_REASON_THROTTLED);
  expect(answers.at(3), v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION);
  expect(Exchange({{0, ConditionalBind{}}}, TopicId(Orders(0).topic.value() - 1)).at(0),
         v1::ERROR_REASON_TOPIC_REPLACED);
  one_.peers.Shutdown();
  expect(Exchange({{0, ConditionalBind{}}}).at(0), v1::ERROR_REASON_SHUTTING_DOWN);
}

}  // namespace
}  // namespace quorum::frontend
