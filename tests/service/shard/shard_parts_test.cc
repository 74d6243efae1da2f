// Each part and tool of the shard by itself. The tests of whole shards (shard_*_test.cc) show how
// they work together.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "service/shard/calls/appends.h"
#include "service/shard/calls/reads.h"
#include "service/shard/peers/fetch_entries.h"
#include "service/shard/peers/fetches.h"
#include "service/shard/peers/peer_answers.h"
#include "service/shard/peers/peer_links.h"
#include "service/shard/state/deadline_set.h"
#include "service/shard/state/steps.h"
#include "tests/service/shard/part_world.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

const PartitionId kOne = Id(7);
const PartitionId kTwo = Id(8);

TEST(DeadlineSetTest, AKeyIsFiledUnderItsLastDeadlineOnly) {
  DeadlineSet<int> set;
  MonoTime first = kNever;
  MonoTime second = kNever;
  set.Move(1, &first, At(30));
  set.Move(2, &second, At(20));
  EXPECT_EQ(set.first(), 2);
  set.Move(2, &second, At(40));
  EXPECT_EQ(set.first(), 1);
  EXPECT_FALSE(set.IsDue(At(29)));
  EXPECT_TRUE(set.IsDue(At(30)));
  set.Move(1, &first, kNever);
  set.Move(2, &second, kNever);
  EXPECT_EQ(set.next(), kNever);
  EXPECT_FALSE(set.IsDue(kNever));
}

TEST(StepsDeathTest, NoStepIsAddedWhileEffectsAreCarriedOut) {
  Steps steps;
  steps.Close();
  EXPECT_DEATH(steps.Add({kOne, raft::FetchWaitOver{1}}), "while the effects");
  steps.Open();
  steps.Add({kOne, raft::FetchWaitOver{1}});
  EXPECT_FALSE(steps.empty());
}

TEST(RoundWriterTest, ActionsWaitForTheirWriteAndRunInOrder) {
  PartWorld world;
  std::string ran;
  const auto wait = [&](uint64_t write, char name) {
    world.writer.AfterWrite(write, [&ran, name] { ran += name; });
  };
  wait(world.writer.newest(), 'a');
  EXPECT_EQ(ran, "a");
  world.writer.Add(storage::PutCatalogPosition{Offset(1)});
  wait(world.writer.newest(), 'b');
  wait(world.writer.number(), 'c');
  EXPECT_EQ(ran, "a");
  world.Sync();
  EXPECT_EQ(ran, "abc");
}

TEST(RoundWriterTest, ActionsOfALaterWriteStayAndAnActionMayWaitAgain) {
  PartWorld world;
  RoundWriter& writer = world.writer;
  std::string ran;
  writer.AfterWrite(2, [&] { ran += 'b'; });
  writer.AfterWrite(1, [&] {
    ran += 'a';
    writer.AfterWrite(2, [&] { ran += 'c'; });
  });
  writer.Add(storage::PutCatalogPosition{Offset(1)});
  world.Sync();
  EXPECT_EQ(ran, "a");
  EXPECT_EQ(writer.gated(), 2u);
  writer.Add(storage::PutCatalogPosition{Offset(2)});
  world.Sync();
  EXPECT_EQ(ran, "abc");
  EXPECT_EQ(writer.gated(), 0u);
}

TEST(RoundWriterTest, ClientsAreRefusedBeforePeers) {
  ShardConfig config;
  config.gated_max = 4;
  PartWorld world(config);
  world.writer.Add(storage::PutCatalogPosition{Offset(1)});
  const auto wait = [&] { world.writer.AfterWrite(world.writer.number(), [] {}); };
  wait();
  EXPECT_FALSE(world.writer.IsBehind(Caller::kClient));
  wait();
  EXPECT_TRUE(world.writer.IsBehind(Caller::kClient));
  EXPECT_FALSE(world.writer.IsBehind(Caller::kPeer));
  wait();
  wait();
  EXPECT_TRUE(world.writer.IsBehind(Caller::kPeer));
}

TEST(ReplicaTimersTest, TheTimerThatIsDueFirstFiresFirstAndOnce) {
  PartWorld world;
  HostedReplica& one = world.Open(kOne);
  HostedReplica& two = world.Open(kTwo);
  world.timers.Arm(one, At(20));
  world.timers.Arm(two, At(10));
  EXPECT_EQ(world.timers.TakeDue(), nullptr);
  world.Advance(Ms(25));
  EXPECT_EQ(world.timers.TakeDue(), &two);
  EXPECT_EQ(world.timers.TakeDue(), &one);
  EXPECT_EQ(world.timers.TakeDue(), nullptr);
}

class PeerAnswersTest : public testing::Test {
 protected:
  PeerReply Collect() {
    return [this](LaneResponse response) { answer_ = std::get<HeaderAnswer>(response.body); };
  }

  PartWorld world_;
  PeerAnswers answers_{world_.context, world_.replicas, &world_.writer};
  std::optional<HeaderAnswer> answer_;
};

