// A data directory has forgotten writes if, for example, an old copy of it was restored. Neither
// the votes nor the acknowledgements of a process on it count, from its first message on.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/cluster/known_starts.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

using Outcome = AppendResult::Outcome;
using raft::RoleKind;

const PartitionId kA = Id(10);

// Node 2 in its third start. Its newest synced write has number 50.
PeerIdentity Sound() {
  PeerIdentity peer{Key(2), Incarnation(3)};
  peer.nonce = 203;
  peer.write = 50;
  peer.past = {PastStart{{Incarnation(1), 201}, 10}, PastStart{{Incarnation(2), 202}, 20}};
  return peer;
}

// Node 2 with a new directory that was formatted under the old id. It has had more starts than the
// old one.
PeerIdentity FoundedAgain() {
  PeerIdentity peer{Key(2), Incarnation(5)};
  peer.nonce = 905;
  peer.write = 500;
  for (uint64_t number = 1; number <= 4; ++number) {
    peer.past.push_back(PastStart{{Incarnation(number), 900 + number}, 100 * number});
  }
  return peer;
}

// Node 2 with a copy of its directory that lacks the last write.
PeerIdentity OlderImage() {
  PeerIdentity peer = Sound();
  peer.past.push_back(PastStart{{*peer.incarnation, peer.nonce}, 49});
  peer.incarnation = Incarnation(4);
  peer.nonce = 304;
  peer.write = 60;
  return peer;
}

// Node 2 after a restart that remembers everything.
PeerIdentity Restarted() {
  PeerIdentity peer = OlderImage();
  peer.past.back().last_write = 50;
  return peer;
}

LaneRequest RequestOf(const ShardHarness& shard, PeerIdentity from, LaneRequestBody body) {
  Envelope envelope = shard.From(2);
  envelope.from = std::move(from);
  return LaneRequest{std::move(envelope), std::move(body)};
}

bool IsFenced(const Awaited<LaneResponse>& answer) {
  if (!answer->has_value()) return false;
  const auto* refused = std::get_if<RefusedRequest>(&(*answer)->body);
  return refused != nullptr && refused->error == EnvelopeError::kFencedStart;
}

// Whether the shard accepts messages of this start. The request changes nothing.
bool Counts(ShardHarness& shard, const PeerIdentity& peer) {
  return !IsFenced(shard.Request(RequestOf(shard, peer, StartQuestion{})));
}

FetchBatch AckOf(const ShardHarness& shard, int64_t end) {
  const Epoch epoch = shard.Replica(kA).election().epoch;
  FetchBatch batch;
  batch.max_bytes = 1 << 20;
  batch.entries = {FetchAt(kA, epoch.value(), end, epoch.value())};
  return batch;
}

// Two of three voters are a majority, so an acknowledgement of node 2 can commit.
TEST(ShardStartsTest, AnAcknowledgementOfAForgetfulStartCommitsNothing) {
  for (const PeerIdentity& forgetful : {FoundedAgain(), OlderImage()}) {
    ShardHarness shard;
    ASSERT_TRUE(Counts(shard, Sound()));
    shard.Lead(kA, VotersOf(3), Sound());
    const auto append = shard.Append(kA);
    shard.Sync();
    const int64_t end = shard.Replica(kA).log().end().value();
    EXPECT_TRUE(IsFenced(shard.Request(RequestOf(shard, forgetful, AckOf(shard, end)))));
    EXPECT_FALSE(append->has_value());
    (void)shard.Request(RequestOf(shard, Restarted(), AckOf(shard, end)));
    ASSERT_TRUE(append->has_value()) << "a restart that remembers everything counts";
    EXPECT_EQ((*append)->outcome, Outcome::kCommitted);
  }
}

TEST(ShardStartsTest, AVoteOfAForgetfulStartElectsNobody) {
  ShardHarness shard;
  ASSERT_TRUE(Counts(shard, Sound()));
  (void)shard.Birth(kA, VotersOf(3), 0);
  shard.Sync();
  for (int round = 0; round < 200; ++round) {
    shard.Advance(Ms(50));
    shard.Sync();
    shard.GrantVotes(FoundedAgain(), false);
    ASSERT_NE(shard.Replica(kA).role(), RoleKind::kLeader);
  }
  for (int round = 0; round < 200 && shard.Replica(kA).role() != RoleKind::kLeader; ++round) {
    shard.Advance(Ms(50));
    shard.Sync();
    shard.GrantVotes(Restarted(), false);
  }
  EXPECT_EQ(shard.Replica(kA).role(), RoleKind::kLeader);
}

