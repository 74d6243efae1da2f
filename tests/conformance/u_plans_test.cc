// Group U of the conformance list on whole shards: the voters of a partition follow a plan. The
// fixture plays the catalog.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/digest.h"
#include "base/ids.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "service/raft/voter_plan.h"
#include "service/shard/api/client_calls.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {
namespace {

using Ids = std::vector<int32_t>;
using Reason = raft::PlanWait::Kind;
using testing::ElementsAre;
using testing::HasSubstr;

// For example "124".
std::string NameOf(const VoterSet& voters) {
  std::string name;
  for (const Voter& voter : voters) name += std::to_string(voter.key.id.value());
  return name;
}

class Plans : public StartFixture {
 protected:
  void BeginWith(int32_t voters, Kind kind = Kind::kNone) {
    nodes_ = 5;
    voters_ = voters;
    Begin(kind);
    for (int32_t node = 1; node <= voters; ++node) plan_.assignment.push_back(Key(node));
  }

  // Makes a newer plan, and creates its replicas. No node knows the plan yet.
  void Prepare(const Ids& nodes) {
    std::vector<ReplicaKey> leaving = std::exchange(plan_.assignment, {});
    leaving.insert(leaving.end(), plan_.leaving.begin(), plan_.leaving.end());
    for (const int32_t node : nodes) {
      plan_.assignment.push_back(Key(node));
      leaving.erase(std::remove(leaving.begin(), leaving.end(), Key(node)), leaving.end());
      if (cluster_->Runs(node) && cluster_->shard(node).Find(kLog) == nullptr) Create(node);
    }
    plan_.leaving = leaving;
    plan_.version = plan_.version + 10;
  }

  void Tell(int32_t node, const raft::VoterPlan& plan) {
    ASSERT_TRUE(cluster_->shard(node).Post(PlanCall{kLog, plan}));
    Wait(Duration::zero());
  }

  void Assign(const Ids& nodes) {
    Prepare(nodes);
    for (int32_t node = 1; node <= nodes_; ++node) {
      if (cluster_->Runs(node)) Tell(node, plan_);
    }
  }

  void Revive(int32_t node) {
    Restart(node);
    Tell(node, plan_);
  }

  PartitionDescription Plan(int32_t node) const { return cluster_->shard(node).DescribePlan(kLog); }

  bool IsDone() const {
    const int32_t leader = cluster_->LeaderOf(kLog);
    return leader != 0 && Plan(leader).plan_done && Plan(leader).plan_version == plan_.version;
  }
  [[nodiscard]] bool Finishes(Duration limit = 10 * kSecond) {
    return Until([this] { return IsDone(); }, limit);
  }

  std::optional<Reason> WhyItWaits() {
    const std::optional<raft::PlanWait> wait = Plan(Leader()).plan_wait;
    return wait.has_value() ? std::optional(wait->kind) : std::nullopt;
  }

  std::string Voters(int32_t node) const { return NameOf(Replica(node).voters().Latest()); }

  // The sets in the log of a node, without the records that only confirm a version.
  std::vector<std::string> Sets(int32_t node) const {
    std::vector<std::string> sets;
    for (const auto& entry : Replica(node).voters().entries()) sets.push_back(NameOf(entry.second));
    sets.erase(std::unique(sets.begin(), sets.end()), sets.end());
    return sets;
  }

  // These nodes go on fetching, but get no records.
  void StarveAll(const Ids& nodes) {
    TapFetches([nodes](int32_t to, FetchAnswerEntry* entry) {
      if (std::count(nodes.begin(), nodes.end(), to) == 0 || entry->batches.empty()) return;
      entry->batches.clear();
      entry->damaged = true;
    });
  }

  ElectionState Bury(int32_t node) {
    using Tombstone = std::optional<ElectionState>;
    return Await(Post<Tombstone>(node, BuryCall{})).value();
  }

  void ExpectRecordsAtLeader() {
    Wait(Ms(100));
    Reader reader;
    CatchUp(Leader(), &reader);
    EXPECT_TRUE(reader.table == table_);
  }