TEST_F(PeerAnswersTest, TheAnswerLeavesWhenEveryEntryIsResolved) {
  const HostedReplica& one = world_.Open(kOne);
  const uint64_t request = answers_.Open(Collect(), 2);
  const raft::Token token = answers_.Await(request, kOne, std::nullopt);
  answers_.Refuse(request, kTwo, raft::RaftError::kUnknownTopicOrPartition);
  answers_.Close(request);
  EXPECT_FALSE(answer_.has_value());
  answers_.Answer(one, token, raft::ResponseHeader{}, true);
  ASSERT_TRUE(answer_.has_value());
  EXPECT_EQ(answer_->entries.size(), 2u);
  EXPECT_EQ(answers_.waiting(), 0u);
}

TEST_F(PeerAnswersTest, AVoteWaitsUntilItIsSynced) {
  HostedReplica& one = world_.Open(kOne);
  const uint64_t request = answers_.Open(Collect(), 1);
  const raft::Token token = answers_.Await(request, kOne, std::make_pair(Key(2), Epoch(3)));
  answers_.Close(request);
  (void)world_.Step(one,
                    raft::VoteRequested{token, raft::VoteRequest{Key(2), Key(1), Epoch(3), {}}});
  raft::ResponseHeader header;
  header.epoch = Epoch(3);
  answers_.Answer(one, token, header, true);
  EXPECT_FALSE(answer_.has_value());
  world_.Sync();
  ASSERT_TRUE(answer_.has_value());
  EXPECT_TRUE(answer_->entries[0].granted);
}

TEST_F(PeerAnswersTest, AReplicaThatGoesAnswersItsEntries) {
  (void)world_.Open(kOne);
  const uint64_t request = answers_.Open(Collect(), 1);
  const raft::Token token = answers_.Await(request, kOne, std::nullopt);
  answers_.Close(request);
  EXPECT_EQ(answers_.WaitingFor(kOne), std::vector<raft::Token>{token});
  EXPECT_TRUE(answers_.WaitingFor(kTwo).empty());
  EXPECT_TRUE(answers_.Fail(token));
  EXPECT_FALSE(answers_.Fail(token));
  ASSERT_TRUE(answer_.has_value());
  EXPECT_EQ(answer_->entries[0].header.error, raft::RaftError::kUnknownTopicOrPartition);
}

class ReadsTest : public testing::Test {
 protected:
  // A reader that has seen everything.
  ReadCall CallAtTheEnd(const HostedReplica& hosted, MonoTime deadline) {
    ReadCall call;
    call.partition = hosted.id;
    call.from = hosted.replica.exposed();
    call.max_bytes = 1000;
    call.deadline = deadline;
    call.seen_high_watermark = hosted.replica.exposed();
    call.seen_epoch = hosted.replica.election().epoch;
    call.done = [this](ReadResult result) { results_.push_back(std::move(result)); };
    return call;
  }

  PartWorld world_;
  Reads reads_{world_.context,           world_.replicas, world_.log.cache(),
               world_.follower_sessions, world_.rooms,    &world_.writer};
  std::vector<ReadResult> results_;
};

TEST_F(ReadsTest, AReaderAtTheEndWaitsForRecords) {
  HostedReplica& hosted = world_.Lead(kOne);
  EXPECT_TRUE(reads_.OnCall(CallAtTheEnd(hosted, kNever)));
  EXPECT_TRUE(reads_.HasReaders(kOne));
  (void)world_.Step(hosted, raft::AppendRequested{1, 1, std::nullopt});
  reads_.Wake(hosted);
  EXPECT_TRUE(results_.empty());
  world_.Sync();
  reads_.Wake(hosted);
  ASSERT_EQ(results_.size(), 1u);
  EXPECT_EQ(results_[0].batches.size(), 1u);
}

TEST_F(ReadsTest, AReaderIsAnsweredAtItsDeadlineOrWhenTheReplicaGoes) {
  const HostedReplica& hosted = world_.Lead(kOne);
  EXPECT_TRUE(reads_.OnCall(CallAtTheEnd(hosted, At(50))));
  EXPECT_EQ(reads_.next_deadline(), At(50));
  world_.Advance(Ms(50));
  reads_.Expire();
  ASSERT_EQ(results_.size(), 1u);
  EXPECT_EQ(results_[0].error, raft::RaftError::kNone);
  EXPECT_TRUE(reads_.OnCall(CallAtTheEnd(hosted, kNever)));
  reads_.Forget(kOne);
  ASSERT_EQ(results_.size(), 2u);
  EXPECT_EQ(results_[1].error, raft::RaftError::kUnknownTopicOrPartition);
}

class AppendsTest : public testing::Test {
 protected:
  AppendCall Call(MonoTime deadline = kNever) {
    AppendCall call;
    call.partition = kOne;
    call.draft = DraftOf();
    call.deadline = deadline;
    call.done = [this](AppendResult result) { results_.push_back(std::move(result)); };
    return call;
  }

