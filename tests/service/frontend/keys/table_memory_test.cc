#include "service/frontend/keys/table/table_memory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <vector>

#include "base/prng.h"

namespace quorum::frontend {
namespace {

constexpr size_t kLimit = 1'000;

// Tables that are loaded in steps, with a check of the guarantees at each one.
class MemoryModel {
 public:
  // The numbers from 100 on are the partitions of one topic.
  static PartitionId IdOf(uint64_t number) {
    const uint64_t topic = std::min<uint64_t>(number, 100);
    return {TopicId(topic), static_cast<uint32_t>(number - topic)};
  }

  void Add(uint64_t topic, bool leases) {
    memory.Add(IdOf(topic), leases);
    tables_[IdOf(topic)].leases = leases;
  }

  // Returns whether the table is in memory afterwards.
  bool Use(uint64_t topic, size_t full, TableNeed need) {
    const PartitionId id = IdOf(topic);
    Table& table = tables_.at(id);
    memory.NoteUse(id, need, now);
    table.used_at = now;
    if (need == TableNeed::kRequired) table.required_at = now;
    if (table.bytes == 0 && !memory.MayLoad(id, need, now)) return false;
    loads += table.bytes == 0 ? 1 : 0;
    do {
      table.bytes = std::min(table.bytes + 20, full);
      const bool complete = table.bytes == full;
      for (const PartitionId gone : memory.Resize(id, table.bytes, complete, now)) {
        CheckEviction(id, gone);
        tables_.at(gone).bytes = 0;
      }
      CheckSum(complete || table.bytes == 0 ? 0 : kLimit / 8);
    } while (table.bytes != 0 && table.bytes != full);
    return table.bytes == full;
  }

  TableMemory memory{kLimit, /*lease_table_bytes_max=*/600};
  MonoTime now;
  int loads = 0;

 private:
  struct Table {
    bool leases = false;
    size_t bytes = 0;
    MonoTime used_at = MonoTime::min();
    MonoTime required_at = MonoTime::min();
    TopicId evicted_by;
  };

  bool IsRecent(MonoTime time) const { return now < time + TableMemory::kIdleAfter; }

  size_t BytesOf(TopicId topic) const {
    size_t bytes = 0;
    for (const auto& [id, table] : tables_) bytes += id.topic == topic ? table.bytes : 0;
    return bytes;
  }

  void CheckEviction(PartitionId by, PartitionId gone) {
    const Table& winner = tables_.at(by);
    Table& victim = tables_.at(gone);
    EXPECT_FALSE(victim.leases);
    if (&winner == &victim || winner.leases) return;
    EXPECT_TRUE(IsRecent(winner.required_at) || !IsRecent(victim.used_at));
    EXPECT_TRUE(!IsRecent(victim.required_at) || BytesOf(gone.topic) >= 2 * BytesOf(by.topic) ||
                winner.evicted_by == gone.topic);
    victim.evicted_by = by.topic;
  }

  void CheckSum(size_t slack) const {
    size_t all = 0;
    size_t leased = 0;
    for (const auto& [id, table] : tables_) {
      all += table.bytes;
      leased += table.leases ? table.bytes : 0;
    }
    EXPECT_EQ(memory.bytes(), all);
    EXPECT_LE(all, std::max(kLimit, leased + kLimit / 32) + slack);
  }

