#include "service/shard/peers/follower_session.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr uint64_t kStint = 7;
const PartitionId kA = Id(1);
const PartitionId kB = Id(2);
const PartitionId kC = Id(3);

// An entry of an answer that has no news.
FetchAnswerEntry Nothing(PartitionId partition) {
  FetchAnswerEntry entry;
  entry.partition = partition;
  entry.header.epoch = Epoch(1);
  return entry;
}

// An entry that only withdraws the partition.
FetchAnswerEntry Marker(PartitionId partition) {
  FetchAnswerEntry entry;
  entry.partition = partition;
  entry.header.error = raft::RaftError::kNotLeaderOrFollower;
  entry.has_epoch = false;
  return entry;
}

// An entry with a final error.
FetchAnswerEntry Failure(PartitionId partition) {
  FetchAnswerEntry entry = Marker(partition);
  entry.header.error = raft::RaftError::kUnknownTopicOrPartition;
  return entry;
}

LaneResponse AnswerTo(const FetchBatch& request, uint64_t number,
                      std::vector<FetchAnswerEntry> entries, uint64_t leader_life = 5) {
  FetchAnswer answer;
  answer.session = SessionAnswerPlace{request.session->session_id, number,
                                      request.session->request_number, SessionError::kNone};
  answer.entries = std::move(entries);
  return LaneResponse{PeerIdentity{Key(2), Incarnation(leader_life)}, std::move(answer)};
}

class FollowerSessionTest : public ::testing::Test {
 protected:
  void Name(PartitionId partition, uint64_t number, uint64_t stint = kStint) {
    FetchEntry entry;
    entry.partition = partition;
    entry.current_leader_epoch = Epoch(1);
    entry.fetch_offset = Offset(static_cast<int64_t>(number));
    session_.Name(entry, raft::Correlation{Key(2), stint, number});
  }

  // Returns the next request, which must be due.
  FetchBatch Next() {
    std::optional<FetchBatch> batch = session_.NextRequest();
    EXPECT_TRUE(batch.has_value());
    return batch.value_or(FetchBatch{SessionRequestPlace{}, AsReplica{}, {}, 0, {}});
  }
  // The entries of a request as text: "1@4" names topic 1 at offset 4, and "-2" withdraws topic 2.
  static std::vector<std::string> Says(const FetchBatch& batch) {
    std::vector<std::string> said;
    for (const FetchEntry& entry : batch.entries) {
      const uint64_t topic = entry.partition.topic.value();
      said.push_back(entry.withdraw ? absl::StrCat("-", topic)
                                    : absl::StrCat(topic, "@", entry.fetch_offset.value()));
    }
    return said;
  }

  // Takes an answer, and returns the deliveries as text: "1@4" is the answer to Fetch number 4 of
  // topic 1, and "1@4!" is its failure.
  std::vector<std::string> Answer(const FetchBatch& request,
                                  const std::optional<LaneResponse>& response,
                                  MonoTime now = At(0)) {
    std::vector<std::string> seen;
    for (const FollowerSession::Delivery& delivery :
         session_.OnAnswer(*request.session, response, now)) {
      EXPECT_EQ(delivery.correlation.peer, Key(2));
      seen.push_back(absl::StrCat(delivery.partition.topic.value(), "@",
                                  delivery.correlation.number,
                                  delivery.answer.has_value() ? "" : "!"));
    }
    return seen;
  }

  uint64_t next_session_id_ = 1;
  FollowerSession session_{&next_session_id_, 16, 100};
};

TEST_F(FollowerSessionTest, SendsNothingWithoutPartitions) {
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  session_.Withdraw(kA);
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  EXPECT_TRUE(session_.idle());
  EXPECT_FALSE(session_.open());
  EXPECT_EQ(next_session_id_, 1u) << "no session was opened";
}

TEST_F(FollowerSessionTest, NamesAllPartitionsFirstAndThenOnlyChangedOnes) {
  Name(kA, 1);
  Name(kB, 2);
  const FetchBatch first = Next();
  EXPECT_THAT(Says(first), ElementsAre("1@1", "2@2"));
  EXPECT_EQ(first.session->session_id, 1u);
  EXPECT_EQ(first.session->request_number, 1u);
  EXPECT_EQ(first.session->newest_answer_seen, 0u);
  EXPECT_EQ(first.session->lane_count, 16u);
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), ElementsAre("1@1"));
  Name(kA, 3);
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("1@3"));
  EXPECT_EQ(second.session->session_id, 1u);
  EXPECT_EQ(second.session->request_number, 2u);
  EXPECT_EQ(second.session->newest_answer_seen, 1u);
}