  raft::VoterPlan plan_;
};

TEST_F(Plans, C192_LeaderHandsOverAndItsSuccessorRemovesIt) {
  BeginWith(3);
  Assign({4, 2, 3});
  ASSERT_TRUE(Finishes(kSecond));
  ASSERT_EQ(Leader(), 4);
  EXPECT_THAT(Sets(4), ElementsAre("123", "1234", "234"));
  const raft::Replica& leader = Replica(4);
  EXPECT_EQ(leader.log().epochs().EpochAt(*leader.voters().LatestOffset()), Epoch(2));
}

// The parameter is the time in milliseconds between the plan and the end of the old leader.
class DeathInHandOver : public Plans, public testing::WithParamInterface<int> {};

TEST_P(DeathInHandOver, C192_TheOtherOfTwoVotersLeadsOrWaitsForItsReturn) {
  BeginWith(2);
  Fill(3);
  Assign({2});
  Wait(Ms(GetParam()));
  EXPECT_TRUE(Voters(1) == "12" || IsDone()) << "the old leader holds its uncommitted removal";
  cluster_->Kill(1);
  Wait(10 * kSecond);
  if (!IsDone()) {
    EXPECT_EQ(Voters(2), "12");
    Revive(1);
    ASSERT_TRUE(Finishes(20 * kSecond));
  }
  EXPECT_EQ(Leader(), 2);
  ExpectRecordsAtLeader();
}

INSTANTIATE_TEST_SUITE_P(EachMillisecond, DeathInHandOver, testing::Range(0, 24));

TEST_F(Plans, C194_RemovedVoterBlocksNoElectionAfterItsLeaderDies) {
  BeginWith(4);
  StarveAll({2, 3});
  Assign({1, 2, 3});
  Wait(Ms(200));
  ASSERT_EQ(Voters(1), "123");
  EXPECT_EQ(End(4), End(2));
  cluster_->Stop(1);
  Untap();
  ASSERT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) != 0; }, 5 * kSecond));
  Revive(1);
  EXPECT_TRUE(Finishes());
}

TEST_F(Plans, C195_AddedVoterThatHasNotReadItsAdditionCompletesTheMajority) {
  BeginWith(3);
  Create(4);
  Wait(kSecond);
  StarveAll({4});
  // With a record that confirms the plan, replica 4 would never catch up.
  Prepare({1, 2, 3, 4});
  Tell(4, plan_);
  Wait(Ms(100));
  for (const int32_t node : {1, 2, 3}) Tell(node, plan_);
  ASSERT_TRUE(Finishes());
  ASSERT_EQ(Voters(4), "123");
  cluster_->Stop(1);
  Untap();
  EXPECT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) != 0; }, 5 * kSecond));
}

TEST_F(Plans, C196_DeadVoterLeavesBeforeItsReplacementJoins) {
  BeginWith(3);
  cluster_->Stop(3);
  Wait(3 * kSecond);
  Assign({1, 2, 4});
  ASSERT_TRUE(Finishes());
  EXPECT_THAT(Sets(1), ElementsAre("123", "12", "124"));
}

TEST_F(Plans, C197_NewerPlanReplacesTheOlderOneAfterTheRunningStep) {
  BeginWith(3);
  Assign({1, 2, 4});
  ASSERT_TRUE(Until([&] { return Voters(1) == "1234"; }));
  ASSERT_TRUE(Plan(1).pending_change.has_value());
  EXPECT_EQ(Plan(1).pending_change->replica, Key(4));
  EXPECT_TRUE(Plan(1).pending_change->added);
  EXPECT_EQ(NameOf(Plan(1).committed_voters.value()), "123");
  Assign({1, 3, 4});
  ASSERT_TRUE(Finishes());
  EXPECT_THAT(Sets(1), ElementsAre("123", "1234", "134"));
  EXPECT_FALSE(Plan(1).pending_change.has_value());
}

TEST_F(Plans, C197_CancelledPlanLeavesTheVotersAsTheyWere) {
  BeginWith(3);
  cluster_->Stop(4);
  Assign({1, 2, 4});
  Wait(5 * kSecond);
  EXPECT_EQ(Plan(1).plan_wait_text, "catching up: node 4");
  Assign({1, 2, 3});
  ASSERT_TRUE(Finishes());
  EXPECT_THAT(Sets(1), ElementsAre("123"));
  EXPECT_EQ(Plan(1).plan_wait_text, "");
}

