// The times that a shard tells its meter, on a clock that the test moves.

#include "service/shard/state/shard_meter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <utility>
#include <vector>

#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

class ShardMeterTest : public testing::Test, public ShardMeter {
 protected:
  using Times = std::vector<Duration>;

  ShardMeterTest() { shard_.Lead(id_, VotersOf(3)); }

  void OnStage(AppendStage stage, Duration time, uint64_t appends) override {
    stages_[stage].insert(stages_[stage].end(), appends, time);
  }
  void OnAppended(TopicId topic, size_t records, size_t /*bytes*/, MonoTime /*now*/) override {
    records_[topic] += records;
  }
  void OnFetched(NodeId follower, Duration time, MonoTime /*now*/) override {
    fetches_[follower].push_back(time);
  }

  void Post(MonoTime deadline = kNever) {
    AppendCall call;
    call.partition = id_;
    call.draft = DraftOf(3);
    call.deadline = deadline;
    call.done = [](const AppendResult&) {};
    ASSERT_TRUE(shard_.shard().Post(std::move(call)));
  }
  int64_t End() const { return shard_.Replica(id_).log().end().value(); }
  // The next request of node 2 in its session. It knows the watermark, so it waits for records.
  void FetchFrom(int64_t offset) {
    const int64_t watermark = shard_.Replica(id_).committed().value();
    (void)shard_.Fetch(2, 1, ++requests_, {FetchAt(id_, 1, offset, 1, watermark)});
  }

  const PartitionId id_ = Id(10);
  std::map<AppendStage, Times> stages_;
  std::map<TopicId, size_t> records_;
  std::map<NodeId, Times> fetches_;
  uint64_t requests_ = 0;
  ShardHarness shard_{1, {}, this};
};

TEST_F(ShardMeterTest, EachAppendHasItsOwnTimeInEachStage) {
  EXPECT_THAT(stages_, testing::IsEmpty()) << "the first record of an epoch is no append";
  Post();
  shard_.Sleep(Ms(1));
  Post();
  shard_.Sleep(Ms(2));
  shard_.Run();
  shard_.Sleep(Ms(10));
  shard_.Sync();
  shard_.Sleep(Ms(20));
  FetchFrom(End());
  EXPECT_EQ(stages_[AppendStage::kQueue], (Times{Ms(3), Ms(2)}));
  EXPECT_EQ(stages_[AppendStage::kOwnSync], (Times{Ms(10), Ms(10)}));
  EXPECT_EQ(stages_[AppendStage::kMajority], (Times{Ms(30), Ms(30)}));
  EXPECT_EQ(stages_[AppendStage::kWhole], (Times{Ms(33), Ms(32)}));
  EXPECT_EQ(records_[id_.topic], 6u);
}

TEST_F(ShardMeterTest, ATimeOutCountsAsAWholeAndARefusalDoesNot) {
  Post(shard_.now() + Ms(100));
  shard_.Run();
  shard_.Advance(Ms(100));
  const auto refused = shard_.Append(id_, DraftOf(), kNever, Epoch(7));
  ASSERT_EQ((*refused)->outcome, AppendResult::Outcome::kRefused);
  EXPECT_EQ(stages_[AppendStage::kWhole], Times{Ms(100)});
  EXPECT_EQ(stages_[AppendStage::kMajority], Times{});
}

TEST_F(ShardMeterTest, TheWaitOfAFetchForRecordsIsNotItsTime) {
  const int64_t before = End();
  FetchFrom(before);
  shard_.Advance(Ms(10));
  FetchFrom(before);
  shard_.Advance(Ms(200));
  (void)shard_.Append(id_);
  shard_.Sleep(Ms(3));
  FetchFrom(before);
  EXPECT_THAT(fetches_, testing::IsEmpty()) << "this request has crossed the records";
  shard_.Sleep(Ms(4));
  FetchFrom(End());
  FetchFrom(End());
  EXPECT_EQ(fetches_[NodeId(2)], Times{Ms(7)});
}

TEST_F(ShardMeterTest, RecordsOfAWithdrawnPartitionAreNotWaitedFor) {
  const int64_t before = End();
  (void)shard_.Append(id_);
  FetchFrom(before);
  (void)shard_.Fetch(2, 1, ++requests_, {WithdrawalOf(id_)});
  shard_.Sleep(Ms(100));
  FetchFrom(before);
  shard_.Sleep(Ms(5));
  FetchFrom(End());
  EXPECT_EQ(fetches_[NodeId(2)], Times{Ms(5)});
}

}  // namespace
}  // namespace quorum::shard