TEST_F(FollowerSessionTest, SendsRequestsAsLongAsAFetchWaits) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_EQ(session_.NextRequest(), std::nullopt) << "the leader already holds a request";
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {})), IsEmpty());
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), IsEmpty()) << "unchanged partitions must not be named";
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kA)})), ElementsAre("1@1"));
  EXPECT_EQ(session_.NextRequest(), std::nullopt) << "no Fetch waits any longer";
}

TEST_F(FollowerSessionTest, HasAtMostTwoOpenRequests) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kB, 2);
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("2@2"));
  Name(kC, 3);
  session_.Withdraw(kA);
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {})), IsEmpty());
  EXPECT_THAT(Says(Next()), ElementsAre("3@3", "-1"));
}

TEST_F(FollowerSessionTest, ALaterRequestTakesOverTheEntriesOfAParkedOne) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kB, 2);
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {})), IsEmpty());
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kA), Nothing(kB)})),
              ElementsAre("1@1", "2@2"));
}

TEST_F(FollowerSessionTest, AnAnswerToAnEarlierRequestIsNotDelivered) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kA, 2, kStint + 1);
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), IsEmpty())
      << "this Fetch was replaced, even if the new one is not sent yet";
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("1@2"));
  Name(kB, 3);
  const FetchBatch third = Next();
  Name(kA, 4);
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kA)})), IsEmpty());
  const FetchBatch fourth = Next();
  EXPECT_THAT(Answer(third, AnswerTo(third, 3, {Nothing(kA)})), IsEmpty());
  EXPECT_THAT(Answer(fourth, AnswerTo(fourth, 4, {Nothing(kA)})), ElementsAre("1@4"));
}

TEST_F(FollowerSessionTest, EachFetchGetsOneDelivery) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA), Nothing(kA), Failure(kA)})),
              ElementsAre("1@1"));
  Name(kB, 2);
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kA), Nothing(kC)})), IsEmpty());
  EXPECT_THAT(Answer(Next(), std::nullopt), ElementsAre("2@2!"))
      << "a Fetch with an answer must not fail later";
}

TEST_F(FollowerSessionTest, AnswersAreTakenInTheOrderInWhichTheyWereSent) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kB, 2);
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kB)})), IsEmpty());
  EXPECT_EQ(session_.LastSeen(kB, kStint), std::nullopt);
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), ElementsAre("1@1", "2@2"));
}

TEST_F(FollowerSessionTest, AMissingAnswerEndsTheSessionWhenNoRequestIsOpen) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 2, {Nothing(kA)})), ElementsAre("1@1!"));
  EXPECT_FALSE(session_.open());
  Name(kA, 2);
  const FetchBatch second = Next();
  EXPECT_EQ(second.session->session_id, 2u);
  EXPECT_EQ(second.session->request_number, 1u);
  EXPECT_EQ(second.session->newest_answer_seen, 0u);
}

TEST_F(FollowerSessionTest, ARepeatedAnswerNumberEndsTheSession) {
  Name(kA, 1);
  Name(kB, 2);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), ElementsAre("1@1"));
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 1, {Nothing(kB)})), ElementsAre("2@2!"));
  EXPECT_FALSE(session_.open());
}

TEST_F(FollowerSessionTest, TwoAnswersOfOneNumberEndTheSession) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kB, 2);
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {})), IsEmpty());
  EXPECT_THAT(Answer(first, AnswerTo(first, 2, {})), ElementsAre("1@1!", "2@2!"));
}

TEST_F(FollowerSessionTest, AFailureEndsTheSessionAndAllWaitingFetches) {
  Name(kA, 1);
  const FetchBatch first = Next();
  Name(kB, 2);
  const FetchBatch second = Next();
  Name(kC, 3);
  EXPECT_THAT(Answer(first, std::nullopt), ElementsAre("1@1!", "2@2!", "3@3!"));
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  EXPECT_TRUE(session_.idle());
  Name(kB, 4);
  const FetchBatch third = Next();
  EXPECT_EQ(third.session->session_id, 2u);
  EXPECT_THAT(Answer(second, AnswerTo(second, 1, {Nothing(kB)})), IsEmpty())
      << "this answer belongs to the session that has ended";
  EXPECT_THAT(Answer(third, AnswerTo(third, 1, {Nothing(kB)})), ElementsAre("2@4"));
}

