#include "service/shard/snapshots/image_shelf.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <utility>

#include "base/digest.h"
#include "base/generation.h"
#include "service/shard/state/agenda.h"
#include "tests/service/shard/part_world.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

// The image that a replica in `epoch` reports for an offer, if its disk has a compacted image with
// the end of that offer.
std::optional<ImageId> ReportedIn(Epoch epoch) {
  PartWorld world;
  raft::RecoveredState state;
  state.voters = VoterSetHistory(VotersOf(3));
  state.election.epoch = epoch;
  const HostedReplica& hosted =
      world.replicas.Add(Id(10), Lane(0), uint64_t{1},
                         raft::Replica(Key(1), world.context.config.raft, std::move(state)),
                         Prng(1), DerivedState(world.context.config.producers));
  Agenda agenda(world.context);
  ImageShelf shelf(world.context, &agenda);
  shelf.Recover(hosted.id, {{ImageId{ImageKind::kFold, Offset(50), 1, DigestOf("x")}, true}});
  PointState point;
  point.offer = ImageOffer{ImageId{ImageKind::kFold, Offset(50)}};
  return shelf.HeldFor(hosted, &point);
}

// The image may hold records that the recovery has lost, and would replace acknowledged ones.
TEST(ImageShelfTest, ACompactedImageFromBeforeARecoveryDoesNotCountForAnOffer) {
  EXPECT_TRUE(ReportedIn(Epoch(7)).has_value());
  EXPECT_FALSE(ReportedIn(Epoch(kEpochsPerGeneration + 7)).has_value());
}

}  // namespace
}  // namespace quorum::shard