TEST_F(Plans, C197_RepeatedPlanAndOlderPlanWriteNothing) {
  BeginWith(3);
  const raft::VoterPlan first = plan_;
  Assign({1, 2, 3, 4});
  ASSERT_TRUE(Finishes());
  const Offset end = End(1);
  Tell(1, plan_);
  Tell(1, first);
  Wait(5 * kSecond);
  EXPECT_EQ(End(1), end);
  EXPECT_TRUE(IsDone());
}

TEST_F(Plans, C197_LeaderWithAnOldCatalogWaitsAndGoesOnWithTheNewOne) {
  BeginWith(3);
  Tell(2, plan_);
  cluster_->Stop(5);
  Prepare({1, 2, 3, 4, 5});
  for (const int32_t node : {1, 3, 4}) Tell(node, plan_);
  ASSERT_TRUE(Until([&] { return Voters(2) == "1234"; }));
  HandOver(2);
  Wait(5 * kSecond);
  EXPECT_EQ(Voters(2), "1234");
  EXPECT_EQ(WhyItWaits(), Reason::kCatalogBehind);
  Restart(5);
  Create(5);
  for (const int32_t node : {2, 5}) Tell(node, plan_);
  EXPECT_TRUE(Finishes());
}

TEST_F(Plans, C132_NextLeaderMakesAChangeAgainThatWasLost) {
  BeginWith(3);
  StarveAll({2, 3});
  Assign({1, 2});
  Wait(Ms(100));
  ASSERT_EQ(Voters(1), "12");
  cluster_->Kill(1);
  Untap();
  // Neither 2 nor 3 can go on alone: without 1 the new set would have no majority.
  Wait(10 * kSecond);
  EXPECT_EQ(Voters(Leader()), "123");
  EXPECT_EQ(WhyItWaits(), Reason::kNoSpareMajority);
  Revive(1);
  ASSERT_TRUE(Finishes());
  ExpectInStep(1);
  EXPECT_TRUE(Replica(1).voters().entries() == Replica(2).voters().entries());
}

// The parameter says whether the returning replica keeps its promised end. Without it the test
// shows that the danger is real.
class Return : public Plans, public testing::WithParamInterface<bool> {};

TEST_P(Return, C199_ReturningReplicaElectsNoVoterOfAnOldSet) {
  BeginWith(3);
  cluster_->Stop(3);
  Assign({1, 4});
  ASSERT_TRUE(Finishes());
  ASSERT_TRUE(Until([&] { return Plan(2).released; }));
  ElectionState tombstone = Bury(2);
  if (!GetParam()) tombstone.promised_end.reset();
  for (const int32_t old : {2, 3}) {
    for (const int32_t present : {1, 4}) {
      cluster_->Cut(old, present);
      cluster_->Cut(present, old);
    }
  }
  Create(2, tombstone);
  Restart(3);
  Wait(10 * kSecond);
  Restart(2);
  Wait(10 * kSecond);
  EXPECT_TRUE(Replica(1).is_ready_leader());
  EXPECT_EQ(Replica(3).is_ready_leader(), !GetParam());
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutPromise, Return, testing::Bool());

TEST_F(Plans, C199_ReturningReplicaBecomesAVoterAgain) {
  BeginWith(3);
  Fill(3);
  Assign({1, 2});
  ASSERT_TRUE(Until([&] { return Plan(3).released; }));
  Create(3, Bury(3));
  Assign({1, 2, 3});
  ASSERT_TRUE(Finishes());
  Assign({3});
  ASSERT_TRUE(Finishes());
  EXPECT_THAT(Sets(3), ElementsAre("123", "12", "123", "13", "3"));
  ExpectRecordsAtLeader();
}

