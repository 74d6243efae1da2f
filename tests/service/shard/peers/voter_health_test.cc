// Which voters a leader calls sound.

#include <gtest/gtest.h>

#include <variant>
#include <vector>

#include "service/raft/soundness.h"
#include "tests/service/shard/shard_cluster.h"

namespace quorum::shard {
namespace {

using raft::Soundness;

class SoundnessJudgeTest : public ::testing::Test {
 protected:
  SoundnessJudgeTest() {
    cluster_.Birth(kTopic, 0);
    cluster_.Advance(Ms(2000));
    EXPECT_EQ(cluster_.LeaderOf(kTopic), 1);
  }

  Soundness Of(int32_t node) {
    for (const auto& [id, soundness] : cluster_.shard(1).JudgeVoters(kTopic)) {
      if (id == NodeId(node)) return soundness;
    }
    ADD_FAILURE() << "node 1 leads no voter on node " << node;
    return Soundness::kSilent;
  }

  void TellCut(int32_t from, int32_t to) {
    CutsCall call;
    call.cuts.emplace(NodeId(from), NodeId(to));
    ASSERT_TRUE(cluster_.shard(1).Post(ShardCall(call)));
    cluster_.Advance(Ms(600));
  }

  static constexpr PartitionId kTopic{TopicId(7), 0};
  ShardCluster cluster_;
};

TEST_F(SoundnessJudgeTest, TheFirstRecordAfterALongRestStallsNobody) {
  cluster_.Advance(Ms(60'000));
  EXPECT_FALSE(cluster_.shard(1).KnowsDegradedNode());
  const auto committed = cluster_.Append(kTopic);
  for (int i = 0; i < 50; ++i) {
    cluster_.Advance(Ms(1));
    for (int32_t node = 1; node <= 3; ++node) ASSERT_EQ(Of(node), Soundness::kSound) << node;
  }
  EXPECT_TRUE(*committed);
}

TEST_F(SoundnessJudgeTest, AVoterWithoutRoomIsWeakAlthoughItLacksNothing) {
  for (const DiskRoom room : {DiskRoom::kLow, DiskRoom::kNone}) {
    cluster_.SetDiskRoom(3, room);
    cluster_.Advance(Ms(600));
    EXPECT_EQ(Of(3), Soundness::kNoRoom);
    EXPECT_EQ(Of(2), Soundness::kSound);
    EXPECT_TRUE(cluster_.shard(1).KnowsDegradedNode());
  }
  cluster_.SetDiskRoom(3, DiskRoom::kPlenty);
  cluster_.Advance(Ms(600));
  EXPECT_EQ(Of(3), Soundness::kSound);
}

TEST_F(SoundnessJudgeTest, AVoterThatAsksAndGetsNoRecordStallsWithALagOfOne) {
  cluster_.SetTap([](const LaneRequest& request, LaneResponse* response) {
    return request.envelope.from.key.id != NodeId(3) ||
           !std::holds_alternative<FetchAnswer>(response->body);
  });
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, AppendResult::Outcome::kCommitted);
  cluster_.Advance(Ms(10'000));
  bool stalled = false;
  for (int i = 0; i < 100; ++i) {
    cluster_.Advance(Ms(100));
    ASSERT_NE(Of(3), Soundness::kSound);
    stalled = stalled || Of(3) == Soundness::kStalled;
  }
  EXPECT_TRUE(stalled);
  cluster_.SetTap([](const LaneRequest&, LaneResponse*) { return true; });
  cluster_.Advance(Ms(10'000));
  EXPECT_EQ(Of(3), Soundness::kSound);
}

TEST_F(SoundnessJudgeTest, ACutCountsOnlyIfAVoterThatIsHeardReportsIt) {
  TellCut(4, 3);
  EXPECT_EQ(Of(3), Soundness::kSound);
  TellCut(2, 3);
  EXPECT_EQ(Of(3), Soundness::kUnreachable);
  EXPECT_EQ(Of(2), Soundness::kSound);
  cluster_.Stop(2);
  cluster_.Advance(Ms(5000));
  EXPECT_EQ(Of(2), Soundness::kSilent);
  EXPECT_EQ(Of(3), Soundness::kSound);
}

TEST_F(SoundnessJudgeTest, AFollowerThatAccusesAllOthersIsBlamedItself) {
  cluster_.Advance(Ms(5000));
  CutsCall call;
  for (const int32_t to : {1, 3}) call.cuts.emplace(NodeId(2), NodeId(to));
  ASSERT_TRUE(cluster_.shard(1).Post(ShardCall(call)));
  cluster_.Advance(Ms(600));
  EXPECT_EQ(Of(1), Soundness::kSound);
  EXPECT_EQ(Of(2), Soundness::kUnreachable);
  EXPECT_EQ(Of(3), Soundness::kSound);
}

TEST(RestartedVotersTest, CutsFromTheirDowntimeDoNotCountAgainstTheVoterThatStayed) {
  constexpr PartitionId kTopic{TopicId(7), 0};
  for (const bool restart : {true, false}) {
    SCOPED_TRACE(restart ? "restart" : "network outage");
    ShardCluster cluster(5, ShardConfig());
    cluster.Birth(kTopic, 0, /*voters=*/5);
    cluster.Advance(Ms(10'000));
    ASSERT_EQ(cluster.LeaderOf(kTopic), 1);
    CutsCall call;
    for (const int32_t node : {4, 5}) {
      call.cuts.emplace(NodeId(2), NodeId(node));
      if (restart) {
        cluster.Kill(node);
      } else {
        cluster.Cut(node, 1);
      }
    }
    ASSERT_TRUE(cluster.shard(1).Post(ShardCall(call)));
    cluster.Advance(Ms(10'000));
    cluster.Heal();
    if (restart) {
      for (const int32_t node : {4, 5}) cluster.Restart(node);
    }
    const auto unreachable = [&] {
      std::vector<int32_t> nodes;
      for (const auto& [id, soundness] : cluster.shard(1).JudgeVoters(kTopic)) {
        if (soundness == Soundness::kUnreachable) nodes.push_back(id.value());
      }
      return nodes;
    };
    cluster.Advance(Ms(4500));
    EXPECT_EQ(unreachable(), std::vector({4, 5}));
    // Cuts that outlast the return are the caller's fault.
    cluster.Advance(Ms(10'000));
    EXPECT_EQ(unreachable(), std::vector({2}));
  }
}

}  // namespace
}  // namespace quorum::shard
