#include "service/transport/peers/voter_margin.h"

#include <gtest/gtest.h>

#include "service/transport/peers/margin_report.h"

namespace quorum::transport {
namespace {

using Voters = std::vector<std::pair<NodeId, raft::Soundness>>;
using raft::Soundness;

Voters VotersOf(const std::vector<bool>& live) {
  Voters voters;
  for (size_t i = 0; i < live.size(); ++i) {
    voters.emplace_back(NodeId(static_cast<int32_t>(i) + 1),
                        live[i] ? Soundness::kSound : Soundness::kSilent);
  }
  return voters;
}

VoterMargin MarginOf(const std::vector<bool>& live, const std::vector<int32_t>& assigned = {}) {
  std::vector<ReplicaKey> assignment;
  for (const int32_t id : assigned) assignment.push_back({NodeId(id), DirectoryId{1, 1}});
  VoterMargin margin;
  margin.Count(VotersOf(live), assignment);
  return margin;
}

TEST(VoterMarginTest, APartitionWhoseVotersAreAllLiveIsNotCounted) {
  for (size_t count = 1; count <= 5; ++count) {
    const VoterMargin margin = MarginOf(std::vector<bool>(count, true));
    EXPECT_EQ(margin.short_of_voters, 0u) << count;
    EXPECT_EQ(margin.at_last_majority, 0u) << count;
    EXPECT_TRUE(margin.nodes.empty());
  }
}

TEST(VoterMarginTest, OneOfThreeVotersMayFail) {
  const VoterMargin margin = MarginOf({true, true, false});
  EXPECT_EQ(margin.short_of_voters, 1u);
  EXPECT_EQ(margin.at_last_majority, 1u);
  EXPECT_EQ(margin.Of(NodeId(1)).live, 1u);
  // Node 3 is assigned but not live, for example because it has lost its disk.
  EXPECT_EQ(margin.Of(NodeId(3)).assigned, 1u);
  EXPECT_EQ(margin.Of(NodeId(3)).live, 0u);
  EXPECT_EQ(margin.Of(NodeId(4)).assigned, 0u);
}

TEST(VoterMarginTest, TwoOfFiveVotersMayFailAndOneOfFour) {
  EXPECT_EQ(MarginOf({true, true, true, true, false}).at_last_majority, 0u);
  EXPECT_EQ(MarginOf({true, true, true, true, false}).short_of_voters, 1u);
  EXPECT_EQ(MarginOf({true, true, true, false, false}).at_last_majority, 1u);
  EXPECT_EQ(MarginOf({true, true, true, false}).at_last_majority, 1u);
}

TEST(VoterMarginTest, APartitionIsShortBetweenTheRemovalOfAVoterAndTheAdditionOfTheNext) {
  const VoterMargin margin = MarginOf({true, true}, {1, 2, 3});
  EXPECT_EQ(margin.short_of_voters, 1u);
  EXPECT_EQ(margin.at_last_majority, 1u);
  EXPECT_EQ(margin.Of(NodeId(1)).live, 1u);
  EXPECT_EQ(margin.Of(NodeId(3)).assigned, 1u);
  EXPECT_EQ(margin.Of(NodeId(3)).live, 0u);
}

TEST(VoterMarginTest, AGrowingPartitionIsShortButMayLoseANode) {
  const VoterMargin margin = MarginOf({true, true, true}, {1, 2, 3, 4, 5});
  EXPECT_EQ(margin.short_of_voters, 1u);
  EXPECT_EQ(margin.at_last_majority, 0u);
  EXPECT_TRUE(margin.nodes.empty());
}

TEST(VoterMarginTest, AMoveOfThreeLiveVotersCountsNowhere) {
  for (const size_t voters : {3u, 4u}) {
    const VoterMargin margin = MarginOf(std::vector<bool>(voters, true), {1, 2, 4});
    EXPECT_EQ(margin.short_of_voters, 0u);
    EXPECT_TRUE(margin.nodes.empty());
  }
}

TEST(VoterMarginTest, ASmallPartitionHoldsItsVotersOnlyWhileItMoves) {
  EXPECT_TRUE(MarginOf({true, true}, {2, 1}).nodes.empty());
  for (const VoterMargin& margin : {MarginOf({true}, {2}), MarginOf({true, true}, {2})}) {
    EXPECT_EQ(margin.short_of_voters, 0u);
    EXPECT_EQ(margin.at_last_majority, 0u);
    EXPECT_EQ(margin.Of(NodeId(1)).live, 1u);
    EXPECT_EQ(margin.Of(NodeId(1)).assigned, 0u);
  }
}

VoterMargin MarginOfThree(Soundness first, Soundness second, Soundness third) {
  VoterMargin margin;
  margin.Count({{NodeId(1), first}, {NodeId(2), second}, {NodeId(3), third}}, {});
  return margin;
}

TEST(VoterMarginTest, BesideAWeakVoterOnlyThatOneMayStop) {
  const VoterMargin margin =
      MarginOfThree(Soundness::kSound, Soundness::kSound, Soundness::kNoRoom);
  EXPECT_EQ(margin.at_last_majority, 1u);
  EXPECT_EQ(margin.Of(NodeId(1)).live, 1u);
  EXPECT_EQ(margin.Of(NodeId(3)).live, 0u);
  EXPECT_EQ(margin.Of(NodeId(3)).weak, 1u);
  EXPECT_EQ(margin.Of(NodeId(1)).assigned, 0u) << "a start must not wait for a weak voter";
}

TEST(VoterMarginTest, IfMostVotersAreWeakNoneIsBlamedAndOneMayStop) {
  const VoterMargin all = MarginOfThree(Soundness::kNoRoom, Soundness::kNoRoom, Soundness::kNoRoom);
  EXPECT_EQ(all.at_last_majority, 1u);
  EXPECT_TRUE(all.nodes.empty());
  const VoterMargin two = MarginOfThree(Soundness::kNoRoom, Soundness::kNoRoom, Soundness::kSilent);
  EXPECT_EQ(two.Of(NodeId(1)).live, 1u) << "the partition would lose its leader";
  EXPECT_EQ(two.Of(NodeId(1)).weak, 0u);
}

TEST(VoterMarginTest, AReportArrivesNoNewerThanItIs) {
  const auto at = [](int64_t ms) { return MonoTime(std::chrono::milliseconds(ms)); };
  MarginReport report;
  report.margin = MarginOfThree(Soundness::kSound, Soundness::kSound, Soundness::kStalled);
  report.as_of = at(1'000) - Duration(1);
  report.reached[NodeId(2)] = at(4'000);
  report.reached[NodeId(3)] = std::nullopt;
  v1::DescribeVoterMarginResponse message;
  EncodeReport(report, NodeId(0), at(5'000), &message);
  const MarginReport read = DecodeReport(message, at(90'000));
  EXPECT_TRUE(read.as_of == at(85'999));
  EXPECT_TRUE(read.reached.at(NodeId(2)) == at(89'000));
  EXPECT_FALSE(read.reached.at(NodeId(3)).has_value());
  EXPECT_TRUE(read.margin.Of(NodeId(3)).weakness == Soundness::kStalled);
  const MarginReport earlier = DecodeReport(v1::DescribeVoterMarginResponse(), at(90'000));
  EXPECT_TRUE(earlier.as_of == at(87'500));
  EXPECT_TRUE(earlier.reached.empty());
}

TEST(VoterMarginTest, SumsAreSentAndReadBack) {
  VoterMargin margin = MarginOf({true, true, false});
  margin.Add(MarginOf({true, false, true}));
  v1::DescribeVoterMarginResponse message;
  Encode(margin, &message);
  const VoterMargin read = Decode(message);
  EXPECT_EQ(read.short_of_voters, 2u);
  EXPECT_EQ(read.at_last_majority, 2u);
  EXPECT_EQ(read.Of(NodeId(1)).live, 2u);
  EXPECT_EQ(read.Of(NodeId(2)).assigned, 2u);
  EXPECT_EQ(read.Of(NodeId(2)).live, 1u);
}

}  // namespace
}  // namespace quorum::transport
