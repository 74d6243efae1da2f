// There may be any number of clients. But they must never keep other nodes or this node's
// controller from being served, whether by waiting Fetches, by a full mailbox, or by a slow disk.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

const PartitionId kA = Id(10);
const PartitionId kB = Id(11);

// A reader's Fetch at the log end, which waits.
FetchBatch WaitingRead() {
  FetchBatch batch;
  batch.fetcher = AsAnybody{};
  batch.max_wait = Ms(500);
  batch.max_bytes = 1;
  batch.entries = {FetchAt(kA, 1, 2, 1, std::nullopt)};
  return batch;
}

bool WasThrottled(const Awaited<LaneResponse>& response) {
  if (!response->has_value()) return false;
  const auto* refused = std::get_if<RefusedRequest>(&(**response).body);
  return refused != nullptr && refused->error == EnvelopeError::kThrottled;
}

TEST(ShardCrowdsTest, AVotersFetchIsHeldDespiteManyReaders) {
  ShardConfig config;
  config.raft.parked_fetches_max = 10;
  ShardHarness shard(1, config);
  shard.Lead(kA, VotersOf(3));
  for (int i = 0; i < 20; ++i) (void)shard.Request(3, WaitingRead());
  const auto fetch = shard.Fetch(2, 1, 1, {FetchAt(kA, 1, 2, 1, 2)});
  EXPECT_FALSE(fetch->has_value()) << "the Fetch must wait for a record";
  const auto append = shard.Append(kA);
  ASSERT_TRUE(fetch->has_value());
  EXPECT_EQ(FetchedOf(**fetch, kA)->batches.size(), 1u);
}

TEST(ShardCrowdsTest, ReadersDoNotUseUpTheLooseFetchesOfReplicasAndNodes) {
  ShardConfig config;
  config.loose_fetches_max = 3;
  ShardHarness shard(1, config);
  shard.Lead(kA, VotersOf(3));
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(shard.Request(3, WaitingRead())->has_value());
  EXPECT_TRUE(WasThrottled(shard.Request(3, WaitingRead())));
  FetchBatch replica = WaitingRead();
  replica.fetcher = AsReplica{};
  EXPECT_FALSE(shard.Request(3, std::move(replica))->has_value());
  LaneRequest of_node{shard.From(2), WaitingRead()};
  of_node.envelope.from = PeerIdentity();
  std::get<FetchBatch>(of_node.body).fetcher = AsNode{Key(2)};
  EXPECT_FALSE(shard.Request(of_node)->has_value()) << "a node's Fetch must wait too";
}