TEST_F(FollowerSessionTest, EachWrongAnswerEndsTheSession) {
  const auto mutate = [](auto change) {
    return [change](const FetchBatch& request) {
      LaneResponse response = AnswerTo(request, 1, {Nothing(kA)});
      change(response, std::get<FetchAnswer>(response.body));
      return response;
    };
  };
  const std::vector<std::function<LaneResponse(const FetchBatch&)>> wrong = {
      mutate(
          [](LaneResponse&, FetchAnswer& a) { a.session->error = SessionError::kInvalidRequest; }),
      mutate([](LaneResponse&, FetchAnswer& a) { ++a.session->session_id; }),
      mutate([](LaneResponse&, FetchAnswer& a) { ++a.session->request_number; }),
      mutate([](LaneResponse&, FetchAnswer& a) { a.session->answer_number = 0; }),
      mutate([](LaneResponse&, FetchAnswer& a) { a.session.reset(); }),
      mutate([](LaneResponse& r, FetchAnswer&) { r.responder.incarnation.reset(); }),
      mutate([](LaneResponse& r, FetchAnswer&) { r.body = HeaderAnswer{}; }),
      mutate([](LaneResponse& r, FetchAnswer&) { r.body = RefusedRequest{}; }),
  };
  for (size_t i = 0; i < wrong.size(); ++i) {
    Name(kA, i + 1);
    const FetchBatch request = Next();
    EXPECT_THAT(Answer(request, wrong[i](request)), ElementsAre(absl::StrCat("1@", i + 1, "!")));
    EXPECT_FALSE(session_.open()) << i;
  }
}

TEST_F(FollowerSessionTest, ARestartOfTheLeaderEndsTheSession) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_EQ(session_.leader_incarnation(), std::nullopt);
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {}, 5)), IsEmpty());
  EXPECT_EQ(session_.leader_incarnation(), Incarnation(5));
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Nothing(kA)}, 6)), ElementsAre("1@1!"));
  EXPECT_EQ(session_.leader_incarnation(), std::nullopt) << "the next session must learn it again";
}

TEST_F(FollowerSessionTest, AnUnsentFetchNeedsNoWithdrawal) {
  Name(kA, 1);
  session_.Withdraw(kA);
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  EXPECT_TRUE(session_.idle());
}

TEST_F(FollowerSessionTest, AWithdrawnPartitionIsNamedAtOnceAndGetsNoDelivery) {
  Name(kA, 1);
  Name(kB, 2);
  const FetchBatch first = Next();
  session_.Withdraw(kA);
  EXPECT_FALSE(session_.idle());
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("-1"));
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), IsEmpty());
  EXPECT_EQ(session_.LastSeen(kA, kStint), std::nullopt);
  EXPECT_THAT(Answer(second, std::nullopt), ElementsAre("2@2!"));
}

TEST_F(FollowerSessionTest, AWithdrawalIsSentEvenWithoutOtherNews) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Nothing(kA)})), ElementsAre("1@1"));
  EXPECT_EQ(session_.NextRequest(), std::nullopt);
  session_.Withdraw(kA);
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("-1"));
  EXPECT_FALSE(session_.idle());
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {})), IsEmpty());
  EXPECT_TRUE(session_.idle());
}

TEST_F(FollowerSessionTest, AnUnsentFetchThatReplacedASentOneNeedsAWithdrawal) {
  Name(kA, 1);
  (void)Next();
  Name(kA, 2);
  session_.Withdraw(kA);
  EXPECT_THAT(Says(Next()), ElementsAre("-1"));
}

TEST_F(FollowerSessionTest, ANewFetchReplacesTheWithdrawal) {
  Name(kA, 1);
  (void)Next();
  session_.Withdraw(kA);
  Name(kA, 2, kStint + 1);
  EXPECT_THAT(Says(Next()), ElementsAre("1@2"))
      << "a partition that is named twice would be refused";
}

