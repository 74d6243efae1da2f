// The stream of a TailMany: its requests, heartbeats, limits and access checks.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <vector>

#include "tests/service/frontend/tail_world.h"

namespace quorum::frontend {
namespace {

class TailManyTest : public testing::Test {
 protected:
  using Seconds = std::chrono::seconds;

  void Append(uint32_t partition, size_t value_size = 10) {
    world_.log.Append(partition, value_size);
    world_.Run();
  }

  TailWorld world_;
  TailClient& client_ = world_.Many(2, "app");
};

TEST_F(TailManyTest, AnErrorEndsOnlyItsTail) {
  world_.catalog(2).Add(1, "__metadata", 1, {2});
  world_.shards(2).confirms_catalog = true;
  v1::TailRequest replaced = TailAt(0);
  replaced.set_topic_id(1);
  client_.Add(1, TailAt(0));
  client_.Add(2, TailAt(-1));
  client_.Add(3, TailAt(0, 99));
  client_.Add(4, replaced);
  Append(0);
  EXPECT_EQ(client_.tail(1).offsets, OffsetRange(0, 2));
  EXPECT_EQ(client_.tail(2).end, "INVALID_REQUEST");
  EXPECT_EQ(client_.tail(3).end, "UNKNOWN_TOPIC_OR_PARTITION");
  EXPECT_EQ(client_.tail(4).end, "TOPIC_REPLACED");
  EXPECT_EQ(world_.parts(2).many_tails.load(), 1u);
}

TEST_F(TailManyTest, AnIdThatIsOpenEndsTheStream) {
  client_.Add(1, TailAt(0));
  client_.Add(1, TailAt(0, 1));
  world_.Run();
  EXPECT_EQ(client_.end, "INVALID_REQUEST");
  EXPECT_EQ(world_.parts(2).many_tails.load(), 0u);
}

TEST_F(TailManyTest, ARemovedTailGetsNothingMore) {
  client_.Add(1, TailAt(0));
  client_.Add(2, TailAt(0));
  Append(0);
  v1::TailManyRequest change;
  change.add_remove(1);
  change.add_remove(99);
  client_.Send(change);
  world_.Run();
  Append(0);
  EXPECT_EQ(client_.tail(1).offsets, OffsetRange(0, 2));
  EXPECT_EQ(client_.tail(1).end, "");
  EXPECT_EQ(client_.tail(2).offsets, OffsetRange(0, 4));
}

TEST_F(TailManyTest, OneHeartbeatStandsForAllTails_UnlessATailAsksForItsOwn) {
  v1::TailRequest beating = TailAt(0);
  beating.mutable_progress_interval()->set_seconds(8);
  client_.Add(1, TailAt(0));
  client_.Add(2, beating);
  world_.Run(Seconds(9));
  EXPECT_EQ(client_.heartbeats, (std::vector<uint32_t>{0, 2}));
  EXPECT_EQ(client_.tail(1).progress.size(), 1u);
  EXPECT_EQ(client_.tail(2).progress.size(), 2u);
}

TEST_F(TailManyTest, AClosedStreamEndsWithItsLastTail) {
  v1::TailRequest request = TailAt(0);
  request.set_max_records(2);
  client_.Add(1, request);
  client_.stream().CloseWrites();
  world_.Run(Seconds(1));
  EXPECT_EQ(client_.end, "");
  Append(0);
  EXPECT_EQ(client_.tail(1).end, "OK");
  EXPECT_EQ(client_.end, "OK");
}

TEST_F(TailManyTest, ARevokedRightEndsTheTailsOfItsTopic) {
  client_.Add(1, TailAt(0));
  world_.Run();
  world_.denied.insert("orders");
  client_.Add(2, TailAt(0));
  world_.Run(Seconds(1));
  Append(0);
  for (const uint64_t id : {1u, 2u}) {
    EXPECT_EQ(client_.tail(id).end, "ACCESS_DENIED");
    EXPECT_TRUE(client_.tail(id).offsets.empty());
  }
  EXPECT_EQ(client_.end, "");
}

TEST_F(TailManyTest, AClientThatDoesNotReadHoldsOneWindow_AndMissesNothing) {
  for (int i = 0; i < 2; ++i) Append(0, 400'000);
  for (const int32_t node : {2, 1}) {
    TailClient& client = world_.Many(node);
    for (uint32_t id = 0; id < 40; ++id) client.Add(id, TailAt(4));
    world_.Run();
    client.Pause();
    for (uint32_t id = 40; id < 80; ++id) client.Add(id, TailAt(0));
    world_.Run(Seconds(1));
    EXPECT_LT(world_.parts(node).memory.Held(MemoryUse::kRecords), size_t{10} << 20);
    client.Resume();
    world_.Run(Seconds(1));
    for (uint32_t id = 40; id < 80; ++id) EXPECT_EQ(client.tail(id).offsets, OffsetRange(0, 4));
  }
}

TEST_F(TailManyTest, ABurstOfRelayedRecordsWaitsAtTheOtherNode) {
  TailClient& client = world_.Many(1);
  for (uint32_t id = 0; id < 60; ++id) client.Add(id, TailAt(0));
  world_.Run();
  client.Pause();
  Append(0, 400'000);
  EXPECT_LT(world_.parts(1).memory.Held(MemoryUse::kRecords), size_t{10} << 20);
  client.Resume();
  world_.Run(Seconds(1));
  for (uint32_t id = 0; id < 60; ++id) EXPECT_EQ(client.tail(id).offsets, OffsetRange(0, 2));
}

}  // namespace
}  // namespace quorum::frontend
