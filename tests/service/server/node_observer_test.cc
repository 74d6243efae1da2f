#include "service/server/health/node_observer.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "base/log_limit.h"
#include "service/server/process/exit.h"
#include "tests/service/server/fake_clock.h"

namespace quorum::server {
namespace {

constexpr PartitionId kPartition{TopicId(17), 2};
constexpr ReplicaKey kLeader{NodeId(3), DirectoryId{1, 1}};

raft::TraceEvent Transition(raft::RoleKind from, raft::RoleKind to) {
  raft::TraceEvent event;
  event.kind = raft::TraceKind::kTransition;
  event.epoch = Epoch(5);
  event.from = from;
  event.to = to;
  event.offset = Offset(98);
  event.reason = "a test";
  return event;
}

class NodeObserverTest : public testing::Test {
 protected:
  NodeObserverTest() {
    NodeObserver::Outputs outputs;
    outputs.topic_name = [](TopicId) { return std::string("orders"); };
    outputs.hints = &hints_;
    const std::string path = TracePath();
    std::remove(path.c_str());
    trace_ = TraceFile::Open(path, &clock_).value();
    trace_->SetProcess(NodeId(1), Incarnation(4));
    outputs.trace = trace_.get();
    observer_ = std::make_unique<NodeObserver>(&stats_, &clock_, std::move(outputs));
  }

  static std::string TracePath() { return absl::StrCat(getenv("TEST_TMPDIR"), "/trace"); }

  static std::string Trace() {
    std::ostringstream text;
    text << std::ifstream(TracePath()).rdbuf();
    return text.str();
  }

  // The log lines that `run` writes.
  template <typename Run>
  static std::string LogOf(const Run& run) {
    const bool before = FLAGS_logtostderr;
    FLAGS_logtostderr = true;
    testing::internal::CaptureStderr();
    run();
    FLAGS_logtostderr = before;
    return testing::internal::GetCapturedStderr();
  }

