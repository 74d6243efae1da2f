// The bindings of Lead on whole shards: they outlast restarts, folds, downloads and refills, and a
// question about them disturbs nothing.

#include <cstdint>
#include <optional>

#include "base/grant.h"
#include "base/prng.h"
#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

class Grants : public StartFixture {
 protected:
  BindingResult BindIf(std::optional<BoundProducer> replaces = std::nullopt) {
    return Await(Post<BindingResult>(
        Leader(), BindIfCall{kLog, "lead", ConditionalBind{replaces, 7}, kNever, nullptr}));
  }
  std::optional<NameHolder> Holder() {
    const BindingResult result =
        Await(Post<BindingResult>(Leader(), WhoIsBoundCall{kLog, "lead", kNever, nullptr}));
    EXPECT_EQ(result.report.outcome, BindingReport::Outcome::kFound);
    return result.report.holder;
  }
  // Restarts the node, which then must know the holder as a leader.
  void ExpectKnownBy(int32_t node, const NameHolder& holder) {
    Restart(node);
    ExpectInStep(node);
    HandOver(node);
    EXPECT_EQ(Holder(), holder);
  }
};

TEST_F(Grants, AGrantOutlastsARestartBeforeAndAfterItsStateIsStored) {
  Begin(Kind::kNone);
  const NameHolder holder = BindIf().report.holder.value();
  ExpectKnownBy(2, holder);
  Wait(5 * kSecond);
  Fill(2);
  Wait(5 * kSecond);
  ExpectKnownBy(3, holder);
  EXPECT_GT(cluster_->recovered(3).replicas.at(0).producers.summary.offset, holder.grant->token);
}

TEST_F(Grants, AGrantOutlastsAFoldAndADownload) {
  Begin(Kind::kCompact);
  cluster_->Kill(3);
  Wait(10 * kSecond);
  const NameHolder holder = BindIf().report.holder.value();
  Fill(60);
  ASSERT_GT(Start(1), holder.grant->token);
  ExpectKnownBy(2, holder);
  ExpectKnownBy(3, holder);
  EXPECT_GT(Seen(3).installations, 0);
  ExpectKnownBy(3, holder);
  const Offset last = Put("last", "value");
  const BindingReport next = BindIf(holder.producer).report;
  EXPECT_EQ(next.outcome, BindingReport::Outcome::kBound);
  EXPECT_EQ(next.data_end, last + 1);
  EXPECT_GT(next.holder->grant->leader_epoch, holder.grant->leader_epoch);
}

TEST_F(Grants, AGrantOutlastsARefill) {
  config_.snapshots.scrub_period = 30 * kSecond;
  damages_ = true;
  Begin(Kind::kNone);
  const NameHolder holder = BindIf().report.holder.value();
  Fill(30);
  Prng prng(1);
  ASSERT_TRUE(cluster_->disk(3).FlipBitOfLog(kLog, &prng));
  ASSERT_TRUE(Until([&] { return Seen(3).refills == 1; }));
  ExpectKnownBy(3, holder);
}

TEST_F(Grants, QuestionsWriteNothingAndWakeNoReplica) {
  Begin(Kind::kNone);
  const NameHolder holder = BindIf().report.holder.value();
  Wait(kMinute);
  const auto steps = [&] {
    return cluster_->shard(1).step_count() + cluster_->shard(2).step_count() +
           cluster_->shard(3).step_count();
  };
  const uint64_t before = steps();
  (void)cluster_->TakeTraffic();
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(Holder(), holder);
    Await(Post<BindingResult>(2, WhoIsBoundCall{kLog, "lead", kNever, nullptr}));
    Wait(kSecond);
  }
  EXPECT_EQ(steps(), before);
  const ShardCluster::Traffic traffic = cluster_->TakeTraffic();
  EXPECT_EQ(traffic.syncs, 0u);
  EXPECT_EQ(traffic.fetch_entries, 0u);
}

TEST_F(Grants, APartitionThatAwaitsItsRestoreHasNoHolderAndGetsNone) {
  origin_ = OffsetAndEpoch{Offset(500), Epoch(7)};
  Begin(Kind::kCompact);
  EXPECT_EQ(BindIf().refusal, AppendRefusal::kRestoring);
  EXPECT_EQ(Holder(), std::nullopt);
}

}  // namespace

}  // namespace quorum::shard
