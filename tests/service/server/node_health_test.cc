#include "service/server/health/node_health.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace quorum::server {
namespace {

class NodeHealthTest : public testing::Test {
 protected:
  static HealthInputs Settled() {
    HealthInputs inputs;
    inputs.caught_up = true;
    inputs.assigned = 5;
    inputs.in_step = 5;
    return inputs;
  }

  std::map<std::string, bool> said_;
  int messages_ = 0;
  NodeHealth health_{[this](const std::string& service, bool serving) {
    said_[service] = serving;
    ++messages_;
  }};
};

TEST_F(NodeHealthTest, ANewNodeIsLiveButNotReady) {
  EXPECT_FALSE(health_.Update(HealthInputs()));
  EXPECT_TRUE(said_.at(""));
  EXPECT_TRUE(said_.at("liveness"));
  EXPECT_TRUE(said_.at("startup"));
  EXPECT_FALSE(said_.at("readiness"));
  EXPECT_FALSE(said_.at("quorum.v1.LogService"));
  EXPECT_FALSE(said_.at("quorum.v1.AdminService"));
  EXPECT_TRUE(said_.at("quorum.v1.VoterService"));
  EXPECT_TRUE(said_.at("quorum.v1.ObserverService"));
  EXPECT_TRUE(said_.at("quorum.v1.NodeService"));
}

// The health service knows all names before the port opens, so that no probe gets "unknown name".
TEST_F(NodeHealthTest, NamesAreAllNamesThatArePublished) {
  (void)health_.Update(HealthInputs());
  (void)health_.Update(Settled());
  std::vector<std::string> said;
  for (const auto& [name, serving] : said_) said.push_back(name);
  EXPECT_EQ(NodeHealth::Names(), said);
}

TEST_F(NodeHealthTest, AStartWaitsUntilTheVotersHereAreSoundAndReached) {
  HealthInputs inputs = Settled();
  inputs.weak = 1;
  EXPECT_FALSE(health_.Update(inputs));
  inputs = Settled();
  inputs.not_reached_by.push_back(NodeId(2));
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_NE(health_.WhyNotReady().find("node 2 has not reached"), std::string::npos);
  EXPECT_TRUE(health_.Update(Settled()));
}

TEST_F(NodeHealthTest, ALastingWeaknessOrAFullDiskEndsReadinessButNotService) {
  EXPECT_TRUE(health_.Update(Settled()));
  HealthInputs inputs = Settled();
  inputs.weak = 4;
  inputs.weakness = raft::Soundness::kStalled;
  inputs.not_reached_by.push_back(NodeId(2));
  (void)health_.Update(inputs);
  EXPECT_TRUE(health_.ready());
  inputs.weak_for = NodeHealth::kWeakMax;
  (void)health_.Update(inputs);
  EXPECT_NE(health_.WhyNotReady().find("4; it is behind its leader"), std::string::npos);
  EXPECT_NE(health_.WhyNotReady().find("node 2 has not reached"), std::string::npos);
  inputs = Settled();
  inputs.disk_full = true;
  (void)health_.Update(inputs);
  EXPECT_FALSE(health_.ready());
  EXPECT_TRUE(said_.at("quorum.v1.AdminService"));
  (void)health_.Update(Settled());
  EXPECT_TRUE(health_.ready());
}

TEST_F(NodeHealthTest, ReadinessNeedsTheCatalogAndEveryReplica) {
  HealthInputs inputs = Settled();
  inputs.caught_up = false;
  EXPECT_FALSE(health_.Update(inputs));
  inputs = Settled();
  inputs.in_step = 4;
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_FALSE(health_.ready());
  EXPECT_TRUE(health_.Update(Settled()));
  EXPECT_TRUE(health_.ready());
  EXPECT_TRUE(said_.at("quorum.v1.LogService"));
}

TEST_F(NodeHealthTest, AVoterThatCatchesUpDelaysReadinessOnlyAtTheStart) {
  HealthInputs inputs = Settled();
  inputs.catching_up = 1;
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_FALSE(health_.ready());
  EXPECT_TRUE(said_.at("liveness"));
  EXPECT_TRUE(health_.Update(Settled()));
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_TRUE(health_.ready()) << "a replica that was created later does not count";
}

TEST_F(NodeHealthTest, AReplicaThatLagsForLongTakesReadinessAwayUntilItHasNearlyCaughtUp) {
  HealthInputs inputs = Settled();
  inputs.lag = NodeHealth::kLagOver + std::chrono::milliseconds(1);
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_FALSE(health_.ready()) << "the limit is lower at the start";
  inputs.lag = NodeHealth::kLagOver;
  EXPECT_TRUE(health_.Update(inputs));
  inputs.lag = NodeHealth::kLagMax;
  health_.Update(inputs);
  EXPECT_TRUE(health_.ready());
  inputs.lag = NodeHealth::kLagMax + std::chrono::milliseconds(1);
  health_.Update(inputs);
  EXPECT_FALSE(health_.ready());
  EXPECT_FALSE(said_.at("quorum.v1.LogService"));
  EXPECT_TRUE(said_.at("quorum.v1.VoterService"))
      << "other nodes must reach it while it catches up";
  inputs.lag = NodeHealth::kLagOver + std::chrono::milliseconds(1);
  health_.Update(inputs);
  EXPECT_FALSE(health_.ready()) << "readiness must not change back and forth";
  inputs.lag = NodeHealth::kLagOver;
  health_.Update(inputs);
  EXPECT_TRUE(health_.ready());
}

TEST_F(NodeHealthTest, ReplicasAssignedLaterDoNotAffectReadiness) {
  EXPECT_TRUE(health_.Update(Settled()));
  HealthInputs inputs = Settled();
  inputs.assigned = 6;
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_TRUE(health_.ready());
}

TEST_F(NodeHealthTest, ADrainEndsReadinessOnly) {
  health_.Update(Settled());
  HealthInputs inputs = Settled();
  inputs.draining = true;
  health_.Update(inputs);
  EXPECT_FALSE(said_.at("readiness"));
  EXPECT_FALSE(said_.at("quorum.v1.LogService"));
  EXPECT_TRUE(said_.at("liveness"));
  EXPECT_TRUE(said_.at("quorum.v1.VoterService"));
}

TEST_F(NodeHealthTest, ANodeThatDrainsNeverBecomesReady) {
  HealthInputs inputs = Settled();
  inputs.draining = true;
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_FALSE(health_.ready());
}

TEST_F(NodeHealthTest, ACatalogThatCannotBeReadEndsReadiness) {
  health_.Update(Settled());
  HealthInputs inputs = Settled();
  inputs.catalog_failed = true;
  health_.Update(inputs);
  EXPECT_FALSE(health_.ready());
  EXPECT_TRUE(health_.live());
}

TEST_F(NodeHealthTest, ALoopThatStandsStillEndsLiveness) {
  health_.Update(Settled());
  HealthInputs inputs = Settled();
  inputs.oldest_round = NodeHealth::kStandstill;
  health_.Update(inputs);
  EXPECT_FALSE(health_.live());
  EXPECT_FALSE(said_.at(""));
  EXPECT_FALSE(said_.at("readiness"));
  health_.Update(Settled());
  EXPECT_TRUE(said_.at(""));
  EXPECT_TRUE(said_.at("readiness"));
}

TEST_F(NodeHealthTest, AFaultOfTheNodeEndsReadinessAndIsNamed) {
  health_.Update(Settled());
  EXPECT_EQ(health_.WhyNotReady(), "");
  HealthInputs inputs = Settled();
  inputs.faults = {"orders:0 is quarantined here: a test"};
  health_.Update(inputs);
  EXPECT_FALSE(health_.ready());
  EXPECT_EQ(health_.WhyNotReady(), "orders:0 is quarantined here: a test\n");
  EXPECT_TRUE(said_.at("quorum.v1.LogService")) << "the other partitions are sound";
  health_.Update(Settled());
  EXPECT_TRUE(health_.ready());
}

TEST_F(NodeHealthTest, AStartWaitsForThePartitionsThatCannotSpareOneMoreNode) {
  HealthInputs inputs = Settled();
  inputs.margin.reset();
  EXPECT_FALSE(health_.Update(inputs)) << "no leader has reported yet";
  inputs.margin = HealthInputs::Margin{2, 0};
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_NE(health_.WhyNotReady().find("with one more node: 2;"), std::string::npos);
  EXPECT_TRUE(said_.at("quorum.v1.LogService"));
  EXPECT_TRUE(health_.Update(Settled()));
}

// Otherwise one lost disk would make all nodes unready, and clients would find no node.
TEST_F(NodeHealthTest, ANodeThatWasReadyStaysReadyIfOthersFail) {
  health_.Update(Settled());
  HealthInputs inputs = Settled();
  inputs.margin = HealthInputs::Margin{2, 2};
  health_.Update(inputs);
  EXPECT_TRUE(health_.ready());
  EXPECT_FALSE(health_.stoppable());
  EXPECT_NE(health_.WhyNotStoppable().find("when this node stops: 2;"), std::string::npos);
  inputs.margin.reset();
  health_.Update(inputs);
  EXPECT_TRUE(health_.ready());
  EXPECT_FALSE(health_.stoppable()) << "an unknown margin counts as no";
  health_.Update(Settled());
  EXPECT_TRUE(health_.stoppable());
  EXPECT_EQ(health_.WhyNotStoppable(), "");
}

TEST_F(NodeHealthTest, ANewDiskServesButIsReadyOnlyWithTheVotesOfTheOldOne) {
  HealthInputs inputs = Settled();
  inputs.replacing = 2;
  EXPECT_FALSE(health_.Update(inputs));
  EXPECT_NE(health_.WhyNotReady().find("the replaced disk yet: 2;"), std::string::npos);
  EXPECT_TRUE(said_.at("quorum.v1.LogService"));
  EXPECT_TRUE(health_.Update(Settled()));
  health_.Update(inputs);
  EXPECT_TRUE(health_.ready()) << "a partition that is healed later does not count";
}

TEST_F(NodeHealthTest, OnlyChangesArePublished) {
  health_.Update(Settled());
  const int first = messages_;
  health_.Update(Settled());
  EXPECT_EQ(messages_, first);
}

TEST_F(NodeHealthTest, ALoadingOrRefillingReplicaTakesReadinessButNotTheService) {
  for (const auto count : {&HealthInputs::loading, &HealthInputs::refilling}) {
    HealthInputs inputs = Settled();
    (void)health_.Update(inputs);
    EXPECT_TRUE(health_.ready());
    inputs.*count = 2;
    (void)health_.Update(inputs);
    EXPECT_FALSE(health_.ready());
    EXPECT_TRUE(said_.at("quorum.v1.LogService"));
  }
}

TEST_F(NodeHealthTest, OneAccuserEndsReadinessLaterThanTwo) {
  const auto stays_ready = [this](const std::vector<NodeId>& accusers, Duration time) {
    HealthInputs inputs = Settled();
    (void)health_.Update(inputs);
    inputs.weak = 1;
    inputs.weakness = raft::Soundness::kUnreachable;
    inputs.not_reached_by = accusers;
    inputs.weak_for = time;
    (void)health_.Update(inputs);
    return health_.ready();
  };
  EXPECT_TRUE(stays_ready({NodeId(2)}, NodeHealth::kWeakMax));
  EXPECT_FALSE(stays_ready({NodeId(2), NodeId(3)}, NodeHealth::kWeakMax));
  EXPECT_FALSE(stays_ready({NodeId(2)}, NodeHealth::kAccusedByOneMax));
}

TEST_F(NodeHealthTest, ALastingCutEndsOnlyTheConnectedCheck) {
  (void)health_.Update(HealthInputs());
  EXPECT_FALSE(said_.at("connected"));
  HealthInputs inputs = Settled();
  inputs.cut_off = "no peer";
  (void)health_.Update(inputs);
  EXPECT_TRUE(said_.at("connected"));
  const int before = messages_;
  inputs.now += NodeHealth::kCutOffMax;
  (void)health_.Update(inputs);
  EXPECT_FALSE(said_.at("connected"));
  EXPECT_EQ(messages_, before + 1);
  EXPECT_EQ(health_.WhyNotConnected(), "no peer\n");
  inputs.cut_off.clear();
  (void)health_.Update(inputs);
  EXPECT_TRUE(said_.at("connected"));
}

}  // namespace
}  // namespace quorum::server
