#include "service/transport/peers/margin_answers.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "base/ids.h"
#include "base/system_clock.h"
#include "base/time.h"
#include "quorum/v1/node.pb.h"
#include "service/transport/peers/margin_report.h"

namespace quorum::transport {
namespace {

class MarginAnswersTest : public testing::Test {
 protected:
  MarginAnswersTest() {
    for (int32_t id = 1; id <= 1'000; ++id) nodes_.insert(NodeId(id));
  }

  // Lets a second pass, and returns the nodes that are asked then.
  std::set<NodeId> Round() {
    now_ += std::chrono::seconds(1);
    std::set<NodeId> asked;
    for (const auto& [node, count_again] : answers_.Begin(nodes_, partners_, wanted_as_of_, now_)) {
      v1::DescribeVoterMarginResponse response;
      response.set_age_ms(0);
      response.set_short_of_voters(short_of_voters_[node]);
      answers_.End(node, node == silent_ ? nullptr : &response, now_ + delay_);
      asked.insert(node);
    }
    return asked;
  }

  MarginAnswers answers_;
  MonoTime now_;
  Duration delay_ = Duration::zero();
  std::set<NodeId> nodes_;
  std::set<NodeId> partners_ = {NodeId(7), NodeId(900)};
  std::optional<MonoTime> wanted_as_of_;
  std::map<NodeId, uint32_t> short_of_voters_;
  std::optional<NodeId> silent_;
};

TEST_F(MarginAnswersTest, AnswersAreLateIfTheyTakeARetransmissionLongerThanTheFastest) {
  const NodeId peer(7);
  nodes_ = {peer};
  const auto late_after = [&](int rounds, int delay_ms) {
    delay_ = std::chrono::milliseconds(delay_ms);
    for (int i = 0; i < rounds; ++i) Round();
    return answers_.Collect(nodes_, now_).peers.at(peer).late;
  };
  EXPECT_EQ(late_after(1, 900), 0u) << "the first answer has waited for the connection";
  EXPECT_EQ(late_after(5, 300), 0u) << "a long link is no lossy one";
  EXPECT_EQ(late_after(2, 499), 0u);
  EXPECT_EQ(late_after(3, 500), 3u);
  silent_ = peer;
  EXPECT_EQ(late_after(2, 900), 3u) << "a node that is down loses no packets";
  silent_.reset();
  EXPECT_EQ(late_after(1, 900), 3u);
  EXPECT_EQ(late_after(MarginAnswers::kTimedAnswers, 300), 0u);
  EXPECT_EQ(answers_.Collect(nodes_, now_).peers.at(peer).answers, MarginAnswers::kTimedAnswers);
}

TEST_F(MarginAnswersTest, PartnersAreAskedEachTimeAndAllOthersInTurn) {
  EXPECT_EQ(Round(), nodes_);
  std::set<NodeId> all;
  for (size_t round = 0; round <= nodes_.size() / MarginAnswers::kRoundRobinProbes; ++round) {
    const std::set<NodeId> asked = Round();
    EXPECT_EQ(asked.size(), partners_.size() + MarginAnswers::kRoundRobinProbes);
    all.insert(asked.begin(), asked.end());
    const MarginAnswers::Heard heard = answers_.Collect(nodes_, now_);
    EXPECT_TRUE(heard.complete);
    for (const NodeId& partner : partners_) EXPECT_TRUE(heard.reports.at(partner).as_of == now_);
  }
  EXPECT_EQ(all, nodes_);
}

TEST_F(MarginAnswersTest, ANodeThatIsSilentOrReportsSomethingIsAskedUntilThatEnds) {
  silent_ = NodeId(500);
  short_of_voters_[NodeId(600)] = 3;
  for (int round = 0; round < 10; ++round) {
    const std::set<NodeId> asked = Round();
    EXPECT_EQ(asked.count(NodeId(500)) + asked.count(NodeId(600)), 2u);
  }
  EXPECT_EQ(answers_.Collect(nodes_, now_).reports.at(NodeId(600)).margin.short_of_voters, 3u);
  silent_.reset();
  short_of_voters_.clear();
  Round();
  EXPECT_EQ(answers_.Collect(nodes_, now_).reports.at(NodeId(600)).margin.short_of_voters, 0u);
  EXPECT_EQ(Round().size(), partners_.size() + MarginAnswers::kRoundRobinProbes);
}

TEST_F(MarginAnswersTest, AllNodesAreAskedWhoseCountsAreTooOld) {
  Round();
  wanted_as_of_ = now_ + Duration(1);
  EXPECT_EQ(Round(), nodes_);
  EXPECT_EQ(Round().size(), partners_.size() + MarginAnswers::kRoundRobinProbes);
}

TEST_F(MarginAnswersTest, AnAnswerToANodeNamesOnlyThatNodeAndTheFailures) {
  silent_ = NodeId(500);
  Round();
  const SystemClock clock;
  VoterMarginBoard board(clock);
  board.Set({{}, now_, answers_.Collect(nodes_, now_).reached});
  const auto reached_for = [&](int32_t asker) {
    v1::DescribeVoterMarginRequest request;
    request.set_node_id(asker);
    v1::DescribeVoterMarginResponse response;
    EXPECT_TRUE(board.Answer(request, &response));
    return DecodeReport(response, now_).reached;
  };
  const auto reached = reached_for(7);
  EXPECT_EQ(reached.size(), 2u);
  EXPECT_TRUE(reached.at(NodeId(7)).has_value());
  EXPECT_FALSE(reached.at(NodeId(500)).has_value());
  EXPECT_EQ(reached_for(0).size(), nodes_.size()) << "an earlier version names no sender";
}

}  // namespace
}  // namespace quorum::transport