TEST_F(Plans, C233_NoAppendIsLostOrUnknownFromOneToFiveVotersAndBack) {
  BeginWith(1);
  std::map<std::string, Pending<AppendResult>> appends;
  Offset committed;
  MonoTime committed_at = cluster_->now();
  for (const Ids& nodes : std::vector<Ids>{{1, 2, 3}, {1, 2, 3, 4, 5}, {3, 4, 5}, {2}}) {
    Assign(nodes);
    ASSERT_TRUE(Until(
        [&] {
          const int32_t leader = cluster_->LeaderOf(kLog);
          if (leader == 0) return false;
          const std::string key = std::to_string(appends.size());
          appends[key] = Post<AppendResult>(leader, AppendOf(key, "value"));
          if (std::exchange(committed, Replica(leader).committed()) != committed) {
            EXPECT_LE(cluster_->now() - std::exchange(committed_at, cluster_->now()), Ms(100));
          }
          return IsDone();
        },
        5 * kSecond));
  }
  for (const auto& [key, append] : appends) {
    const AppendResult::Outcome outcome = Await(append).outcome;
    EXPECT_NE(outcome, AppendResult::Outcome::kUnknown) << key;
    if (outcome == AppendResult::Outcome::kCommitted) table_[key] = "value";
  }
  EXPECT_EQ(Replica(2).election().epoch, Epoch(3)) << "one election for each hand-over";
  EXPECT_GT(table_.size(), appends.size() / 2);
  ExpectRecordsAtLeader();
}

TEST_F(Plans, C233_GentleResignationLeavesNoOutcomeUnknown) {
  BeginWith(3);
  const auto append = Post<AppendResult>(1, AppendOf("a", "b"));
  ResignCall call{kLog, Key(3), [](raft::RaftError, const LeaderHint&) {}};
  ASSERT_TRUE(cluster_->shard(1).Post(std::move(call)));
  EXPECT_EQ(Await(append).outcome, AppendResult::Outcome::kCommitted);
  EXPECT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) == 3; }, Ms(100)));
}

TEST_F(Plans, C233_HandOverThatFailsTenTimesIsReportedAndTriedAgainLater) {
  BeginWith(2);
  StarveAll({2});
  (void)Post<AppendResult>(1, AppendOf("a", "b"));
  Assign({2});
  Wait(20 * kSecond);
  EXPECT_EQ(WhyItWaits(), Reason::kHandingOver);
  ASSERT_TRUE(Until([&] { return WhyItWaits() == Reason::kStuck; }));
  Untap();
  EXPECT_TRUE(Finishes(2 * kMinute));
}

TEST_F(Plans, C207_ReplicaThatOnlyTheLeaderReachesIsNotAdded) {
  BeginWith(3);
  cluster_->Cut(2, 4);
  cluster_->Cut(3, 4);
  Assign({1, 2, 3, 4});
  Wait(20 * kSecond);
  EXPECT_EQ(Voters(1), "123");
  EXPECT_THAT(Plan(1).plan_wait_text, HasSubstr("unreachable from 2, 3"));
  cluster_->Heal();
  EXPECT_TRUE(Finishes());
}