TEST(ShardStartsTest, RequestsOfAForgetfulStartChangeNothing) {
  ShardHarness shard;
  ASSERT_TRUE(Counts(shard, Sound()));
  (void)shard.Birth(kA, VotersOf(3));
  shard.Sync();
  const Epoch before = shard.Replica(kA).election().epoch;
  const std::vector<LaneRequestBody> bodies = {
      VoteBatch{{VoteFor(kA, 9)}}, BeginBatch{{BeginEntry{kA, Epoch(9)}}},
      EndBatch{{EndEntry{kA, Epoch(9), {}}}}, FetchBatch{}};
  for (const LaneRequestBody& body : bodies) {
    EXPECT_TRUE(IsFenced(shard.Request(RequestOf(shard, FoundedAgain(), body)))) << body.index();
  }
  EXPECT_EQ(shard.Replica(kA).election().epoch, before);
}

// A node votes before it has read the catalog. So it must remember by itself which starts it has
// heard of.
TEST(ShardStartsTest, ARestartedNodeRemembersTheKnownStarts) {
  ShardHarness shard;
  ASSERT_TRUE(Counts(shard, Sound()));
  (void)shard.Birth(kA, VotersOf(3));
  shard.Sync();
  shard.Restart();
  EXPECT_FALSE(Counts(shard, FoundedAgain()));
  EXPECT_FALSE(Counts(shard, OlderImage()));
  EXPECT_TRUE(Counts(shard, Restarted()));
}

TEST(ShardStartsTest, NewsAboutOtherStartsCausesNoWrite) {
  ShardHarness shard;
  shard.Sync();
  PeerIdentity peer = Sound();
  for (int i = 0; i < 10; ++i) {
    ++peer.write;
    ASSERT_TRUE(Counts(shard, peer));
    shard.Advance(Ms(100));
  }
  EXPECT_EQ(shard.disk().PendingWriteSets(), 0u);
}

TEST(ShardStartsTest, BeingFencedByAPeerIsNoted) {
  ShardHarness shard;
  shard.Follow({kA});
  EXPECT_EQ(shard.recovered().starts->fenced_at(), KnownStarts::kNoTime);
  SentRequest fetch = std::move(shard.sent().at(0));
  shard.Forget();
  shard.Answer(&fetch, RefusedRequest{EnvelopeError::kFencedStart});
  EXPECT_EQ(shard.recovered().starts->fenced_at(), shard.now());
  (void)shard.AwaitFetch(Key(2));
}

// Node 1 has restarted, and has asked nodes 2 and 3 whether this start counts.
class WitnessTest : public testing::Test {
 protected:
  void SetUp() override {
    (void)shard_.Birth(kA, VotersOf(3));
    shard_.Sync();
    shard_.KeepQuestions();
    shard_.Restart();
    shard_.Sync();
  }

  // Answers the open questions to `node`, and returns their number.
  int AnswerQuestions(int32_t node, const std::optional<LaneResponseBody>& body) {
    int count = 0;
    for (size_t i = 0; i < shard_.sent().size(); ++i) {
      SentRequest* request = &shard_.sent()[i];
      if (request->As<StartQuestion>() == nullptr) continue;
      if (request->to() != Key(node) || request->done == nullptr) continue;
      body.has_value() ? shard_.Answer(request, *body) : shard_.Fail(request);
      ++count;
    }
    return count;
  }

  // Lets time pass, in which node 3 answers each question with `body`, or is down.
  void Pass(Duration time, const std::optional<LaneResponseBody>& body) {
    for (const MonoTime end = shard_.now() + time; shard_.now() < end; shard_.Advance(Ms(10))) {
      AnswerQuestions(3, body);
      shard_.Sync();
    }
  }

  void Register() {
    KnownStarts& starts = *shard_.recovered().starts;
    starts.Learn(Key(1).directory, starts.own(), {});
  }

