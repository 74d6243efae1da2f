// The leader's end of a fetch session whose parked request stands.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "service/shard/peers/leader_session.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

// All batches are cached and have one size. The budget of a request holds eight.
class ParkedPollsTest : public ::testing::Test {
 protected:
  // Executes the next request. Returns the final response to the one before.
  std::optional<LeaderSession::Released> Poll(uint64_t seen = 0, bool standing = true) {
    FetchBatch batch;
    batch.session = SessionRequestPlace{1, ++requests_, seen, 16};
    batch.session->standing = standing;
    batch.max_bytes = 8 * batch_size_;
    const auto ignore = [](const LaneResponse&) {};
    return session_.Execute(batch, ignore, At(0), At(500), reader_, Ms(500));
  }
  static FetchEntry Position(uint64_t topic) {
    FetchEntry entry;
    entry.partition = Id(topic);
    entry.current_leader_epoch = Epoch(1);
    entry.fetch_offset = Offset(1);
    return entry;
  }

  void Serve(uint64_t topic, int64_t batches) {
    LeaderSession::Ready ready;
    ready.entry.partition = Id(topic);
    ready.range = raft::ServeRecords{Offset(1), Offset(1 + batches)};
    (void)session_.Await(Id(topic), Epoch(1), topic);
    session_.LetStand(Position(topic));
    session_.Answer(Id(topic), topic, std::move(ready));
  }

  std::optional<FetchAnswer> Flush(MonoTime now = At(0)) {
    auto released = session_.Flush(now, reader_);
    if (!released.has_value()) return std::nullopt;
    return std::move(released->answer);
  }
  size_t FlushedBatches(MonoTime now = At(0)) {
    return CarriedBytes(Flush(now).value()) / batch_size_;
  }

  const size_t batch_size_ = BatchAt(Id(1), 1, 1, 1, 1'000).size();
  const LeaderSession::ReadCache reader_ = [this](PartitionId partition,
                                                  const raft::ServeRecords& range, size_t bytes) {
    std::vector<RecordBatch> batches;
    for (Offset at = range.from; at < range.end; at = at + 1) {
      if (!batches.empty() && (batches.size() + 1) * batch_size_ > bytes) break;
      batches.push_back(BatchAt(partition, at.value(), 1, 1, 1'000));
    }
    return std::optional(batches);
  };
  uint64_t requests_ = 0;
  LeaderSession session_{PeerIdentity{Key(2), Incarnation(3)}, 1};
};

TEST_F(ParkedPollsTest, AResponseUsesUpNeitherTheRequestNorTheFetch) {
  (void)Poll();
  Serve(2, 2);
  const FetchAnswer answer = Flush(At(100)).value();
  EXPECT_TRUE(answer.session->more);
  EXPECT_EQ(answer.entries.at(0).span.value().from.offset, Offset(1));
  EXPECT_EQ(answer.entries.at(0).span.value().to, Offset(3));
  EXPECT_EQ(session_.TakeStanding().at(0).fetch_offset, Offset(3));
  EXPECT_EQ(session_.LastSeen(Id(2), Epoch(1)), At(0)) << "only a request shows a live follower";
  EXPECT_FALSE(Poll().value().answer.session->more);
}

TEST_F(ParkedPollsTest, WithoutCreditNothingStands) {
  (void)Poll(0, /*standing=*/false);
  Serve(2, 1);
  const FetchAnswer answer = Flush().value();
  EXPECT_FALSE(answer.session->more);
  EXPECT_FALSE(answer.entries.at(0).span.has_value());
  EXPECT_TRUE(session_.TakeStanding().empty());
  EXPECT_FALSE(session_.Continue(Position(2)));
}

TEST_F(ParkedPollsTest, ARequestMayOvertake63OthersOnlyAfterMore) {
  (void)Poll();
  EXPECT_EQ(session_.Admit({1, 4, 0, 16}), LeaderSession::Admission::kRefuse);
  Serve(2, 1);
  (void)Flush();
  EXPECT_EQ(session_.Admit({1, 65, 0, 16}), LeaderSession::Admission::kHold);
  EXPECT_EQ(session_.Admit({1, 66, 0, 16}), LeaderSession::Admission::kRefuse);
}

TEST_F(ParkedPollsTest, ABacklogWaitsForItsEchoAndSmallRangesPassIt) {
  (void)Poll();
  Serve(2, 100);
  EXPECT_EQ(FlushedBatches(), 8u);
  Serve(3, 100);
  EXPECT_FALSE(Flush().has_value());
  Serve(4, 1);
  EXPECT_EQ(FlushedBatches(), 1u);
  (void)Poll(/*seen=*/1);
  EXPECT_EQ(FlushedBatches(), 8u);
}

TEST_F(ParkedPollsTest, SmallRangesStopAtTheCreditUntilAnEchoReturnsIt) {
  (void)Poll();
  int sent = 0;
  for (Serve(2, 1); sent < 100 && Flush().has_value(); Serve(2, 1)) ++sent;
  EXPECT_EQ(sent, 6) << "five on credit, and one as a backlog";
  (void)Poll(/*seen=*/2);
  EXPECT_EQ(FlushedBatches(), 1u);
}

TEST_F(ParkedPollsTest, AReadNeedsTheEchoOfOneResponse) {
  (void)Poll();
  (void)session_.Await(Id(2), Epoch(1), 1);
  session_.SolicitEcho(0);
  EXPECT_TRUE(Flush().value().session->more);
  session_.SolicitEcho(0);
  EXPECT_FALSE(Flush().has_value());
  EXPECT_FALSE(session_.HasFollowedSince(Id(2), Epoch(1), 0));
  (void)Poll(/*seen=*/1);
  EXPECT_TRUE(session_.HasFollowedSince(Id(2), Epoch(1), 0));
}

TEST_F(ParkedPollsTest, AnExpiredRequestStaysUntilItsSuccessorCanBeHere) {
  (void)Poll();
  EXPECT_TRUE(Flush(At(500)).value().session->more);
  EXPECT_FALSE(Flush(At(999)).has_value());
  EXPECT_FALSE(Flush(At(1'000)).value().session->more);
}

TEST_F(ParkedPollsTest, AStoppingNodeEndsTheRequest) {
  (void)Poll();
  session_.Hurry();
  EXPECT_FALSE(Flush().value().session->more);
}

}  // namespace
}  // namespace quorum::shard