  std::map<PartitionId, Table> tables_;
};

TEST(TableMemoryTest, RandomUsesKeepTheGuaranteesAndATinyTable) {
  for (uint64_t seed = 0; seed < 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Prng prng(seed);
    MemoryModel model;
    for (uint64_t topic = 0; topic < 7; ++topic) model.Add(topic, /*leases=*/topic < 2);
    for (int step = 0; step < 100; ++step) {
      const uint64_t topic = prng.Below(6);
      const size_t size = 10 + prng.Below(topic < 2 ? 800 : 1 + prng.Below(1'500));
      const bool is_required = prng.Chance(500'000);
      const bool fits =
          model.Use(topic, size, is_required ? TableNeed::kRequired : TableNeed::kOptional);
      EXPECT_TRUE(fits || topic >= 2);
      EXPECT_TRUE(model.Use(6, 5, TableNeed::kRequired));
      model.now += std::chrono::seconds(prng.Below(20));
    }
  }
}

TEST(TableMemoryTest, TwoTablesOfAnySizesStopEvictingEachOther) {
  for (size_t first = 50; first <= kLimit; first += 50) {
    for (size_t second = 50; second <= kLimit; second += 50) {
      MemoryModel model;
      model.Add(1, false);
      model.Add(2, false);
      for (int i = 0; i < 10; ++i) {
        const bool has_first = model.Use(1, first, TableNeed::kRequired);
        const bool has_second = model.Use(2, second, TableNeed::kRequired);
        EXPECT_TRUE(first >= 2 * second ? has_second : has_first) << first << " and " << second;
      }
      EXPECT_LE(model.loads, 4) << first << " and " << second;
    }
  }
}

TEST(TableMemoryTest, ManySmallPartitionsTakeNoTableOfASmallerTopic) {
  for (const size_t size : {15u, 50u, 400u}) {
    MemoryModel model;
    model.Add(1, false);
    for (uint64_t number = 100; number < 164; ++number) model.Add(number, false);
    for (size_t i = 0; i < 200; ++i) {
      EXPECT_TRUE(model.Use(1, size < 100 ? size + i : size, TableNeed::kRequired)) << size;
      model.Use(100 + i % 64, 20, TableNeed::kRequired);
    }
  }
}

TEST(TableMemoryTest, AGetNeitherKeepsNorBansWhatAListNeeds) {
  MemoryModel model;
  model.Add(1, false);
  model.Add(2, false);
  EXPECT_TRUE(model.Use(1, 400, TableNeed::kOptional));
  EXPECT_FALSE(model.Use(2, 780, TableNeed::kOptional));
  EXPECT_TRUE(model.Use(2, 780, TableNeed::kRequired));
  EXPECT_FALSE(model.Use(1, 400, TableNeed::kOptional));
}

using testing::ElementsAre;
using testing::IsEmpty;

// Each case fails without the rule that it names.
class MemoryRuleTest : public testing::Test {
 protected:
  MemoryRuleTest() {
    for (const PartitionId id : {a_, b_, c_, sibling_of_a_}) memory_.Add(id, /*leases_keys=*/false);
  }

  // Both return the evicted tables.
  std::vector<PartitionId> Loaded(PartitionId id, size_t bytes, bool complete = true) {
    memory_.NoteUse(id, TableNeed::kRequired, now_);
    return memory_.Resize(id, bytes, complete, now_);
  }
  std::vector<PartitionId> Loading(PartitionId id, size_t bytes) {
    return Loaded(id, bytes, false);
  }
  bool MayLoad(PartitionId id) const { return memory_.MayLoad(id, TableNeed::kRequired, now_); }

  // The second table evicts the first by looking small, and then grows.
  void Displace(size_t final_bytes) {
    Loaded(a_, 900);
    ASSERT_THAT(Loading(b_, 300), ElementsAre(a_));
    Loaded(b_, final_bytes);
  }

  const PartitionId a_{TopicId(1), 0};
  const PartitionId sibling_of_a_{TopicId(1), 1};
  const PartitionId b_{TopicId(2), 0};
  const PartitionId c_{TopicId(3), 0};
  TableMemory memory_{kLimit, /*lease_table_bytes_max=*/600};
  MonoTime now_;
};

TEST_F(MemoryRuleTest, ALoadUnderWayDoesNotCountAgainstACompleteTable) {
  Loaded(a_, 400);
  Loading(b_, 700);
  EXPECT_THAT(Loaded(a_, 410), IsEmpty());
}

TEST_F(MemoryRuleTest, ATableThatCanNeverFitEvictsNoOther) {
  Loaded(a_, 100);
  now_ += TableMemory::kIdleAfter;
  EXPECT_THAT(Loading(b_, 1'200), ElementsAre(b_));
}

TEST_F(MemoryRuleTest, ALoadGetsAnEighthMoreToLearnItsSize) {
  Loaded(a_, 700);
  EXPECT_THAT(Loading(b_, 340), IsEmpty());
  EXPECT_THAT(Loaded(b_, 400), ElementsAre(b_));
}

TEST_F(MemoryRuleTest, AVictimReclaimsItsRoomFromATopicThatOnlyLookedSmall) {
  Displace(600);
  EXPECT_THAT(Loaded(a_, 900), ElementsAre(b_));
  EXPECT_THAT(Loaded(b_, 600), ElementsAre(b_)) << "a reclaim gives no right to reclaim";
}

TEST_F(MemoryRuleTest, ARefusedVictimLoadsAtOnceWhenItMayReclaim) {
  Displace(300);
  ASSERT_THAT(Loaded(a_, 900), ElementsAre(a_));
  EXPECT_FALSE(MayLoad(a_));
  Loaded(b_, 600);
  EXPECT_TRUE(MayLoad(a_));
}

TEST_F(MemoryRuleTest, AVictimThatWasStillLoadingReclaimsNothing) {
  Loading(a_, 900);
  ASSERT_THAT(Loading(b_, 300), ElementsAre(a_));
  Loaded(b_, 600);
  EXPECT_THAT(Loaded(a_, 900), ElementsAre(a_));
}

TEST_F(MemoryRuleTest, AFailedReclaimIsNotRepeated) {
  Displace(700);
  ASSERT_THAT(Loading(a_, 1'200), ElementsAre(a_));
  EXPECT_FALSE(MayLoad(a_));
}

TEST_F(MemoryRuleTest, ACompleteLoadEndsTheRightToReclaim) {
  Displace(450);
  ASSERT_THAT(Loaded(a_, 500), IsEmpty());
  EXPECT_THAT(Loaded(a_, 800), ElementsAre(a_));
}

TEST_F(MemoryRuleTest, APartitionEvictsOnlyASiblingOfTwiceItsSize) {
  Loaded(a_, 900);
  EXPECT_THAT(Loaded(sibling_of_a_, 460), ElementsAre(sibling_of_a_));
  EXPECT_THAT(Loaded(sibling_of_a_, 450), ElementsAre(a_));
  EXPECT_THAT(Loaded(a_, 900), ElementsAre(a_));
}

// Such a reclaim could evict nothing, so it would only be a futile load.
TEST_F(MemoryRuleTest, NothingIsReclaimedFromLeases) {
  const PartitionId leased{TopicId(4), 0};
  memory_.Add(leased, /*leases_keys=*/true);
  Loaded(a_, 900);
  ASSERT_THAT(Loaded(leased, 200), ElementsAre(a_));
  ASSERT_THAT(Loaded(a_, 900), ElementsAre(a_));
  Loaded(leased, 500);
  EXPECT_FALSE(MayLoad(a_));
}

TEST_F(MemoryRuleTest, WarmingStopsAtHalfQuietlyAndGivesWayFirst) {
  Loaded(a_, 200);
  now_ += TableMemory::kIdleAfter;
  memory_.NoteUse(b_, TableNeed::kWarming, now_);
  EXPECT_THAT(memory_.Resize(b_, 301, /*complete=*/false, now_), ElementsAre(b_));
  EXPECT_FALSE(memory_.IsTooLarge(b_, now_));
  EXPECT_FALSE(memory_.MayLoad(b_, TableNeed::kWarming, now_ + std::chrono::hours(1)));
  EXPECT_TRUE(MayLoad(b_));
  ASSERT_THAT(memory_.Resize(c_, 300, /*complete=*/true, now_), IsEmpty());
  ASSERT_THAT(Loaded(b_, 500), IsEmpty());
  EXPECT_LE(memory_.NearestLimits(now_).at(c_.topic).ratio(), 0.5);
  EXPECT_THAT(Loaded(b_, 600), ElementsAre(c_));
}

TEST_F(MemoryRuleTest, TheLongestIdleTableGoesFirst) {
  for (const PartitionId id : {sibling_of_a_, a_, b_}) {
    Loaded(id, 300);
    now_ += TableMemory::kIdleAfter;
  }
  EXPECT_THAT(Loaded(c_, 300), ElementsAre(sibling_of_a_));
}

TEST_F(MemoryRuleTest, TheLargestBusyTopicGoesFirst) {
  Loaded(a_, 600);
  Loaded(b_, 400);
  EXPECT_THAT(Loaded(c_, 100), ElementsAre(a_));
}

TEST_F(MemoryRuleTest, ATableThatDoesNotGrowEvictsNothing) {
  Loaded(a_, 300);
  Loading(b_, 820);
  Loaded(a_, 400);
  EXPECT_THAT(Loading(a_, 400), IsEmpty());
}

TEST_F(MemoryRuleTest, AFailedLoadWaitsForRoomACompactionOrAMinute) {
  Loaded(a_, 600);
  Loaded(b_, 600);
  EXPECT_FALSE(MayLoad(b_));
  EXPECT_TRUE(memory_.MayLoad(b_, TableNeed::kRequired, now_ + TableMemory::kIdleAfter));
  memory_.NoteCompacted(b_);
  EXPECT_TRUE(memory_.IsTooLarge(b_, now_));
  EXPECT_TRUE(MayLoad(b_));
  Loaded(b_, 600);
  Loaded(a_, 400);
  EXPECT_TRUE(MayLoad(b_));
  EXPECT_TRUE(memory_.IsTooLarge(b_, now_));
  Loaded(b_, 600);
  EXPECT_FALSE(memory_.IsTooLarge(b_, now_));
}

TEST_F(MemoryRuleTest, APartitionWithLeasesHasALimitOfItsOwnAndLoadsWithoutMemory) {
  TableMemory memory(/*limit=*/0, /*lease_table_bytes_max=*/100);
  memory.Add(a_, /*leases_keys=*/true);
  memory.Add(b_, /*leases_keys=*/false);
  EXPECT_TRUE(memory.MayLoad(a_, TableNeed::kRequired, now_));
  EXPECT_FALSE(memory.MayLoad(b_, TableNeed::kRequired, now_));
  memory.Resize(a_, 100, /*complete=*/true, now_);
  EXPECT_EQ(memory.CheckLeaseQuota(a_, 1).value().kind, KeyLimit::Kind::kPartitionLeases);
}

TEST(TableMemoryTest, AWarningPrecedesEachRefusalOfLeasesAndAnEqualShareIsAdmitted) {
  for (uint64_t seed = 0; seed < 100 && !HasFailure(); ++seed) {
    Prng prng(seed);
    MemoryModel model;
    std::vector<size_t> sizes(1 + prng.Below(4));
    for (uint64_t topic = 0; topic < sizes.size(); ++topic) model.Add(topic, /*leases=*/true);
    for (int step = 0; step < 300; ++step) {
      const uint64_t topic = prng.Below(1 + prng.Below(1 + prng.Below(sizes.size())));
      const PartitionId id = MemoryModel::IdOf(topic);
      if (model.memory.CheckLeaseQuota(id, 5).has_value()) {
        const bool below_fair_share = sizes[topic] < kLimit / 2 / sizes.size();
        EXPECT_GE(model.memory.bytes(), below_fair_share ? kLimit * 3 / 4 : kLimit / 2);
        continue;
      }
      const double before = model.memory.NearestLimits(model.now).at(id.topic).ratio();
      model.Use(topic, sizes[topic] += 5, TableNeed::kRequired);
      EXPECT_TRUE(before >= 0.8 || !model.memory.CheckLeaseQuota(id, 5).has_value());
    }
    EXPECT_LE(model.memory.bytes(), kLimit * 3 / 4 + kLimit / 32);
  }
}

TEST(TableMemoryTest, LeasesInTheMiddleOfARefreshLeaveTheReserve) {
  for (const size_t so_far : {kLimit / 2, 3 * kLimit}) {
    MemoryModel model;
    model.Add(1, /*leases=*/true);
    model.Add(2, /*leases=*/false);
    model.Use(1, 2 * kLimit, TableNeed::kRequired);
    model.memory.NoteUse(MemoryModel::IdOf(2), TableNeed::kOptional, model.now);
    model.memory.Resize(MemoryModel::IdOf(1), so_far, /*complete=*/false, model.now);
    EXPECT_TRUE(model.memory.Resize(MemoryModel::IdOf(2), 5, /*complete=*/true, model.now).empty());
  }
}

TEST(TableMemoryTest, EachOfAThousandGreedyTopicsGetsALockAndAllFitTheLimit) {
  constexpr size_t kMemory = 128 << 20;
  constexpr size_t kLockBytes = 1 << 10;
  TableMemory memory(kMemory, /*lease_table_bytes_max=*/kMemory);
  for (uint64_t topic = 1; topic <= 1'000; ++topic) {
    const PartitionId id{TopicId(topic), 0};
    memory.Add(id, /*leases_keys=*/true);
    ASSERT_FALSE(memory.CheckLeaseQuota(id, kLockBytes).has_value()) << topic;
    for (const size_t bytes : {size_t{1} << 20, kLockBytes}) {
      while (!memory.CheckLeaseQuota(id, bytes).has_value())
        memory.Resize(id, memory.BytesOf(id) + bytes, /*complete=*/true, MonoTime());
    }
  }
  EXPECT_LE(memory.bytes(), kMemory);
}

}  // namespace
}  // namespace quorum::frontend
