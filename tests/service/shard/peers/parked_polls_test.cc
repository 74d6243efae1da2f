// The leader's end of a fetch session that keeps spare polls.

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

// All batches are cached and have one size. The budget of a request holds four.
class ParkedPollsTest : public ::testing::Test {
 protected:
  static SessionRequestPlace Place(uint64_t number, uint32_t parked_max, uint64_t seen = 0) {
    SessionRequestPlace place{1, number, seen, 16};
    place.parked_max = parked_max;
    return place;
  }

  // Executes the next request. True if that releases an earlier one.
  bool Poll(uint32_t parked_max, uint64_t seen = 0) {
    FetchBatch batch;
    batch.session = Place(++requests_, parked_max, seen);
    batch.max_bytes = 4 * batch_size_;
    const auto ignore = [](const LaneResponse&) {};
    return session_.Execute(batch, ignore, At(0), At(500), reader_).has_value();
  }
  void Park(uint32_t count) {
    for (uint32_t i = 0; i < count; ++i) EXPECT_FALSE(Poll(count));
  }

  void Serve(uint64_t topic, int64_t batches) {
    LeaderSession::Ready ready;
    ready.entry.partition = Id(topic);
    ready.range = raft::ServeRecords{Offset(0), Offset(batches)};
    (void)session_.Await(Id(topic), Epoch(1), topic);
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

  const size_t batch_size_ = BatchAt(Id(1), 0).size();
  const LeaderSession::ReadCache reader_ = [this](PartitionId partition,
                                                  const raft::ServeRecords& range, size_t bytes) {
    std::vector<RecordBatch> batches;
    for (Offset at = range.from; at < range.end; at = at + 1) {
      if (!batches.empty() && (batches.size() + 1) * batch_size_ > bytes) break;
      batches.push_back(BatchAt(partition, at.value()));
    }
    return std::optional(batches);
  };
  uint64_t requests_ = 0;
  LeaderSession session_{PeerIdentity{Key(2), Incarnation(3)}, 1};
};

TEST_F(ParkedPollsTest, ASparePollCarriesNewsAndNamesTheNewestRequest) {
  Park(2);
  Serve(2, 1);
  EXPECT_EQ(Flush().value().session->request_number, 2u);
  Serve(3, 1);
  const FetchAnswer spare = Flush(At(100)).value();
  EXPECT_EQ(CarriedBytes(spare, Id(3)), batch_size_);
  EXPECT_EQ(spare.session->request_number, 1u);
  EXPECT_EQ(spare.session->executed_request, 2u);
  EXPECT_EQ(session_.LastSeen(Id(3), Epoch(1)), At(0)) << "only a request shows a live follower";
}

TEST_F(ParkedPollsTest, NoMoreRequestsWaitThanTheNewestAllows) {
  Park(kParkedPollsMax);
  EXPECT_TRUE(Poll(1000));
  EXPECT_TRUE(Poll(1));
  int released = 0;
  while (Flush().has_value()) ++released;
  EXPECT_EQ(released, 7);
}

TEST_F(ParkedPollsTest, ARequestMayOvertakeFifteenOthers) {
  EXPECT_EQ(session_.Admit(Place(16, 1)), LeaderSession::Admission::kHold);
  EXPECT_EQ(session_.Admit(Place(17, 1)), LeaderSession::Admission::kRefuse);
}

TEST_F(ParkedPollsTest, ABacklogWaitsForItsEchoAlthoughPollsAreLeft) {
  Park(3);
  Serve(2, 100);
  EXPECT_EQ(FlushedBatches(), 4u);
  Serve(3, 100);
  EXPECT_FALSE(Flush().has_value());
  EXPECT_EQ(FlushedBatches(At(500)), 0u);
  (void)Poll(3, /*seen=*/1);
  EXPECT_EQ(FlushedBatches(), 4u);
}

TEST_F(ParkedPollsTest, AReadSpendsOneSparePoll) {
  Park(3);
  session_.SolicitEcho(0);
  EXPECT_TRUE(Flush().has_value());
  session_.SolicitEcho(0);
  EXPECT_FALSE(Flush().has_value());
  // This request has crossed the answer, so the follower has no reason to send another one.
  (void)Poll(3);
  session_.SolicitEcho(0);
  EXPECT_TRUE(Flush().has_value());
}

TEST_F(ParkedPollsTest, AStoppingNodeReleasesAllPolls) {
  Park(3);
  session_.Hurry();
  int released = 0;
  while (Flush().has_value()) ++released;
  EXPECT_EQ(released, 3);
}

}  // namespace
}  // namespace quorum::shard