TEST(ShardCrowdsTest, APeersRequestRunsInTheNextRoundDespiteManyCalls) {
  ShardConfig config;
  config.mailbox_max = 1'000;
  config.round_items_max = 10;
  ShardHarness shard(1, config);
  shard.Lead(kA, VotersOf(3));
  int taken = 0;
  for (int i = 0; i < 2'000; ++i) {
    AppendCall call;
    call.partition = kA;
    call.draft = DraftOf();
    call.done = [](const AppendResult&) {};
    taken += shard.shard().Post(std::move(call)) ? 1 : 0;
  }
  EXPECT_EQ(taken, 1'000);
  bool answered = false;
  LaneRequest poll{shard.From(2), VoteBatch{{VoteFor(kA, 1, 2, 1, true)}}};
  ASSERT_TRUE(shard.shard().Post(std::move(poll), [&](const LaneResponse&) { answered = true; }));
  bool described = false;
  DescribeCall describe{kMetadataPartition, [&](const PartitionDescription&) { described = true; }};
  ASSERT_TRUE(shard.shard().Post(std::move(describe)));
  (void)shard.shard().RunOnce();
  EXPECT_TRUE(answered);
  EXPECT_TRUE(described);
}

TEST(ShardCrowdsTest, BehindASlowDiskClientsAreRefusedFirst) {
  ShardConfig config;
  config.writes_in_flight_max = 10;
  ShardHarness shard(1, config);
  shard.Lead(kA, VotersOf(3));
  (void)shard.Birth(kB, VotersOf(3));
  shard.Sync();
  shard.disk().SetStuck(true);
  for (int i = 0; i < 20; ++i) (void)shard.Append(kA);
  EXPECT_TRUE(WasThrottled(shard.Request(3, WaitingRead())));
  const auto vote = shard.Request(2, VoteBatch{{VoteFor(kB, 10)}});
  EXPECT_FALSE(vote->has_value()) << "the vote must wait for its sync";
  shard.disk().SetStuck(false);
  shard.Sync();
  ASSERT_TRUE(vote->has_value());
  EXPECT_TRUE(HeaderOf(**vote, kB)->granted);
}

// Returns how long a new replica stays quiet after `request`, on a shard with `count` new replicas.
Duration QuietAfter(const VoteEntry& request, uint64_t count) {
  ShardHarness shard;
  for (uint64_t topic = 10; topic < 10 + count; ++topic) (void)shard.Birth(Id(topic), VotersOf(3));
  shard.Sync();
  (void)shard.Request(2, VoteBatch{{request}});
  shard.Sync();
  const MonoTime began = shard.now();
  while (shard.Replica(kA).role() == raft::RoleKind::kUnattached) shard.Advance(Ms(100), Ms(100));
  return shard.now() - began;
}

// The winner's announcement queues behind the messages of all other new partitions.
TEST(ShardCrowdsTest, AmongManyNewReplicasTheFirstCandidateGetsMoreTime) {
  const VoteEntry vote = VoteFor(kA, 1);
  EXPECT_LE(QuietAfter(vote, 1), Ms(2'100));
  EXPECT_GE(QuietAfter(vote, 1'000), Ms(3'000));
  EXPECT_LE(QuietAfter(vote, 2'000), Ms(6'100));
}

TEST(ShardCrowdsTest, ANewReplicaThatHasMissedTheFirstElectionWaitsForItsWinner) {
  ShardHarness shard;
  for (uint64_t topic = 10; topic < 1'010; ++topic) (void)shard.Birth(Id(topic), VotersOf(3));
  shard.Sync();
  FetchAnswerEntry entry;
  entry.partition = kA;
  entry.header.epoch = Epoch(1);
  entry.header.error = raft::RaftError::kFencedLeaderEpoch;
  for (SentRequest& request : std::exchange(shard.sent(), {})) {
    shard.Answer(&request, SessionAnswer(request, 1, {entry}));
  }
  shard.Sync();
  ASSERT_EQ(shard.Replica(kA).election().epoch, Epoch(1));
  shard.Advance(Ms(3'000), Ms(100));
  EXPECT_EQ(shard.Replica(kA).role(), raft::RoleKind::kUnattached);
  EXPECT_EQ(shard.Replica(kB).role(), raft::RoleKind::kProspective);
}

// The answer to a refilling follower waits for the leader's sync. The follower would take a
// complete answer without the partition as proof that its records are the newest.
TEST(ShardCrowdsTest, AnAnswerThatWaitsForASlowDiskMakesTheSessionIncomplete) {
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  (void)shard.Append(kA);
  FetchEntry entry = FetchAt(kA, 1, 0, 0);
  entry.refill = raft::Refill::kRefilling;
  const auto waiting = shard.Fetch(3, 1, 1, {entry});
  const auto next = shard.Fetch(3, 1, 2, {});
  ASSERT_EQ(FetchedOf(waiting->value(), kA), nullptr);
  EXPECT_TRUE(std::get<FetchAnswer>(waiting->value().body).session->incomplete);
  shard.Sync();
  ASSERT_NE(FetchedOf(next->value(), kA), nullptr);
  EXPECT_FALSE(std::get<FetchAnswer>(next->value().body).session->incomplete);
}

TEST(ShardCrowdsTest, BehindASlowDiskAReadGrowsOlder) {
  ShardConfig config;
  config.cache_bytes_max = 0;
  ShardHarness shard(1, config);
  (void)shard.Birth(kA, VotersOf(1));
  shard.Sync();
  std::optional<ReadResult> result;
  ReadCall call;
  call.partition = kA;
  call.max_bytes = 1'000;
  call.done = [&](ReadResult read) { result = std::move(read); };
  ASSERT_TRUE(shard.shard().Post(std::move(call)));
  shard.Run();
  shard.Advance(Ms(600));
  ASSERT_TRUE(shard.disk().CompleteReads(1));
  shard.Run();
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->as_of, Ms(600));
}

TEST(ShardCrowdsTest, TheCatalogIsWrittenWhenClientsHaveReachedTheirLimit) {
  ShardConfig config;
  config.unsynced_bytes_max = 1'000;
  ShardHarness shard(1, config);
  shard.Lead(kA, VotersOf(3));
  shard.Lead(kMetadataPartition, VotersOf(3));
  const auto filler = shard.Append(kA, DraftOf(1, 900));
  EXPECT_FALSE(filler->has_value());
  EXPECT_TRUE(shard.Append(kA, DraftOf(1, 900))->has_value());
  EXPECT_FALSE(shard.Append(kMetadataPartition, DraftOf(1, 900))->has_value());
}

}  // namespace
}  // namespace quorum::shard
