// The bindings of Lead on a leader whose followers the test plays: what callers learn, and when.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/grant.h"
#include "tests/service/shard/producer_calls.h"
#include "tests/service/shard/shard_producers_fixture.h"

namespace quorum::shard {
namespace {

class ShardGrantsTest : public ShardProducersTest {
 protected:
  using Told = BindingReport::Outcome;

  template <typename Call>
  Awaited<BindingResult> Send(Call call) {
    auto result = std::make_shared<std::optional<BindingResult>>();
    call.done = [result](const BindingResult& value) { *result = value; };
    shard_.Call(std::move(call));
    return result;
  }
  Awaited<BindingResult> BindIf(std::optional<BoundProducer> replaces, uint64_t instance,
                                MonoTime deadline = kNever) {
    return Send(
        BindIfCall{kJudged, "lead", ConditionalBind{replaces, instance}, deadline, nullptr});
  }
  Awaited<BindingResult> Ask(MonoTime deadline = kNever) {
    return Send(WhoIsBoundCall{kJudged, "lead", deadline, nullptr});
  }
  void Prove() { ProveLeadership(shard_, kJudged, ++session_); }
  // Makes the first grant, at offset 2.
  NameHolder First() {
    const auto bound = BindIf(std::nullopt, 7);
    Commit();
    return bound->value().report.holder.value();
  }
};

TEST_F(ShardGrantsTest, AGrantIsToldAfterItsCommitWithItsPlaceInTheLog) {
  (void)Add(Stamp(1, 0, 0), 3);
  const auto first = BindIf(std::nullopt, 7);
  shard_.Sync();
  EXPECT_FALSE(first->has_value());
  Commit();
  EXPECT_EQ(first->value().report.outcome, Told::kBound);
  const int64_t id = first->value().report.holder.value().producer.id;
  const auto second = BindIf(BoundProducer{id, 0}, UINT64_MAX);
  Commit();
  EXPECT_EQ(first->value().report.holder,
            (NameHolder{{id, 0}, OwnershipGrant{Offset(5), Epoch(1), 7}}));
  EXPECT_EQ(second->value().report.holder,
            (NameHolder{{id, 1}, OwnershipGrant{Offset(6), Epoch(1), UINT64_MAX}}));
  EXPECT_EQ(second->value().report.data_end, Offset(5));
  ExpectRefused(Add(Stamp(id, 0, 0)), AppendRefusal::kProducerFenced);
}

TEST_F(ShardGrantsTest, TheOwnerAtTheSameOffsetOfAnotherTopicIsRefused) {
  const PartitionId former = Id(11);
  shard_.Lead(former, VotersOf(3));
  const auto bound =
      Send(BindIfCall{former, "lead", ConditionalBind{std::nullopt, 6}, kNever, nullptr});
  CommitAll(shard_, former);
  const NameHolder stale = bound->value().report.holder.value();
  const NameHolder owner = First();
  ASSERT_EQ(stale.grant.value().token, owner.grant.value().token);
  ExpectRefused(Add(Stamp(stale.producer.id, stale.producer.epoch, 0)),
                AppendRefusal::kUnknownProducer);
  const auto written = Add(Stamp(owner.producer.id, owner.producer.epoch, 0));
  Commit();
  ExpectCommitted(written, 3, /*duplicate=*/false);
}

TEST_F(ShardGrantsTest, GrantsAtTheSameOffsetOfTwoPartitionsHaveDifferentProducers) {
  std::vector<NameHolder> holders;
  for (const uint32_t index : {0u, 1u}) {
    const PartitionId partition{Id(11).topic, index};
    shard_.Lead(partition, VotersOf(3));
    const auto bound =
        Send(BindIfCall{partition, "lead", ConditionalBind{std::nullopt, 6}, kNever, nullptr});
    CommitAll(shard_, partition);
    holders.push_back(bound->value().report.holder.value());
  }
  ASSERT_EQ(holders[0].grant.value().token, holders[1].grant.value().token);
  EXPECT_NE(holders[0].producer.id, holders[1].producer.id);
}

TEST_F(ShardGrantsTest, ABindThatNamesAnotherProducerWritesNothingAndLearnsTheHolder) {
  const auto early = BindIf(BoundProducer{kNamedProducerIds + 2, 0}, 8);
  Prove();
  EXPECT_EQ(early->value().report.outcome, Told::kFound);
  EXPECT_EQ(early->value().report.holder, std::nullopt);
  const NameHolder holder = First();
  const std::optional<BoundProducer> others[] = {std::nullopt, BoundProducer{holder.producer.id, 1},
                                                 BoundProducer{holder.producer.id + 1, 0}};
  for (const std::optional<BoundProducer>& other : others) {
    const auto late = BindIf(other, 8);
    Prove();
    EXPECT_EQ(late->value().report.outcome, Told::kFound);
    EXPECT_EQ(late->value().report.holder, holder);
  }
  EXPECT_EQ(End(), Offset(3));
  EXPECT_TRUE(shard_.judged().empty());
}

TEST_F(ShardGrantsTest, AnUncommittedGrantIsShownToNobody) {
  const auto winner = BindIf(std::nullopt, 7);
  const auto loser = BindIf(std::nullopt, 8);
  const auto asked = Ask();
  shard_.Sync();
  EXPECT_FALSE(loser->has_value() || asked->has_value());
  LoseLeadership();
  EXPECT_EQ(winner->value().report.outcome, Told::kUnknown);
  for (const auto& result : {winner, loser, asked}) {
    EXPECT_EQ(result->value().report.holder, std::nullopt);
  }
  for (const auto& result : {loser, asked, Ask(), BindIf(std::nullopt, 9)}) {
    EXPECT_EQ(result->value().report.outcome, Told::kRefused);
    EXPECT_EQ(result->value().error, raft::RaftError::kNotLeaderOrFollower);
  }
}

TEST_F(ShardGrantsTest, AQuestionWaitsForTheProofOfLeadership) {
  const NameHolder holder = First();
  const auto hasty = Ask(shard_.now() + Ms(50));
  const auto patient = Ask();
  shard_.Advance(Ms(60));
  EXPECT_EQ(hasty->value().report.outcome, Told::kRefused);
  EXPECT_FALSE(patient->has_value());
  Prove();
  EXPECT_EQ(patient->value().report.outcome, Told::kFound);
  EXPECT_EQ(patient->value().report.holder, holder);
}

TEST_F(ShardGrantsTest, AGrantThatIsNotCommittedInTimeIsUnknown) {
  const auto bound = BindIf(std::nullopt, 7, shard_.now() + Ms(50));
  shard_.Advance(Ms(60));
  EXPECT_EQ(bound->value().report.outcome, Told::kUnknown);
  Commit();
}

}  // namespace
}  // namespace quorum::shard
