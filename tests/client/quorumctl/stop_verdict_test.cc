#include "client/quorumctl/cluster/stop_verdict.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace quorum::client::quorumctl {
namespace {

class StopVerdictTest : public testing::Test {
 protected:
  // Adds a partition that is assigned to its voters.
  StatusRow& Add(const std::vector<int32_t>& voters) {
    StatusRow& row = rows_.emplace_back();
    row.partition = {"t", static_cast<uint32_t>(rows_.size() - 1)};
    for (const int32_t node : voters) {
      row.quorum.add_target_replicas()->set_node_id(node);
      auto* voter = row.quorum.add_current_voters();
      voter->set_node_id(node);
      voter->set_soundness(v1::SOUNDNESS_SOUND);
    }
    return row;
  }

  // The nodes without an entry in `states` stay. The controller hears those in `heard_`.
  StopVerdict Judge(int32_t self, const PeerStopStates& states = {}) const {
    ClusterDescription cluster;
    PeerStopStates neighbours = states;
    for (int32_t node = 1; node <= size_; ++node) {
      cluster.add_nodes()->set_node_id(node);
      cluster.mutable_nodes(node - 1)->set_live(node == heard_);
      if (node != self) neighbours.emplace(node, PeerStopState::kStays);
    }
    return JudgeStop(self, cluster, rows_, {neighbours, unauthorized_});
  }

  bool MayStop(int32_t self, const PeerStopStates& states = {}) const {
    return Judge(self, states).partitions.empty();
  }

  int32_t size_ = 3;
  int32_t heard_ = 0;
  std::set<int32_t> unauthorized_;
  std::vector<StatusRow> rows_;
};

TEST_F(StopVerdictTest, ANodeThatIsDown_CountsBeforeItsLeadersNotice) {
  Add({1, 2, 3});
  EXPECT_TRUE(MayStop(1));
  EXPECT_EQ(Judge(1, {{3, PeerStopState::kDown}}).why,
            "t:0 would lose the majority, because node 3 does not answer");
}

TEST_F(StopVerdictTest, AVoterThatCatchesUp_DoesNotCountAndMayStopItself) {
  Add({1, 2, 3}).quorum.mutable_current_voters(2)->set_soundness(v1::SOUNDNESS_REFILLING);
  EXPECT_THAT(Judge(1).why, testing::HasSubstr("node 3 has not caught up"));
  EXPECT_TRUE(MayStop(3, {{1, PeerStopState::kDown}}));
}

TEST_F(StopVerdictTest, WeakVoters_MayStopOneAtATime) {
  StatusRow& row = Add({1, 2, 3});
  for (const int i : {1, 2})
    row.quorum.mutable_current_voters(i)->set_soundness(v1::SOUNDNESS_NO_ROOM);
  EXPECT_FALSE(MayStop(1));
  EXPECT_TRUE(MayStop(2));
  EXPECT_FALSE(MayStop(2, {{3, PeerStopState::kDown}}));
}

TEST_F(StopVerdictTest, OfTwoStops_TheHigherNodeGoesFirstUnlessTheLowerHasBegun) {
  Add({1, 2, 3});
  EXPECT_TRUE(MayStop(2, {{1, PeerStopState::kWantsToStop}}));
  EXPECT_FALSE(MayStop(1, {{2, PeerStopState::kWantsToStop}}));
  EXPECT_FALSE(MayStop(2, {{1, PeerStopState::kStops}}));
}

TEST_F(StopVerdictTest, FiveVoters_LetTwoNodesGo) {
  size_ = 5;
  Add({1, 2, 3, 4, 5});
  Add({3, 4, 5});
  EXPECT_TRUE(MayStop(1, {{5, PeerStopState::kStops}}));
  EXPECT_THAT(Judge(1, {{4, PeerStopState::kDown}, {5, PeerStopState::kStops}}).partitions,
              testing::ElementsAre("t:0"));
}

TEST_F(StopVerdictTest, AllNodesStop_NobodyWaits) {
  Add({1, 2, 3});
  EXPECT_TRUE(MayStop(1, {{2, PeerStopState::kWantsToStop}, {3, PeerStopState::kDown}}));
  EXPECT_FALSE(MayStop(1, {{2, PeerStopState::kDown}, {3, PeerStopState::kDown}}))
      << "it still has a leader";
  heard_ = 3;
  EXPECT_FALSE(MayStop(1, {{2, PeerStopState::kWantsToStop}, {3, PeerStopState::kDown}}));
}

TEST_F(StopVerdictTest, AnUnauthorizedNotice_OnlyDelays) {
  Add({1, 2, 3});
  unauthorized_ = {2};
  for (const PeerStopState claimed : {PeerStopState::kWantsToStop, PeerStopState::kStops}) {
    EXPECT_FALSE(MayStop(1, {{2, claimed}}));
    EXPECT_FALSE(MayStop(1, {{2, claimed}, {3, PeerStopState::kDown}}));
    EXPECT_FALSE(MayStop(1, {{2, claimed}, {3, PeerStopState::kWantsToStop}}));
  }
}

TEST_F(StopVerdictTest, SmallPartitionsAndClusters_DoNotWait) {
  Add({1});
  Add({1, 2});
  EXPECT_THAT(Judge(1).why, testing::HasSubstr("except 2 with one or two replicas"));
  size_ = 2;
  Add({1, 2, 3});
  EXPECT_TRUE(MayStop(1));
}

TEST_F(StopVerdictTest, ASmallPartitionThatMovesAway_IsWaitedFor) {
  Add({1}).quorum.mutable_target_replicas(0)->set_node_id(2);
  EXPECT_THAT(Judge(1).why, testing::HasSubstr("a reassignment is in progress"));
}

TEST_F(StopVerdictTest, WithoutALeader_OnlyAPossibleMajorityIsWaitedFor) {
  size_ = 4;
  Add({1, 2, 3}).state = StatusRow::State::kLeaderless;
  EXPECT_TRUE(MayStop(1));
  EXPECT_FALSE(MayStop(1, {{3, PeerStopState::kDown}}));
  EXPECT_TRUE(MayStop(4, {{3, PeerStopState::kDown}}));
  EXPECT_TRUE(MayStop(1, {{2, PeerStopState::kDown}, {3, PeerStopState::kDown}}));
}

TEST_F(StopVerdictTest, OnlyANodeAboveThreeBehindAHigherOne_Drains) {
  size_ = 5;
  Add({1, 4, 5});
  EXPECT_TRUE(Judge(4, {{5, PeerStopState::kDown}}).drain);
  EXPECT_FALSE(Judge(4, {{5, PeerStopState::kWantsToStop}}).drain);
  EXPECT_FALSE(Judge(5, {{4, PeerStopState::kDown}}).drain);
  EXPECT_FALSE(Judge(1, {{5, PeerStopState::kDown}}).drain);
}

}  // namespace
}  // namespace quorum::client::quorumctl
