// Relayed tails: when they share a stream, and that their clients notice no move.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/service/frontend/tail_world.h"

namespace quorum::frontend {
namespace {

class TailRelayTest : public testing::Test {
 protected:
  using Calls = std::multiset<std::string>;
  using Seconds = std::chrono::seconds;

  void Append(int batches, size_t value_size = 10) {
    for (int i = 0; i < batches; ++i) {
      world_.log.Append(0, value_size);
      world_.Run();
    }
  }

  TailWorld world_;
};

TEST_F(TailRelayTest, IdleTailsShareOneStream_AndCostNothingEach) {
  TailClient& client = world_.Many(1);
  for (uint32_t id = 0; id < 8'000; ++id) client.Add(id, TailAt(0, id % 20));
  world_.Run(Seconds(10));
  EXPECT_EQ(world_.Relayed(), Calls{"TailMany"});
  world_.log.calls = world_.timers = 0;
  world_.Run(Seconds(100));
  EXPECT_EQ(world_.log.calls, 0u);
  EXPECT_LT(world_.timers, 2'300u) << "the ticks of two streams, one watch and one probe";
  Append(1);
  for (uint32_t id = 0; id < 8'000; ++id) {
    ASSERT_EQ(client.tail(id).end, "");
    ASSERT_EQ(client.tail(id).progress.size(), 1u);
    ASSERT_EQ(client.tail(id).offsets, OffsetRange(0, id % 20 == 0 ? 2 : 0));
  }
}

TEST_F(TailRelayTest, EachPrincipalHasItsOwnStream_WhichEndsWithItsLastTail) {
  TailClient& first = world_.Tail(1, TailAt(0), "a");
  TailClient& second = world_.Tail(1, TailAt(0, 1), "a");
  world_.Tail(1, TailAt(0), "b");
  EXPECT_EQ(world_.Relayed(), (Calls{"TailMany a", "TailMany b"}));
  first.stream().Cancel();
  world_.Run();
  EXPECT_EQ(world_.parts(2).many_tails.load(), 2u);
  second.stream().Cancel();
  world_.Run();
  EXPECT_EQ(world_.Relayed(), Calls{"TailMany b"});
}

TEST_F(TailRelayTest, ASlowClientLeavesTheSharedStream_MissesNothing_AndReturns) {
  for (const size_t value_size : {10u, 100'000u}) {
    TailWorld world;
    TailClient& slow = world.Tail(1, TailAt(0));
    TailClient& fast = world.Tail(1, TailAt(0));
    slow.Pause();
    for (int i = 0; i < 40; ++i) {
      world.log.Append(0, value_size);
      world.Run();
    }
    EXPECT_EQ(fast.tail().offsets, OffsetRange(0, 80));
    EXPECT_LT(world.parts(1).memory.Held(MemoryUse::kRecords), 2 * value_size + 2'000);
    slow.Resume();
    world.Run();
    EXPECT_EQ(slow.tail().offsets, OffsetRange(0, 80));
    EXPECT_EQ(world.Relayed(), (Calls{"Tail", "TailMany"}));
    world.Run(Seconds(2));
    EXPECT_EQ(world.Relayed(), Calls{"TailMany"});
    world.log.Append(0);
    world.Run();
    EXPECT_EQ(slow.tail().offsets, OffsetRange(0, 82));
  }
}

TEST_F(TailRelayTest, ABacklogKeepsItsOwnStream) {
  Append(10, 400'000);
  TailClient& client = world_.Many(1);
  client.Pause();
  client.Add(1, TailAt(0));
  world_.Run(Seconds(10));
  EXPECT_EQ(world_.Relayed(), Calls{"Tail"});
  client.Resume();
  world_.Run();
  EXPECT_EQ(client.tail(1).offsets, OffsetRange(0, 20));
  EXPECT_EQ(world_.Relayed(), Calls{"TailMany"});
}

TEST_F(TailRelayTest, ATailThatTheSharedStreamRefusesKeepsItsOwn) {
  ClientLimits limits;
  limits.entries_max = 1;
  TailWorld world(limits);
  world.Tail(1, TailAt(0));
  TailClient& second = world.Tail(1, TailAt(0));
  world.log.Append(0);
  world.Run();
  EXPECT_EQ(world.Relayed(), (Calls{"Tail", "TailMany"}));
  EXPECT_EQ(second.tail().offsets, OffsetRange(0, 2));
}

TEST_F(TailRelayTest, TheStartAndTheEndOfATailSurviveItsMoves) {
  Append(1);
  std::vector<v1::TailRequest> requests(5, TailAt(0));
  requests[0].set_latest(true);
  // This world has no unary calls, and so no ReadIndex.
  requests[0].set_min_offset(0);
  requests[1].set_end_offset(5);
  requests[2].set_max_records(3);
  requests[3].set_as_text(true);
  requests[4].set_timestamp_ms(1'001);
  std::vector<TailClient*> clients;
  for (const v1::TailRequest& request : requests) clients.push_back(&world_.Tail(1, request));
  Append(2);
  EXPECT_EQ(clients[0]->tail().offsets, OffsetRange(2, 6));
  EXPECT_EQ(clients[1]->tail().offsets, OffsetRange(0, 5));
  EXPECT_EQ(clients[1]->tail().end, "OK");
  EXPECT_EQ(clients[2]->tail().offsets, OffsetRange(0, 3));
  EXPECT_EQ(clients[3]->tail().offsets, OffsetRange(0, 6));
  EXPECT_EQ(clients[4]->tail().offsets, OffsetRange(0, 0)) << "all batches have the time 1000";
}

TEST_F(TailRelayTest, AClientGetsTheHeartbeatsThatItHasAskedFor) {
  v1::TailRequest request = TailAt(0);
  request.mutable_progress_interval()->set_seconds(4);
  TailClient& client = world_.Tail(1, request);
  world_.Run(Seconds(40));
  EXPECT_EQ(client.tail().progress.size(), 11u);
}

TEST_F(TailRelayTest, AllTailsEndWhenTheOtherNodeFallsSilent) {
  v1::TailRequest counted = TailAt(0);
  counted.set_max_records(9);
  TailClient& shares = world_.Tail(1, TailAt(0));
  TailClient& alone = world_.Tail(1, counted);
  world_.Run(Seconds(10));
  world_.is_cut = true;
  world_.Run(Seconds(3));
  EXPECT_EQ(shares.tail().end, "LEADER_NOT_AVAILABLE:no_leader");
  EXPECT_EQ(alone.tail().end, "LEADER_NOT_AVAILABLE:no_leader");
}

TEST_F(TailRelayTest, TheEndOfOneTailIsPassedOn_AfterItsMessages) {
  TailClient& stalled = world_.Tail(1, TailAt(0));
  TailClient& other = world_.Tail(1, TailAt(0, 1));
  stalled.Pause();
  Append(3);
  world_.log.Change(0, [](auto& status) { status.freshness.stall = shard::Stall::kNoLeader; });
  world_.Run();
  stalled.Resume();
  world_.Run();
  EXPECT_EQ(stalled.tail().offsets, OffsetRange(0, 6));
  EXPECT_TRUE(stalled.tail().progress.back().has_stalled());
  EXPECT_EQ(stalled.tail().end, "LEADER_NOT_AVAILABLE:no_leader");
  EXPECT_EQ(other.tail().end, "");
}

TEST_F(TailRelayTest, TheShutdownOfTheOtherNodeIsPassedOn) {
  TailClient& client = world_.Tail(1, TailAt(0));
  world_.parts(2).shutting_down = true;
  world_.Run(Seconds(1));
  EXPECT_EQ(client.tail().end, "SHUTTING_DOWN");
}

}  // namespace
}  // namespace quorum::frontend
