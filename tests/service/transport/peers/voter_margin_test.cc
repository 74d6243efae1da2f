#include "service/transport/peers/voter_margin.h"

#include <gtest/gtest.h>

namespace quorum::transport {
namespace {

using Voters = std::vector<std::pair<NodeId, bool>>;

Voters VotersOf(const std::vector<bool>& live) {
  Voters voters;
  for (size_t i = 0; i < live.size(); ++i) {
    voters.emplace_back(NodeId(static_cast<int32_t>(i) + 1), live[i]);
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