  bool GrantsAVote() {
    const int64_t epoch = shard_.Replica(kA).election().epoch.value() + 1;
    const auto answer = shard_.Request(2, VoteBatch{{VoteFor(kA, epoch, 10, epoch - 1)}});
    shard_.Sync();
    const HeaderEntry* entry = HeaderOf(answer->value(), kA);
    return entry != nullptr && entry->granted;
  }

  bool HasAskedForVotes() { return !shard_.SentOf<VoteBatch>().empty(); }

  const LaneResponseBody counts_ = HeaderAnswer{};
  const LaneResponseBody refuses_ = RefusedRequest{EnvelopeError::kFencedStart};
  ShardHarness shard_;
  const Duration election_ = shard_.config().raft.election_timeout;
};

TEST_F(WitnessTest, ANewStartVotesOnceAllVotersCountIt) {
  ASSERT_EQ(AnswerQuestions(2, counts_), 1);
  EXPECT_FALSE(GrantsAVote());
  ASSERT_EQ(AnswerQuestions(3, counts_), 1);
  EXPECT_TRUE(GrantsAVote());
}

TEST_F(WitnessTest, TheRefusalOfAVoteSaysThatTheVotersAreAwaited) {
  const auto answer = shard_.Request(2, VoteBatch{{VoteFor(kA, 9)}});
  EXPECT_EQ(std::get<RefusedRequest>(answer->value().body).error, EnvelopeError::kAwaitsVoters);
}

TEST_F(WitnessTest, NodesThatStartTogetherAnswerEachOther) {
  EXPECT_TRUE(
      std::holds_alternative<HeaderAnswer>(shard_.Request(2, StartQuestion{})->value().body));
}

TEST_F(WitnessTest, AVoterThatIsDownDelaysVotesForOneElectionTimeout) {
  AnswerQuestions(2, counts_);
  Pass(election_ - Ms(20), std::nullopt);
  EXPECT_FALSE(GrantsAVote());
  Pass(Ms(20), std::nullopt);
  EXPECT_TRUE(GrantsAVote());
}

// Node 2 was away, and has not heard of the writes that node 1 has forgotten.
TEST_F(WitnessTest, ARefusedStartNeitherVotesNorCampaigns) {
  AnswerQuestions(2, counts_);
  Pass(30 * election_, refuses_);
  EXPECT_FALSE(HasAskedForVotes());
  EXPECT_FALSE(GrantsAVote());
  EXPECT_NE(shard_.recovered().starts->fenced_at(), KnownStarts::kNoTime);
}

TEST_F(WitnessTest, AVoterThatReturnsLateCanStillRefuse) {
  AnswerQuestions(2, counts_);
  Pass(5 * election_, std::nullopt);
  Pass(election_ / 2, refuses_);
  EXPECT_FALSE(GrantsAVote());
}

TEST_F(WitnessTest, ARefusalOutlastsItsVoter) {
  AnswerQuestions(2, counts_);
  AnswerQuestions(3, refuses_);
  Register();
  Pass(20 * shard_.config().raft.request_timeout, std::nullopt);
  EXPECT_FALSE(HasAskedForVotes());
  EXPECT_FALSE(GrantsAVote());
}

TEST_F(WitnessTest, ARefusalOutlastsACrashUntilItsVoterCountsTheStart) {
  AnswerQuestions(3, refuses_);
  shard_.Sync();
  shard_.Restart();
  Register();
  AnswerQuestions(2, counts_);
  Pass(10 * election_, std::nullopt);
  EXPECT_FALSE(GrantsAVote());
  Pass(election_, RefusedRequest{EnvelopeError::kCannotJudgeStart});
  EXPECT_FALSE(GrantsAVote());
  Pass(election_, counts_);
  shard_.Restart();
  EXPECT_FALSE(shard_.recovered().starts->is_refused());
}

TEST_F(WitnessTest, ARefusingNodeIsAskedEvenIfItIsNoVoterAnyMore) {
  shard_.recovered().starts->SetRefusedBy(Key(4), true);
  (void)shard_.Birth(PartitionId{kA.topic, kA.index + 1}, VotersOf(3));
  shard_.Sync();
  shard_.Restart();
  shard_.Sync();
  ASSERT_EQ(AnswerQuestions(4, counts_), 1);
  EXPECT_FALSE(shard_.recovered().starts->is_refused());
}