  PartWorld world_;
  Appends appends_{world_.context, world_.replicas, world_.rooms, &world_.leader_sessions,
                   &world_.writer};
  std::vector<AppendResult> results_;
};

TEST_F(AppendsTest, ABatchThatMayFollowTheLogGoesToTheReplica) {
  (void)world_.Lead(kOne);
  appends_.OnCall(Call(), At(0), world_.steps);
  const std::vector<StepWanted> steps = world_.TakeSteps();
  ASSERT_EQ(steps.size(), 1u);
  EXPECT_EQ(std::get<raft::AppendRequested>(steps[0].event).record_count, 1);
  EXPECT_EQ(steps[0].draft.record_count, 1u);
  EXPECT_TRUE(results_.empty());
}

TEST_F(AppendsTest, AConditionThatFailsNeverReachesTheReplica) {
  const HostedReplica& hosted = world_.Lead(kOne);
  AppendCall call = Call();
  call.expected_offset = hosted.replica.log().end() + 5;
  appends_.OnCall(std::move(call), At(0), world_.steps);
  EXPECT_TRUE(world_.TakeSteps().empty());
  ASSERT_EQ(results_.size(), 1u);
  EXPECT_EQ(results_[0].refusal, AppendRefusal::kOffsetMismatch);
}

TEST_F(AppendsTest, AnAppendThatIsNotSettledInTimeIsUnknown) {
  (void)world_.Lead(kOne);
  appends_.OnCall(Call(At(10)), At(0), world_.steps);
  EXPECT_EQ(appends_.next_deadline(), At(10));
  world_.Advance(Ms(10));
  appends_.Expire();
  ASSERT_EQ(results_.size(), 1u);
  EXPECT_EQ(results_[0].outcome, AppendResult::Outcome::kUnknown);
  EXPECT_EQ(appends_.waiting(), 0u);
}

class PeerLinksTest : public testing::Test {
 protected:
  PartWorld world_;
  PeerLinks links_{world_.context, world_.replicas,           world_.log.cache(),
                   world_.writer,  &world_.follower_sessions, &world_.timers};
};

TEST_F(PeerLinksTest, VotesOfManyPartitionsShareARequest) {
  const raft::Send vote{Key(2), 1, 1, raft::Gate::kQuorum,
                        raft::VoteRequest{Key(1), Key(2), Epoch(1), {}}};
  links_.Send(world_.Open(kOne), vote, false);
  links_.Send(world_.Open(kTwo), vote, false);
  links_.SendRequests(DiskRoom::kPlenty, /*may_vote=*/true);
  ASSERT_EQ(world_.sent.size(), 1u);
  EXPECT_EQ(std::get<VoteBatch>(world_.sent[0].request.body).entries.size(), 2u);
  world_.sent[0].done(raft::PeerFailure::kUnknown);
  world_.RunCompletions();
  const std::vector<StepWanted> steps = world_.TakeSteps();
  ASSERT_EQ(steps.size(), 2u);
  EXPECT_TRUE(std::holds_alternative<raft::PeerFailed>(steps[0].event));
}

class FetchesTest : public testing::Test {
 protected:
  Envelope From(int32_t node) {
    return Envelope{kCluster, PeerIdentity{Key(node), Incarnation(1)},
                    PeerIdentity{Key(1), Incarnation(1)}, Lane(0)};
  }
  PeerReply Collect() {
    return
        [this](LaneResponse response) { answers_.push_back(std::get<FetchAnswer>(response.body)); };
  }

  PartWorld world_;
  Fetches fetches_{world_.context,          world_.replicas, world_.log.cache(), world_.rooms,
                   &world_.leader_sessions, &world_.timers,  &world_.writer};
  std::vector<FetchAnswer> answers_;
};

TEST_F(FetchesTest, AnEntryForAnUnknownPartitionIsAnsweredWithoutAReplica) {
  FetchBatch batch;
  batch.entries.emplace_back();
  batch.entries[0].partition = kOne;
  const std::optional<uint64_t> fetch = fetches_.OpenLoose(batch, Collect());
  ASSERT_TRUE(fetch.has_value());
  fetches_.ExecuteLooseEntry(*fetch, From(2), batch, batch.entries[0], CountNames(batch),
                             world_.steps);
  EXPECT_TRUE(world_.TakeSteps().empty());
  fetches_.FinishLoose(*fetch);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].entries[0].header.error, raft::RaftError::kUnknownTopicOrPartition);
}

TEST_F(FetchesTest, ASessionThatIsNotOpenIsRefused) {
  FetchBatch batch;
  batch.session = SessionRequestPlace{3, 2, 0, 1};
  EXPECT_FALSE(fetches_.Admit(From(2), batch, Collect(), world_.steps).has_value());
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].session->error, SessionError::kSessionIdNotFound);
}

}  // namespace
}  // namespace quorum::shard
