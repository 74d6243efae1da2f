// Each way in which a leader is asked to go lets its appends commit first.

#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "tests/conformance/start_fixture.h"

namespace quorum::shard {
namespace {

class HandOverTest : public StartFixture {
 protected:
  // Asks node 1 to go while it has appends in flight, and returns the next leader.
  int32_t LeaveDuringAppends(ShardCall call) {
    std::vector<Pending<AppendResult>> appends(8);
    for (auto& append : appends) append = Post<AppendResult>(1, AppendOf("key", "value"));
    Wait(Duration::zero());
    EXPECT_TRUE(cluster_->shard(1).Post(std::move(call)));
    for (const auto& append : appends) {
      EXPECT_EQ(Await(append).outcome, AppendResult::Outcome::kCommitted);
    }
    EXPECT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) > 1; }, Ms(200)));
    return cluster_->LeaderOf(kLog);
  }

  raft::RaftError Elect(int32_t node) {
    std::optional<raft::RaftError> answer;
    const auto done = [&answer](raft::RaftError error, const LeaderHint&) { answer = error; };
    EXPECT_TRUE(cluster_->shard(1).Post(ResignCall{kLog, Key(node), done}));
    EXPECT_TRUE(Until([&] { return answer.has_value(); }));
    return answer.value();
  }
};

TEST_F(HandOverTest, AnElectionLeavesNoUnknownOutcome) {
  Begin(Kind::kNone);
  EXPECT_EQ(LeaveDuringAppends(ResignCall{kLog, Key(3), [](raft::RaftError, const LeaderHint&) {}}),
            3);
}

TEST_F(HandOverTest, AStopLeavesNoUnknownOutcome) {
  Begin(Kind::kNone);
  LeaveDuringAppends(ShutdownCall{[] {}});
}

TEST_F(HandOverTest, AFullDiskLeavesNoUnknownOutcome) {
  Begin(Kind::kNone);
  Fill(1);
  Wait(kSecond);
  LeaveDuringAppends(DiskRoomCall{DiskRoom::kLow});
}

TEST_F(HandOverTest, AStopEndsInTimeIfItsAppendsCannotCommit) {
  Begin(Kind::kNone);
  cluster_->Stop(2);
  cluster_->Stop(3);
  const auto append = Post<AppendResult>(1, AppendOf("key", "value"));
  Wait(Duration::zero());
  ASSERT_TRUE(cluster_->shard(1).Post(ShutdownCall{[] {}}));
  EXPECT_TRUE(Until([&] { return append->has_value(); }, config_.raft.fetch_timeout));
  EXPECT_EQ(Await(append).outcome, AppendResult::Outcome::kUnknown);
}

TEST_F(HandOverTest, AVoterWhoseFetchesWaitForLongIsElected) {
  config_.raft.fetch_max_wait = 4 * kSecond;
  config_.raft.fetch_timeout = 12 * kSecond;
  Begin(Kind::kNone);
  Wait(3'500 * Ms(1));
  EXPECT_EQ(Elect(2), raft::RaftError::kNone);
  EXPECT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) == 2; }, kSecond));
}

TEST_F(HandOverTest, ASilentOrFullVoterIsRefusedWithoutAPause) {
  Begin(Kind::kNone);
  cluster_->SetDiskRoom(3, DiskRoom::kNone);
  Wait(kSecond);
  EXPECT_EQ(Elect(3), raft::RaftError::kBrokerNotAvailable);
  cluster_->SetDiskRoom(3, DiskRoom::kPlenty);
  cluster_->Stop(2);
  Wait(5 * kSecond);
  EXPECT_EQ(Elect(2), raft::RaftError::kBrokerNotAvailable);
  EXPECT_FALSE(Replica(1).hands_over());
}

}  // namespace
}  // namespace quorum::shard
