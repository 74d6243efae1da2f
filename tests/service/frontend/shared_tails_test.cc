// Tails at the end of their logs: what wakes them, what they share, and who pauses.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <vector>

#include "service/frontend/read/tail_feeds.h"
#include "tests/service/frontend/client_node.h"
#include "tests/service/frontend/tail_world.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::frontend {
namespace {

using transport::MakeUnreadableBatch;

class SharedTailsTest : public testing::Test {
 protected:
  using Offsets = std::vector<int64_t>;
  using Ms = std::chrono::milliseconds;

  std::vector<TailClient*> Open(size_t count, uint32_t partition = 0) {
    std::vector<TailClient*> clients;
    while (clients.size() < count) clients.push_back(&world_.Tail(2, TailAt(0, partition)));
    return clients;
  }

  void Append(uint32_t partition = 0) {
    log_.Append(partition);
    world_.Run();
  }

  // The budget is 2,500 messages a second, so a burst has 500.
  std::vector<TailClient*> ExceedTheBudget() {
    const std::vector<TailClient*> crowd = Open(300);
    Append();
    Append();
    return crowd;
  }

  TailWorld world_;
  ParkingShard& log_ = world_.log;
};

TEST_F(SharedTailsTest, IdleTailsCostOneProbeASecond) {
  TailClient& client = world_.Many(2);
  for (uint32_t id = 0; id < 1'000; ++id) client.Add(id, TailAt(0, id % 20));
  world_.Run(Ms(10'000));
  EXPECT_EQ(log_.parked(), 20u);
  log_.calls = log_.probes = world_.timers = 0;
  world_.Run(Ms(100'000));
  EXPECT_EQ(log_.calls, 0u);
  EXPECT_EQ(log_.probes, 100u);
  EXPECT_EQ(world_.timers, 100u + 1'000u) << "the probes, and the ticks of the stream";
  Append(7);
  EXPECT_EQ(client.tail(987).offsets, (Offsets{0, 1}));
}

TEST_F(SharedTailsTest, AHeartbeatLeavesTheCallInTheShard) {
  TailClient& client = *Open(1)[0];
  Append();
  log_.calls = 0;
  world_.Run(Ms(50'000));
  EXPECT_EQ(client.tail().progress.size(), 11u);
  EXPECT_EQ(log_.calls, 10u) << "one read for the `as_of` of each heartbeat";
  EXPECT_EQ(log_.parked(), 1u);
}

TEST_F(SharedTailsTest, ProgressIsSentAtTheBeginningOnCatchingUpAndAtEachEpoch) {
  Append();
  const auto& progress = Open(1)[0]->tail().progress;
  ASSERT_EQ(progress.size(), 2u);
  EXPECT_FALSE(progress[0].caught_up());
  EXPECT_EQ(progress[0].next_offset(), 0);
  EXPECT_TRUE(progress[1].caught_up());
  Append();
  EXPECT_EQ(progress.size(), 2u) << "these records reach the watermark";
  log_.Change(0, [](shard::ReplicaStatus& status) { status.hint = {std::nullopt, Epoch(4)}; });
  world_.Run();
  ASSERT_EQ(progress.size(), 3u);
  EXPECT_EQ(progress[2].leader_epoch(), 4);
  EXPECT_EQ(progress[2].stalled().reason(), "LEADER_NOT_AVAILABLE");
}

// Table.Sync waits until its tail has reached the end of the log, which may be a fence.
TEST_F(SharedTailsTest, ThePositionBehindAControlRecordIsToldAtOnce) {
  TailClient& local = world_.Many(2);
  TailClient& relayed = world_.Many(1);
  for (TailClient* client : {&local, &relayed}) client->Add(1, TailAt(0));
  world_.Run();
  log_.AppendControl(0);
  world_.Run();
  for (TailClient* client : {&local, &relayed}) {
    ASSERT_EQ(client->tail(1).progress.size(), 2u);
    EXPECT_EQ(client->tail(1).progress[1].next_offset(), 1);
    EXPECT_TRUE(client->tail(1).progress[1].caught_up());
  }
}

TEST_F(SharedTailsTest, ALoadingReplicaWakesItsTails) {
  log_.Change(0, [](shard::ReplicaStatus& status) { status.loading = true; });
  v1::TailRequest request = TailAt(0);
  request.set_no_forward(true);
  TailClient& client = world_.Tail(2, request);
  EXPECT_EQ(client.tail().progress.at(0).stalled().reason(), "REPLICA_BEHIND");
  log_.calls = 0;
  world_.Run(Ms(4'000));
  EXPECT_EQ(log_.calls, 0u);
  log_.Change(0, [](shard::ReplicaStatus& status) { status.loading = false; });
  Append();
  EXPECT_EQ(client.tail().offsets, (Offsets{0, 1}));
}

TEST_F(SharedTailsTest, AStuckShardEndsItsTails) {
  TailClient& client = world_.Many(2);
  v1::TailRequest request = TailAt(0);
  request.set_no_forward(true);
  client.Add(1, request);
  world_.Run(Ms(10'000));
  log_.is_stuck = true;
  world_.Run(Ms(3'000));
  EXPECT_EQ(client.tail(1).end, "");
  world_.Run(Ms(1'000));
  EXPECT_EQ(client.tail(1).end, "LEADER_NOT_AVAILABLE:disk_stuck");
}

TEST_F(SharedTailsTest, AShutdownEndsAWaitingTail) {
  TailClient& client = *Open(1)[0];
  world_.parts(2).shutting_down = true;
  world_.Run(Ms(1'000));
  EXPECT_EQ(client.tail().end, "SHUTTING_DOWN");
}

TEST_F(SharedTailsTest, OneReadAndOneMessageServeAll_AndCountOnce) {
  const std::vector<TailClient*> clients = Open(50);
  EXPECT_EQ(log_.parked(), 1u);
  for (TailClient* client : clients) client->Pause();
  Append();
  log_.Append(0, 50'000);
  world_.Run();
  const size_t held = world_.parts(2).memory.Held(MemoryUse::kRecords);
  EXPECT_GT(held, 100'000u);
  EXPECT_LT(held, 101'000u);
  for (TailClient* client : clients) client->Resume();
  world_.Run();
  for (TailClient* client : clients) EXPECT_EQ(client->tail().offsets, OffsetRange(0, 4));
}

TEST_F(SharedTailsTest, EachTailGetsWhatItsOptionsAskFor) {
  std::vector<v1::TailRequest> requests(5, TailAt(0));
  requests[0].set_max_records(1);
  requests[2].set_end_offset(1);
  requests[3].set_as_text(true);
  requests[4].set_max_records(3);
  std::vector<TailClient*> clients;
  for (const v1::TailRequest& request : requests) clients.push_back(&world_.Tail(2, request));
  EXPECT_EQ(log_.parked(), 1u);
  Append();
  Append();
  const int64_t ends[] = {1, 4, 1, 4, 3};
  for (size_t i = 0; i < clients.size(); ++i) {
    EXPECT_EQ(clients[i]->tail().offsets, OffsetRange(0, ends[i])) << i;
    EXPECT_EQ(clients[i]->tail().end, ends[i] < 4 ? "OK" : "") << i;
  }
}

TEST_F(SharedTailsTest, ACrowdPauses_ButNotATailThatCatchesUp_WhichThenFallsInStep) {
  TailClient& first = *ExceedTheBudget()[0];
  Append();
  EXPECT_EQ(first.tail().offsets, OffsetRange(0, 4));
  TailClient& late = world_.Tail(2, TailAt(1));
  EXPECT_EQ(late.tail().offsets, OffsetRange(1, 6));
  Append();
  world_.Run(Ms(39));
  EXPECT_EQ(first.tail().offsets, OffsetRange(0, 4)) << "100 messages above the burst take 40 ms";
  world_.Run(Ms(1));
  EXPECT_EQ(first.tail().offsets, OffsetRange(0, 8));
  EXPECT_EQ(late.tail().offsets, OffsetRange(1, 8));
  world_.Run(TailFeeds::kPauseMax);
  EXPECT_EQ(log_.parked(), 1u);
}

TEST_F(SharedTailsTest, NoPauseIsLongerThanItsLimit) {
  TailClient& client = world_.Many(2);
  for (uint32_t id = 0; id < 2'000; ++id) client.Add(id, TailAt(0));
  world_.Run();
  for (int64_t end = 2; end <= 20; end += 2) {
    Append();
    world_.Run(TailFeeds::kPauseMax);
    ASSERT_EQ(client.tail(1'999).offsets, OffsetRange(0, end));
  }
}

TEST_F(SharedTailsTest, TheWatchersOfOnePartitionDoNotSlowTheFewTailsOfOthers) {
  std::vector<TailClient*> few;
  for (uint32_t partition = 1; partition < 20; ++partition) {
    few.push_back(Open(TailFeeds::kFewTails, partition)[0]);
  }
  ExceedTheBudget();
  for (int round = 0; round < 10; ++round) {
    for (uint32_t partition = 1; partition < 20; ++partition) Append(partition);
  }
  for (TailClient* client : few) EXPECT_EQ(client->tail().offsets, OffsetRange(0, 20));
}

TEST_F(SharedTailsTest, AStalledReaderHoldsUpNobody_AndMissesNothing) {
  const std::vector<TailClient*> clients = Open(2);
  clients[0]->Pause();
  for (int i = 0; i < 5; ++i) Append();
  EXPECT_EQ(clients[0]->tail().offsets, OffsetRange(0, 2));
  EXPECT_EQ(clients[1]->tail().offsets, OffsetRange(0, 10));
  clients[0]->Resume();
  world_.Run();
  EXPECT_EQ(clients[0]->tail().offsets, OffsetRange(0, 10));
}

TEST_F(SharedTailsTest, TheCallStaysInTheShardUntilItsLastTailHasGone) {
  const std::vector<TailClient*> clients = Open(2);
  clients[0]->stream().Cancel();
  world_.Run();
  Append();
  EXPECT_EQ(clients[1]->tail().offsets, (Offsets{0, 1}));
  clients[1]->stream().Cancel();
  world_.Run(Ms(5'000));
  EXPECT_EQ(log_.parked(), 0u);
  EXPECT_EQ(log_.probes, 0u);
}

TEST_F(SharedTailsTest, AllLearnOfANewEpochBeforeItsRecords) {
  const std::vector<TailClient*> clients = Open(3);
  log_.Append(0);
  log_.Change(0, [](shard::ReplicaStatus& status) { status.hint.epoch = Epoch(4); });
  log_.Append(0);
  world_.Run();
  for (TailClient* client : clients) {
    EXPECT_EQ(client->tail().progress.at(1).leader_epoch(), 4);
    EXPECT_EQ(client->tail().progress.at(1).next_offset(), 2);
    EXPECT_EQ(client->tail().offsets, OffsetRange(0, 4));
  }
}

TEST_F(SharedTailsTest, AMalformedRecordEndsAll) {
  const std::vector<TailClient*> clients = Open(3);
  log_.Add(0, MakeUnreadableBatch(Orders(0), Offset(0)));
  world_.Run();
  for (TailClient* client : clients) EXPECT_EQ(client->tail().end, "RECORD_UNREADABLE");
}

TEST_F(SharedTailsTest, ADeletedTopicEndsAll) {
  const std::vector<TailClient*> clients = Open(20);
  world_.catalog(2).Remove("orders");
  log_.Change(0, [](shard::ReplicaStatus& status) {
    status.error = raft::RaftError::kUnknownTopicOrPartition;
  });
  world_.Run();
  for (TailClient* client : clients) EXPECT_EQ(client->tail().end, "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(SharedTailsTest, AFullMailboxEndsAllThatWaited) {
  const std::vector<TailClient*> crowd = ExceedTheBudget();
  world_.shards(2).on_call = nullptr;
  world_.Run(TailFeeds::kPauseMax);
  for (TailClient* client : crowd) EXPECT_EQ(client->tail().end, "THROTTLED");
}

}  // namespace
}  // namespace quorum::frontend
