// Idle replicas rest without a timer and rely on their sessions. They must still notice in time
// when a peer falls silent.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <map>
#include <utility>
#include <vector>

#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

using raft::RoleKind;
using testing::IsEmpty;

const PartitionId kA = Id(10);
const PartitionId kB = Id(11);

// Follows node 2, which answers each Fetch after half a second with nothing new.
class RestingFollowerTest : public testing::Test {
 protected:
  RestingFollowerTest() { shard_.Follow({kA, kB}); }

  void KeepAlive(int answers) {
    for (int i = 0; i < answers; ++i) {
      SentRequest fetch = shard_.AwaitFetch(Key(2));
      shard_.Forget();
      shard_.Advance(Ms(500));
      shard_.Answer(&fetch, SessionAnswer(fetch, ++last_answer_, {}));
    }
  }

  ShardHarness shard_;
  uint64_t last_answer_ = 0;
};

TEST_F(RestingFollowerTest, ItsTimerIsGivenUpWhileTheLeaderAnswers) {
  KeepAlive(8);
  EXPECT_EQ(shard_.shard().resting_count(), 2u);
  KeepAlive(20);
  EXPECT_EQ(shard_.shard().resting_count(), 2u);
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kFollower);
}

TEST_F(RestingFollowerTest, ASilentLeaderIsNoticedInTime) {
  KeepAlive(8);
  shard_.Advance(Ms(1990));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kFollower);
  shard_.Advance(Ms(520));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kProspective);
  EXPECT_EQ(shard_.Replica(kB).role(), RoleKind::kProspective);
}

// The replica has given up its timer seconds ago. After the failure, its deadline must count from
// the last answer.
TEST_F(RestingFollowerTest, AFailedSessionDoesNotShortenTheFetchTimeout) {
  KeepAlive(20);
  SentRequest fetch = shard_.AwaitFetch(Key(2));
  shard_.Fail(&fetch);
  EXPECT_EQ(shard_.shard().resting_count(), 0u);
  shard_.Advance(Ms(1900));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kFollower);
  shard_.Advance(Ms(700));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kProspective);
}

TEST_F(RestingFollowerTest, AWithdrawalWakesOnlyItsReplica) {
  KeepAlive(8);
  SentRequest fetch = shard_.AwaitFetch(Key(2));
  FetchAnswerEntry marker;
  marker.partition = kA;
  marker.has_epoch = false;
  marker.header.error = raft::RaftError::kNotLeaderOrFollower;
  shard_.Answer(&fetch, SessionAnswer(fetch, ++last_answer_, {marker}));
  EXPECT_EQ(shard_.shard().resting_count(), 1u);
  shard_.Advance(Ms(1400));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kFollower);
}

// Leads kA, which nodes 2 and 3 follow with a request every 400 ms.
class RestingLeaderTest : public testing::Test {
 protected:
  RestingLeaderTest() {
    shard_.Lead(kA, VotersOf(3));
    for (const int32_t node : {2, 3}) (void)Fetch(node, {FetchAt(kA, 1, 2, 1, 2)});
  }

  Awaited<LaneResponse> Fetch(int32_t node, std::vector<FetchEntry> entries) {
    return shard_.Fetch(node, 1, ++requests_[node], std::move(entries));
  }

  void KeepAlive(int requests, std::initializer_list<int32_t> nodes = {2, 3}) {
    for (int i = 0; i < requests; ++i) {
      shard_.Advance(Ms(400));
      for (const int32_t node : nodes) (void)Fetch(node, {});
    }
  }

  ShardHarness shard_;
  std::map<int32_t, uint64_t> requests_;
};

TEST_F(RestingLeaderTest, ItsTimerIsGivenUpWhileAllItsVotersFollow) {
  KeepAlive(10);
  EXPECT_EQ(shard_.shard().resting_count(), 1u);
  shard_.Forget();
  KeepAlive(30);
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kLeader);
  EXPECT_THAT(shard_.SentOf<BeginBatch>(), IsEmpty());
}

TEST_F(RestingLeaderTest, AnAppendWakesItWithoutAnAnnouncementToItsVoters) {
  KeepAlive(30);
  ASSERT_EQ(shard_.shard().resting_count(), 1u);
  shard_.Forget();
  (void)shard_.Append(kA);
  EXPECT_EQ(shard_.shard().resting_count(), 0u);
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kLeader);
  EXPECT_THAT(shard_.SentOf<BeginBatch>(), IsEmpty());
}

TEST_F(RestingLeaderTest, ADescriptionIsCurrentAndDoesNotWakeIt) {
  KeepAlive(30);
  const uint64_t steps = shard_.shard().step_count();
  const PartitionDescription found = shard_.Describe(kA)->value();
  ASSERT_EQ(found.replicas.size(), 3u);
  for (const raft::ReplicaDescription& row : found.replicas) EXPECT_EQ(row.last_fetch, found.now);
  EXPECT_EQ(shard_.shard().resting_count(), 1u);
  EXPECT_EQ(shard_.shard().step_count(), steps);
}

TEST_F(RestingLeaderTest, ASilentVoterGetsAnAnnouncement) {
  KeepAlive(30);
  shard_.Forget();
  KeepAlive(5, {2});
  ASSERT_THAT(shard_.SentOf<BeginBatch>(), testing::Not(IsEmpty()));
  for (const SentRequest* begin : shard_.SentOf<BeginBatch>()) EXPECT_EQ(begin->to(), Key(3));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kLeader);
}

// If the silence woke the replica again and again, the harness would report an endless loop.
TEST_F(RestingLeaderTest, AnObserverThatFallsSilentDoesNotWakeIt) {
  (void)Fetch(9, {FetchAt(kA, 1, 2, 1, 2)});
  KeepAlive(30);
  EXPECT_EQ(shard_.shard().resting_count(), 1u);
}

TEST_F(RestingLeaderTest, ItResignsInTimeWhenAllVotersAreSilent) {
  KeepAlive(30);
  shard_.Advance(Ms(2900));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kLeader);
  shard_.Advance(Ms(200));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kResigned);
}

// The new sessions of the followers end the old ones. The leader must still count the signs of life
// from the old sessions.
TEST_F(RestingLeaderTest, ReplacedSessionsStillCountAsSignsOfLife) {
  KeepAlive(30);
  for (const int32_t node : {2, 3}) (void)shard_.Fetch(node, 2, 1, {FetchAt(Id(99), 1, 0, 0)});
  shard_.Advance(Ms(2800));
  EXPECT_EQ(shard_.Replica(kA).role(), RoleKind::kLeader);
}

}  // namespace
}  // namespace quorum::shard