TEST_F(FollowerSessionTest, AFullRequestStillWithdrawsAllOldClaims) {
  FollowerSession small(&next_session_id_, 16, 1);
  const auto name = [&small](PartitionId partition, int64_t number) {
    FetchEntry entry;
    entry.partition = partition;
    entry.fetch_offset = Offset(number);
    small.Name(entry, raft::Correlation{Key(2), kStint, static_cast<uint64_t>(number)});
  };
  for (const PartitionId& id : {kA, kB, kC}) name(id, 1);
  uint64_t answers = 0;
  for (const char* said : {"1@1", "2@1", "3@1"}) {
    const FetchBatch batch = *small.NextRequest();
    EXPECT_THAT(Says(batch), ElementsAre(said));
    (void)small.OnAnswer(*batch.session, AnswerTo(batch, ++answers, {}), At(0));
  }
  // All three change their epoch in one round, but a request has room for only one.
  for (const PartitionId& id : {kA, kB, kC}) small.Withdraw(id);
  for (const PartitionId& id : {kA, kB}) name(id, 2);
  const FetchBatch changed = *small.NextRequest();
  EXPECT_THAT(Says(changed), ElementsAre("1@2", "-2", "-3"));
  EXPECT_THAT(Says(*small.NextRequest()), ElementsAre("2@2"));
}

TEST_F(FollowerSessionTest, AWithdrawalByTheLeaderEndsItsClaimAndTheAnswerFollows) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {}), At(1)), IsEmpty());
  EXPECT_EQ(session_.LastSeen(kA, kStint), At(1));
  const FetchBatch second = Next();
  EXPECT_THAT(Answer(second, AnswerTo(second, 2, {Marker(kA)}), At(2)), IsEmpty());
  EXPECT_EQ(session_.LastSeen(kA, kStint), std::nullopt);
  const FetchBatch third = Next();
  EXPECT_THAT(Says(third), IsEmpty()) << "the Fetch still waits, so it is not named again";
  EXPECT_THAT(Answer(third, AnswerTo(third, 3, {}), At(3)), IsEmpty());
  EXPECT_EQ(session_.LastSeen(kA, kStint), std::nullopt);
  const FetchBatch fourth = Next();
  EXPECT_THAT(Answer(fourth, AnswerTo(fourth, 4, {Nothing(kA)}), At(4)), ElementsAre("1@1"));
}

TEST_F(FollowerSessionTest, AnErrorWithoutAnEpochFailsOnlyItsPartition) {
  Name(kA, 1);
  Name(kB, 2);
  const FetchBatch first = Next();
  EXPECT_THAT(Answer(first, AnswerTo(first, 1, {Failure(kA), Nothing(kB)})),
              ElementsAre("1@1!", "2@2"));
  EXPECT_TRUE(session_.open());
}

TEST_F(FollowerSessionTest, AnAnswerVouchesOnlyForPartitionsNamedBefore) {
  Name(kA, 1);
  const FetchBatch first = Next();
  EXPECT_EQ(session_.LastSeen(kA, kStint), std::nullopt);
  Name(kB, 2);
  const FetchBatch second = Next();
  Name(kC, 3);
  (void)Answer(first, AnswerTo(first, 1, {}), At(10));
  EXPECT_EQ(session_.LastSeen(kA, kStint), At(10));
  EXPECT_EQ(session_.LastSeen(kB, kStint), std::nullopt) << "kB was named in a later request";
  EXPECT_EQ(session_.LastSeen(kC, kStint), std::nullopt) << "kC was not sent yet";
  (void)Answer(second, AnswerTo(second, 2, {}), At(20));
  EXPECT_EQ(session_.LastSeen(kA, kStint), At(20));
  EXPECT_EQ(session_.LastSeen(kB, kStint), At(20));
  EXPECT_EQ(session_.LastSeen(kA, kStint + 1), std::nullopt) << "the Fetch belongs to another role";
  EXPECT_EQ(session_.LastSeen(Id(9), kStint), std::nullopt);
}

TEST_F(FollowerSessionTest, AnAnswerVouchesOnlyForPartitionsThatWait) {
  Name(kA, 1);
  Name(kB, 2);
  const FetchBatch first = Next();
  (void)Answer(first, AnswerTo(first, 1, {Nothing(kA)}), At(10));
  EXPECT_EQ(session_.LastSeen(kA, kStint), std::nullopt) << "kA has its answer and no longer waits";
  EXPECT_EQ(session_.LastSeen(kB, kStint), At(10));
  Name(kB, 3);
  EXPECT_EQ(session_.LastSeen(kB, kStint), std::nullopt) << "the new Fetch was not sent yet";
  (void)Answer(Next(), std::nullopt, At(20));
  EXPECT_EQ(session_.LastSeen(kB, kStint), std::nullopt) << "the session has ended";
}