  FakeClock clock_;
  ShardStats stats_;
  LeaderHints hints_;
  std::unique_ptr<TraceFile> trace_;
  std::unique_ptr<NodeObserver> observer_;
};

TEST_F(NodeObserverTest, ElectionsAreCountedWhenTheyBeginAndWhenTheyAreWon) {
  observer_->OnTrace(kPartition,
                     Transition(raft::RoleKind::kProspective, raft::RoleKind::kCandidate));
  EXPECT_EQ(stats_.elections, 1u);
  EXPECT_EQ(stats_.elections_won, 0u);
  observer_->OnTrace(kPartition, Transition(raft::RoleKind::kCandidate, raft::RoleKind::kLeader));
  EXPECT_EQ(stats_.elections, 1u);
  EXPECT_EQ(stats_.elections_won, 1u);
  EXPECT_EQ(stats_.role_changes, 2u);
}

TEST_F(NodeObserverTest, OtherEventsHaveTheirCounters) {
  raft::TraceEvent event;
  event.kind = raft::TraceKind::kVoteGranted;
  observer_->OnTrace(kPartition, event);
  event.kind = raft::TraceKind::kVoteRefused;
  observer_->OnTrace(kPartition, event);
  observer_->OnTrace(kPartition, event);
  event.kind = raft::TraceKind::kTruncation;
  observer_->OnTrace(kPartition, event);
  observer_->OnAppend(3, 100);
  observer_->OnReplicas(12);
  observer_->OnRefusal(raft::RaftError::kThrottled);
  observer_->OnAppendJudged(shard::AppendRefusal::kNone);
  observer_->OnAppendJudged(shard::AppendRefusal::kProducerFenced);
  EXPECT_EQ(stats_.duplicates, 1u);
  EXPECT_EQ(stats_.append_refusals[0], 1u);
  EXPECT_EQ(stats_.append_refusals[1], 0u);
  EXPECT_EQ(stats_.votes_granted, 1u);
  EXPECT_EQ(stats_.votes_refused, 2u);
  EXPECT_EQ(stats_.truncations, 1u);
  EXPECT_EQ(stats_.appended_batches, 1u);
  EXPECT_EQ(stats_.appended_records, 3u);
  EXPECT_EQ(stats_.appended_bytes, 100u);
  EXPECT_EQ(stats_.replicas, 12u);
  EXPECT_EQ(stats_.refusals[RefusalIndex(raft::RaftError::kThrottled)], 1u);
}

TEST_F(NodeObserverTest, AVoterChangeIsCountedAndLoggedUnlessItOnlyNotesAPlan) {
  raft::TraceEvent event;
  event.kind = raft::TraceKind::kVoterChange;
  event.reason = "plan confirmed";
  EXPECT_EQ(LogOf([&] { observer_->OnTrace(kPartition, event); }), "");
  event.peer = kLeader;
  event.reason = "added";
  const std::string log = LogOf([&] { observer_->OnTrace(kPartition, event); });
  EXPECT_NE(log.find("voter added: node 3 (directory "), std::string::npos) << log;
  EXPECT_EQ(stats_.voters_added, 1u);
  EXPECT_EQ(stats_.voters_removed, 0u);
  event.reason = "removed";
  observer_->OnTrace(kPartition, event);
  EXPECT_EQ(stats_.voters_removed, 1u);
}

TEST_F(NodeObserverTest, APlanThatWaitsForLongIsLoggedOncePerReason) {
  const auto note = [this](size_t kind) {
    return LogOf([&] {
      observer_->NoteWaitingPlans({{kPartition, kPlanWaits[kind].first, "a test"}});
    });
  };
  for (const size_t kind : {3u, 4u}) {
    EXPECT_EQ(note(kind), "");
    EXPECT_EQ(stats_.waiting_plans[kind], 1u);
    clock_.Advance(NodeObserver::kPlanPatience);
    EXPECT_NE(note(kind).find("[p=orders:2] the change of the voters waits: a test"),
              std::string::npos);
    clock_.Advance(NodeObserver::kPlanPatience);
    EXPECT_EQ(note(kind), "");
  }
  EXPECT_EQ(stats_.waiting_plans[3], 0u);
  observer_->NoteWaitingPlans({});
  EXPECT_EQ(stats_.waiting_plans[4], 0u);
}

TEST_F(NodeObserverTest, IgnoredMessagesAreCountedAndTheLogNamesThePeers) {
  raft::TraceEvent event;
  event.peer = ReplicaKey{NodeId(9), DirectoryId{1, 1}};
  event.reason = "a reason";
  const std::string log = LogOf([&] {
    event.kind = raft::TraceKind::kClaimRefused;
    observer_->OnTrace(kPartition, event);
    event.kind = raft::TraceKind::kAnswerRefused;
    observer_->OnTrace(kPartition, event);
    observer_->OnMisroutedAnswer(kLeader, *event.peer);
  });
  EXPECT_EQ(stats_.refused_claims, 1u);
  EXPECT_EQ(stats_.refused_answers, 1u);
  EXPECT_EQ(stats_.misrouted_answers, 1u);
  EXPECT_NE(log.find("a claim of node 9 (directory "), std::string::npos) << log;
  EXPECT_NE(log.find("an answer of node 9 (directory "), std::string::npos) << log;
  EXPECT_NE(log.find("check the address of node 3"), std::string::npos) << log;
}

TEST_F(NodeObserverTest, NoErrorIsNoRefusal) {
  observer_->OnRefusal(raft::RaftError::kNone);
  for (const Counter& refusals : stats_.refusals) EXPECT_EQ(refusals, 0u);
}

TEST_F(NodeObserverTest, ARoleChangeIsOneLineWithTheFixedPrefix) {
  raft::TraceEvent watermark;
  watermark.kind = raft::TraceKind::kHighWatermark;
  watermark.offset = Offset(90);
  raft::TraceEvent event = Transition(raft::RoleKind::kCandidate, raft::RoleKind::kLeader);
  event.leader = kLeader;
  const std::string log = LogOf([&] {
    observer_->OnTrace(kPartition, watermark);
    observer_->OnTrace(kPartition, event);
  });
  EXPECT_NE(log.find("] [p=orders:2 e=5 Leader hw=90 leo=98] was Candidate: a test; leader=3\n"),
            std::string::npos)
      << log;
  EXPECT_EQ(std::count(log.begin(), log.end(), '\n'), 1);
}

TEST_F(NodeObserverTest, AForgottenWatermarkIsUnknown) {
  raft::TraceEvent watermark;
  watermark.kind = raft::TraceKind::kHighWatermark;
  watermark.offset = Offset(90);
  observer_->OnTrace(kPartition, watermark);
  observer_->Forget([](PartitionId) { return false; });
  const std::string log = LogOf([&] {
    observer_->OnTrace(kPartition,
                       Transition(raft::RoleKind::kFollower, raft::RoleKind::kUnattached));
  });
  EXPECT_NE(log.find("hw=- "), std::string::npos) << log;
}

TEST_F(NodeObserverTest, QuarantinedReplicasAreShownWhileTheyAreOpen) {
  observer_->OnQuarantine(kPartition, "a test");
  ASSERT_EQ(observer_->Quarantined().size(), 1u);
  EXPECT_EQ(observer_->Quarantined().front().partition, kPartition);
  EXPECT_EQ(observer_->Quarantined().front().reason, "a test");
  observer_->Forget([](PartitionId) { return true; });
  EXPECT_EQ(observer_->Quarantined().size(), 1u);
  observer_->Forget([](PartitionId) { return false; });
  EXPECT_TRUE(observer_->Quarantined().empty());
}

TEST_F(NodeObserverTest, LinesOfOneSecondAreBounded) {
  const auto event = Transition(raft::RoleKind::kFollower, raft::RoleKind::kUnattached);
  std::string log = LogOf([&] {
    for (int i = 0; i < LogLimit::kLinesPerSecond + 40; ++i) {
      observer_->OnTrace(kPartition, event);
    }
  });
  EXPECT_EQ(std::count(log.begin(), log.end(), '\n'), LogLimit::kLinesPerSecond);
  clock_.Advance(std::chrono::seconds(1));
  log = LogOf([&] { observer_->OnTrace(kPartition, event); });
  EXPECT_NE(log.find("40 lines about partitions were left out"), std::string::npos) << log;
}

TEST_F(NodeObserverTest, AnEpochWithoutARoleChangeIsAHintButNotLogged) {
  raft::TraceEvent event = Transition(raft::RoleKind::kFollower, raft::RoleKind::kFollower);
  event.leader = kLeader;
  const std::string log = LogOf([&] { observer_->OnTrace(kPartition, event); });
  EXPECT_EQ(log, "");
  EXPECT_EQ(hints_.Find(kPartition).leader, kLeader);
  EXPECT_EQ(hints_.Find(kPartition).epoch, Epoch(5));
}

TEST_F(NodeObserverTest, TheTraceHasOneObjectPerLine) {
  raft::TraceEvent event = Transition(raft::RoleKind::kCandidate, raft::RoleKind::kLeader);
  event.leader = kLeader;
  observer_->OnTrace(kPartition, event);
  event.kind = raft::TraceKind::kHighWatermark;
  event.leader.reset();
  event.reason = "";
  observer_->OnTrace(kPartition, event);
  EXPECT_EQ(Trace(),
            "{\"timeMs\":1700000000000,\"nodeId\":1,\"incarnation\":4,\"topicId\":17,"
            "\"partition\":2,\"event\":\"transition\",\"epoch\":5,\"from\":\"Candidate\","
            "\"to\":\"Leader\",\"leaderId\":3,\"offset\":98,\"reason\":\"a test\"}\n"
            "{\"timeMs\":1700000000000,\"nodeId\":1,\"incarnation\":4,\"topicId\":17,"
            "\"partition\":2,\"event\":\"high_watermark\",\"epoch\":5,\"offset\":98}\n");
}

TEST(TraceFileTest, APathThatCannotBeOpenedIsBadConfiguration) {
  const FakeClock clock;
  const auto trace = TraceFile::Open("/does/not/exist/trace", &clock);
ASSERT_FALSE(trace.has_value());
  EXPECT_EQ(trace.error().exit_code, kExitBadConfig);
  EXPECT_EQ(trace.error().reason, kTraceFile);
}

TEST_F(NodeObserverTest, ANewDiskAndANewVoterRaiseNoAlarm) {
  NodeObserver::Outputs outputs;
  outputs.topic_name = [](TopicId) { return std::string("t"); };
  outputs.is_member = [](const ReplicaKey& key) { return key == kLeader; };
  NodeObserver observer(&stats_, &clock_, outputs);
  const ReplicaKey successor{kLeader.id, DirectoryId{77, 77}};
  observer.OnMisroutedAnswer(kLeader, successor);
  EXPECT_EQ(stats_.misrouted_answers, 0u);

  raft::TraceEvent event;
  event.kind = raft::TraceKind::kClaimRefused;
  event.peer = kLeader;
  event.sender_unknown = true;
  observer.OnTrace(kPartition, event);
  EXPECT_EQ(stats_.refused_claims, 0u);
  event.sender_unknown = false;
  observer.OnTrace(kPartition, event);
  EXPECT_EQ(stats_.refused_claims, 1u) << "a false claim of a member counts";
  event.sender_unknown = true;
  event.peer = successor;
  observer.OnTrace(kPartition, event);
  EXPECT_EQ(stats_.refused_claims, 2u) << "each claim of a stranger counts";
}

TEST_F(NodeObserverTest, ARefillEndsOneQuarantineAndLogsItsReason) {
  observer_->OnQuarantine(kPartition, "a flipped bit");
  observer_->OnQuarantine(kMetadataPartition, "another reason");
  const std::string log =
      LogOf([&] { observer_->OnStart(kPartition, shard::StartChange::kRefillBegun, {}); });
  EXPECT_NE(log.find("a flipped bit"), std::string::npos) << log;
  ASSERT_EQ(observer_->Quarantined().size(), 1u);
  EXPECT_EQ(observer_->Quarantined()[0].partition, kMetadataPartition);
  EXPECT_EQ(stats_.refills, 1u);
  EXPECT_EQ(stats_.refilling, 1u);
}

TEST_F(NodeObserverTest, AnAlarmCountsOnceUntilItEndsOrItsReplicaCloses) {
  const shard::Alarm alarm = kAlarms[1].first;
  observer_->OnAlarm(kPartition, alarm, "");
  observer_->OnAlarm(kPartition, alarm, "two digests");
  observer_->OnAlarm(kPartition, alarm, "three digests");
  observer_->OnAlarm(kMetadataPartition, alarm, "two digests");
  EXPECT_EQ(stats_.alarms[1], 2u);
  observer_->OnAlarm(kPartition, alarm, "");
  EXPECT_EQ(stats_.alarms[1], 1u);
  observer_->Forget([](PartitionId) { return false; });
  EXPECT_EQ(stats_.alarms[1], 0u);
}

}  // namespace
}  // namespace quorum::server