TEST_F(WitnessTest, ARefusalThatArrivesAfterTheVerdictOfTheCatalogCounts) {
  AnswerQuestions(2, counts_);
  Register();
  shard_.Advance(election_);
  ASSERT_EQ(AnswerQuestions(3, refuses_), 1);
  EXPECT_FALSE(GrantsAVote());
}

TEST_F(WitnessTest, AVoterThatReturnsAfterTheVerdictOfTheCatalogIsAsked) {
  AnswerQuestions(2, counts_);
  Register();
  Pass(5 * election_, std::nullopt);
  (void)shard_.Request(3, StartQuestion{});
  EXPECT_TRUE(GrantsAVote());
  ASSERT_EQ(AnswerQuestions(3, refuses_), 1);
  EXPECT_FALSE(GrantsAVote());
}

TEST_F(WitnessTest, ARefusedFetchAfterTheVerdictOfTheCatalogRenewsTheQuestion) {
  AnswerQuestions(2, counts_);
  Register();
  Pass(5 * election_, std::nullopt);
  shard_.recovered().starts->NoteFenced(shard_.now());
  Pass(election_, refuses_);
  EXPECT_FALSE(GrantsAVote());
}

// The connection to node 3 is still broken when its own first request comes.
TEST_F(WitnessTest, AVoterThatReturnsIsAwaitedOnce) {
  AnswerQuestions(2, counts_);
  Pass(5 * election_, std::nullopt);
  (void)shard_.Request(3, StartQuestion{});
  EXPECT_FALSE(GrantsAVote());
  Pass(shard_.config().raft.request_timeout, std::nullopt);
  (void)shard_.Request(3, StartQuestion{});
  EXPECT_TRUE(GrantsAVote());
}

TEST_F(WitnessTest, TheVerdictOfTheCatalogEndsTheQuestionsToASilentVoter) {
  AnswerQuestions(2, counts_);
  Register();
  Pass(election_, std::nullopt);
  shard_.Advance(election_);
  EXPECT_EQ(AnswerQuestions(3, refuses_), 0);
}

// The controller has not heard of the lost writes.
TEST_F(WitnessTest, ARefusalOutlastsTheVerdictOfTheCatalog) {
  AnswerQuestions(2, counts_);
  Pass(election_, refuses_);
  Register();
  Pass(30 * election_, refuses_);
  EXPECT_FALSE(GrantsAVote());
  Pass(election_, counts_);
  EXPECT_TRUE(GrantsAVote());
}

TEST(ShardStartsTest, ANodeThatWasAwayForTooManyStartsDoesNotTakeThePeersVotes) {
  ShardHarness shard;
  ASSERT_TRUE(Counts(shard, Sound()));
  PeerIdentity later{Key(2), Incarnation(90)};
  later.past = {Sound().past.front(), PastStart{{Incarnation(89), 289}, 900}};
  EXPECT_FALSE(IsFenced(shard.Request(RequestOf(shard, later, StartQuestion{}))));
  EXPECT_TRUE(IsFenced(shard.Request(RequestOf(shard, later, VoteBatch{{VoteFor(kA, 9)}}))));
}

TEST(ShardStartsTest, ANodeStoresTheProofOfItsRefusal) {
  ShardHarness shard;
  shard.Sync();
  const PeerIdentity sound = Sound();
  ASSERT_FALSE(IsFenced(shard.Request(RequestOf(shard, sound, StartQuestion{}))));
  PeerIdentity copy = sound;
  ++copy.nonce;
  ASSERT_TRUE(IsFenced(shard.Request(RequestOf(shard, copy, StartQuestion{}))));
  shard.Sync();
  shard.Restart();
  EXPECT_TRUE(IsFenced(shard.Request(RequestOf(shard, copy, StartQuestion{}))));
}

TEST(ShardStartsTest, AnAnswerNamesTheNewestSyncedWrite) {
  ShardHarness shard;
  (void)shard.Birth(kA, VotersOf(3));
  shard.Sync();
  const auto vote = shard.Request(2, VoteBatch{{VoteFor(kA, 5)}});
  EXPECT_FALSE(vote->has_value());
  shard.Sync();
  ASSERT_TRUE(vote->has_value());
  EXPECT_EQ((*vote)->responder.write, shard.disk().synced_number());
  EXPECT_EQ((*vote)->responder.nonce, shard.recovered().starts->own().present.nonce);
}

}  // namespace
}  // namespace quorum::shard