TEST_F(FollowerSessionTest, ANewReaderIsAnnouncedAtTheSamePosition) {
  FetchEntry entry;
  entry.partition = kA;
  entry.fetch_offset = Offset(4);
  entry.watermark_may_wait = true;
  session_.Name(entry, raft::Correlation{Key(2), kStint, 4});
  const FetchBatch first = Next();
  EXPECT_TRUE(first.entries.at(0).watermark_may_wait);
  session_.HurryWatermark(kB);
  EXPECT_FALSE(session_.NextRequest().has_value()) << "the session does not name this partition";
  session_.HurryWatermark(kA);
  const FetchBatch second = Next();
  EXPECT_THAT(Says(second), ElementsAre("1@4"));
  EXPECT_FALSE(second.entries.at(0).watermark_may_wait);
  session_.HurryWatermark(kA);
  EXPECT_FALSE(session_.NextRequest().has_value()) << "the leader was told already";
  // The position is the same, so an answer that was on its way already counts.
  EXPECT_THAT(session_.OnAnswer(*first.session, AnswerTo(first, 1, {Nothing(kA)}), At(0)),
              SizeIs(1));
  EXPECT_THAT(session_.OnAnswer(*second.session, AnswerTo(second, 2, {Nothing(kA)}), At(0)),
              IsEmpty());
}

TEST_F(FollowerSessionTest, SessionsOfOneShardNeverShareAnId) {
  FollowerSession other(&next_session_id_, 16, 100);
  Name(kA, 1);
  other.Name(FetchEntry{}, raft::Correlation{Key(3), kStint, 1});
  const FetchBatch first = Next();
  EXPECT_EQ(other.NextRequest()->session->session_id, 2u);
  (void)Answer(first, std::nullopt);
  Name(kA, 2);
  EXPECT_EQ(Next().session->session_id, 3u);
}

class StandingFollowerTest : public FollowerSessionTest {
 protected:
  StandingFollowerTest() {
    Name(kA, 1);
    first_ = Next();
    first_.session->standing = true;
  }
  // The next response to the first request.
  std::vector<std::string> More() {
    FetchAnswerEntry entry = Nothing(kA);
    entry.span = raft::FetchSpan{};
    LaneResponse response = AnswerTo(first_, ++answers_, {entry});
    std::get<FetchAnswer>(response.body).session->more = true;
    return Answer(first_, response, MonoTime{});
  }
  void Acknowledge(uint64_t number) {
    FetchEntry entry;
    entry.partition = kA;
    entry.continues = true;
    session_.Name(entry, raft::Correlation{Key(2), kStint, number});
  }

  FetchBatch first_;
  uint64_t answers_ = 0;
};

TEST_F(StandingFollowerTest, EntriesCountUntilThePartitionHasAPlainFetch) {
  EXPECT_THAT(More(), ElementsAre("1@1"));
  EXPECT_THAT(More(), ElementsAre("1@1"));
  Acknowledge(2);
  EXPECT_TRUE(Next().entries.at(0).continues);
  EXPECT_THAT(More(), ElementsAre("1@2"));
  Name(kA, 3);
  EXPECT_FALSE(Next().entries.at(0).continues);
  EXPECT_THAT(More(), IsEmpty());
}

TEST_F(StandingFollowerTest, EchoesWithAtMost64RequestsInFlight) {
  for (int i = 0; i < 63; ++i) {
    (void)More();
    EXPECT_EQ(Next().session->newest_answer_seen, answers_);
    EXPECT_FALSE(session_.NextRequest().has_value());
  }
  (void)More();
  EXPECT_EQ(session_.NextRequestTime(), kNever);
}

TEST_F(StandingFollowerTest, RequestsKeepTheirSpacing) {
  session_.SetSpacing(Ms(2));
  (void)More();
  Acknowledge(2);
  EXPECT_EQ(session_.NextRequestTime(), MonoTime{} + Ms(2));
}

TEST_F(StandingFollowerTest, ANewSessionHasNothingToContinue) {
  (void)More();
  (void)session_.GiveUp();
  Acknowledge(2);
  EXPECT_FALSE(Next().entries.at(0).continues);
}

TEST_F(StandingFollowerTest, ARepeatedFetchDoesNotLeaveAfterATruncation) {
  session_.Report(kA, {});
  FetchAnswerEntry entry = Nothing(kA);
  entry.diverging = OffsetAndEpoch{};
  EXPECT_THAT(Answer(first_, AnswerTo(first_, 1, {entry})), ElementsAre("1@1"));
  EXPECT_FALSE(session_.NextRequest().has_value());
}

TEST_F(StandingFollowerTest, MoreWithoutCreditEndsTheSession) {
  first_.session->standing = false;
  EXPECT_THAT(More(), ElementsAre("1@1!"));
}

}  // namespace
}  // namespace quorum::shard