TEST_F(Plans, C189_ReplicaOfARestoredPartitionIsAddedOnlyWithTheImage) {
  origin_ = OffsetAndEpoch{Offset(500), Epoch(7)};
  BeginWith(3, Kind::kSnapshot);
  UploadCall upload;
  upload.bytes = std::string(1'000, 'x');
  upload.image = ImageId{ImageKind::kRestored, Offset(500), 1'000, DigestOf(upload.bytes)};
  upload.deadline = cluster_->now() + 30 * kSecond;
  ASSERT_TRUE(Await(Post<StartResult>(1, upload)).adopted);
  Wait(kSecond);
  TapPieces([](const SnapshotEntry&, SnapshotPiece*) { return false; });
  Assign({1, 2, 4});
  Wait(20 * kSecond);
  EXPECT_EQ(Voters(1), "123");
  EXPECT_EQ(WhyItWaits(), Reason::kCatchingUp);
  Untap();
  ASSERT_TRUE(Finishes(kMinute));
  EXPECT_EQ(ImageBytes(4), upload.bytes);
  EXPECT_THAT(Sets(1), ElementsAre("123", "1234", "124"));
}

TEST_F(Plans, C234_SetAndVersionSurviveTrimRestartAndSnapshot) {
  BeginWith(3, Kind::kCompact);
  Assign({1, 2, 4});
  ASSERT_TRUE(Finishes());
  const VoterSet voters = Replica(1).voters().Latest();
  const Offset record = *Replica(1).voters().LatestOffset();
  Fill(50);
  for (const int32_t node : {1, 2, 4}) {
    ExpectInStep(node);
    ASSERT_GT(Start(node), record);
  }
  cluster_->Stop(3);
  for (const int32_t node : {1, 2, 4}) Restart(node);
  Create(5);
  Tell(5, plan_);
  ExpectInStep(5);
  ASSERT_EQ(Seen(5).installations, 1);
  Restart(5);
  for (const int32_t node : {1, 2, 4, 5}) EXPECT_EQ(Replica(node).voters().Latest(), voters);
  Assign({5, 2, 4});
  EXPECT_TRUE(Finishes());
  ExpectRecordsAtLeader();
}

TEST_F(Plans, C235_RemovedVoterIsReleasedOnlyAfterItHasReadTheCommit) {
  BeginWith(3);
  StarveAll({3});
  Assign({1, 2});
  ASSERT_TRUE(Finishes());
  Wait(kSecond);
  for (const int32_t node : {1, 2, 3}) EXPECT_FALSE(Plan(node).released) << node;
  Untap();
  ASSERT_TRUE(Until([&] { return Plan(3).released; }));
  Prepare({1, 2, 3});
  Tell(3, plan_);
  EXPECT_FALSE(Plan(3).released) << "it is assigned again";
}

// The leader still follows the plan that assigns the replica, and may add it at any moment.
TEST_F(Plans, C235_ReplicaOfACancelledPlanIsReleasedOnlyAfterTheLeaderKnowsThat) {
  BeginWith(3);
  cluster_->Cut(2, 4);
  cluster_->Cut(3, 4);
  Assign({1, 2, 3, 4});
  Wait(kSecond);
  Prepare({1, 2, 3});
  Tell(4, plan_);
  Wait(5 * kSecond);
  EXPECT_FALSE(Plan(4).released);
  Tell(1, plan_);
  EXPECT_TRUE(Until([&] { return Plan(4).released; }, kSecond));
}

// Node 2 has the whole log, so it can become a voter before it has downloaded the uploaded image.
class LastCopyOfImage : public Plans {
 protected:
  // `answer` changes each piece of the image that node 2 asks for.
  void MoveToNode2(std::function<bool(const SnapshotEntry&, SnapshotPiece*)> answer) {
    BeginWith(1, Kind::kSnapshot);
    UploadCall upload;
    upload.producer = Bind();
    Fill(30);
    Prepare({2});
    ASSERT_TRUE(Until([&] { return End(2) == End(1); }));
    TapPieces(std::move(answer));
    upload.bytes = bytes_;
    upload.image = ImageId{ImageKind::kUpload, Offset(25), bytes_.size(), DigestOf(bytes_)};
    upload.deadline = cluster_->now() + 30 * kSecond;
    ASSERT_TRUE(Await(Post<StartResult>(1, upload)).adopted);
    for (const int32_t node : {1, 2}) Tell(node, plan_);
    ASSERT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) == 2; }));
  }

  const std::string bytes_ = std::string(1'000, 'x');
};

TEST_F(LastCopyOfImage, ItsHolderIsRemovedOnlyAfterTheLeaderHasDownloadedIt) {
  ASSERT_NO_FATAL_FAILURE(MoveToNode2([](const SnapshotEntry&, SnapshotPiece*) { return false; }));
  Wait(kMinute);
  EXPECT_EQ(Voters(2), "12");
  Untap();
  ASSERT_TRUE(Finishes(kMinute));
  EXPECT_EQ(ImageBytes(2), bytes_);
}

TEST_F(LastCopyOfImage, IfNobodyHasItTheMoveStillEnds) {
  ASSERT_NO_FATAL_FAILURE(MoveToNode2([](const SnapshotEntry&, SnapshotPiece* piece) {
    piece->error = SnapshotError::kSnapshotNotFound;
    piece->bytes = {};
    return true;
  }));
  EXPECT_FALSE(Finishes(5 * config_.raft.fetch_timeout)) << "node 1 may still be downloading it";
  EXPECT_TRUE(Finishes(kMinute));
}

}  // namespace
}  // namespace quorum::shard
