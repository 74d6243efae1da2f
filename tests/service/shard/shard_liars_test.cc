// Peers and clients send a shard random messages, with any values that the codecs accept. They must
// neither end the process nor make it quarantine a replica. There are two exceptions, and both are
// answers: a leader's log proves that records are lost, or a peer is in a later generation.

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/check.h"
#include "tests/service/shard/liars.h"

namespace quorum::shard {
namespace {

// The leader has lost committed records, or its log and this one hold different batches of an
// epoch.
bool IsProofOfLoss(const std::string& reason) {
  return reason == "the leader asks for a truncation below the high watermark" ||
         reason == "the leader's log differs inside of a batch";
}

// Seed 0 to kSeeds - 1; a failure names its seed.
constexpr uint64_t kSeeds = 300;
constexpr int kSteps = 400;

TEST(ShardLiarsTest, NoMessageStopsAReplica) {
  BugsAreFatal().store(true);
  size_t led = 0;
  int64_t records = 0;
  for (uint64_t seed = 0; seed < kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    ShardHarness shard;
    constexpr uint64_t kWrongPpm[] = {300'000, 60'000, 6'000};
    Liars liars(&shard, seed, kWrongPpm[seed % 3]);
    for (int step = 0; step < kSteps; ++step) liars.Step();
    for (size_t i = 0; i < Liars::kPartitions; ++i) {
      const raft::Replica* replica = shard.shard().Find(Id(10 + i));
      if (replica == nullptr) continue;
      const std::string reason = replica->quarantine().value_or("");
      const ElectionState& election = replica->election();
      const bool told = election.superseded && liars.HasAnswered(Id(10 + i), election.epoch);
      EXPECT_TRUE(reason.empty() || IsProofOfLoss(reason) || told) << reason;
      if (replica->role() == raft::RoleKind::kLeader) ++led;
      records += replica->log().end().value();
    }
  }
  // Otherwise the wrong messages have met no interesting states.
  EXPECT_GT(led, kSeeds / 4);
  EXPECT_GT(records, static_cast<int64_t>(kSeeds));
}

// A leader may also dispute the start or the digest of a log. No lie may make a replica store
// something that it cannot read again.
TEST(ShardLiarsTest, NoPointSnapshotOrReportEndsTheProcessOrDamagesTheDisk) {
  BugsAreFatal().store(true);
  std::map<StartChange, size_t> changes;
  for (uint64_t seed = 0; seed < kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    ShardConfig config;
    config.snapshots.points_max = 4;
    config.snapshots.retry = Ms(50);
    ShardHarness shard(1, config);
    Liars liars(&shard, seed, seed % 2 == 0 ? 100'000 : 20'000);
    liars.MoveStarts();
    for (int step = 0; step < kSteps; ++step) liars.Step();
    shard.Sync();
    shard.Restart();
    for (const storage::RecoveredReplica& replica : shard.recovered().replicas) {
      EXPECT_EQ(replica.damage.value_or(""), "");
    }
    for (const StartChange change : shard.start_changes()) ++changes[change];
  }
  EXPECT_GT(changes[StartChange::kTrimmed], kSeeds);
  EXPECT_GT(changes[StartChange::kInstalled], kSeeds / 3);
  EXPECT_GT(changes[StartChange::kRefillBegun], kSeeds / 30);
}

}  // namespace
}  // namespace quorum::shard
