// Group U of the conformance list on one shard: what its fetch sessions and read rounds make of
// replicas that enter or leave the voter set.

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "gtest/gtest.h"
#include "service/raft/voter_plan.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

const PartitionId kPartition = Id(10);

// This node leads epoch 1, and has committed its two control records.
class ObserversOfAShard : public testing::Test {
 protected:
  // Without a place the Fetch belongs to no session.
  Awaited<LaneResponse> Fetch(int32_t from, std::optional<SessionRequestPlace> place,
                              std::optional<int64_t> offset) {
    FetchBatch batch;
    batch.session = place;
    batch.max_wait = Ms(500);
    batch.max_bytes = 1 << 20;
    if (offset.has_value()) {
      batch.entries = {FetchAt(kPartition, 1, *offset, *offset > 0 ? 1 : 0, std::nullopt)};
      batch.entries[0].report.reached_by = {NodeId(1), NodeId(2)};
    }
    const Awaited<LaneResponse> answer = shard_.Request(from, std::move(batch));
    shard_.Read();
    return answer;
  }

  static SessionRequestPlace Place(uint64_t request, uint64_t answer_seen) {
    return SessionRequestPlace{1, request, answer_seen, 1};
  }

  // The offset after the records of the answer; 0 if there is no answer or no record.
  static int64_t EndOf(const Awaited<LaneResponse>& answer) {
    const FetchAnswerEntry* entry = answer->has_value() ? FetchedOf(**answer, kPartition) : nullptr;
    if (entry == nullptr || entry->batches.empty()) return 0;
    return entry->batches.back().next_offset().value();
  }

  void Assign(std::vector<ReplicaKey> keys) {
    shard_.Call(PlanCall{kPartition, raft::VoterPlan{std::move(keys), Offset(10)}});
    shard_.Sync();
  }

  Awaited<PartitionDescription> AskLinearizably() {
    auto answer = std::make_shared<std::optional<PartitionDescription>>();
    DescribeCall call;
    call.partition = kPartition;
    call.linearizable = true;
    call.deadline = kNever;
    call.done = [answer](PartitionDescription description) { *answer = std::move(description); };
    shard_.Call(std::move(call));
    return answer;
  }

  size_t Voters() const { return shard_.Replica(kPartition).voters().Latest().size(); }

  ShardHarness shard_{1, ShardHarness::OneLane()};
};

TEST_F(ObserversOfAShard, C193_NoFetchOfAnObserverGetsUncommittedRecords) {
  shard_.Lead(kPartition, VotersOf(3));
  (void)shard_.Append(kPartition);
  shard_.Sync();
  EXPECT_EQ(EndOf(Fetch(8, Place(1, 0), 0)), 2);
  EXPECT_EQ(EndOf(Fetch(9, std::nullopt, 0)), 2);
  const auto in_session = Fetch(8, Place(2, 1), 2);
  const auto without = Fetch(9, std::nullopt, 2);
  (void)shard_.Append(kPartition);
  shard_.Sync();
  EXPECT_FALSE(in_session->has_value());
  EXPECT_FALSE(without->has_value());
  EXPECT_EQ(EndOf(Fetch(2, std::nullopt, 3)), 4);
  EXPECT_EQ(EndOf(in_session), 3);
  EXPECT_EQ(EndOf(without), 3);
}

TEST_F(ObserversOfAShard, C193_ParkedSessionOfARemovedVoterWaitsForTheCommit) {
  shard_.Lead(kPartition, VotersOf(3));
  const auto parked = Fetch(3, Place(1, 0), 2);
  Assign({Key(1), Key(2)});
  ASSERT_EQ(Voters(), 2u);
  EXPECT_EQ(EndOf(parked), 0);
  (void)Fetch(2, std::nullopt, 3);
  EXPECT_EQ(EndOf(parked), 3);
}

TEST_F(ObserversOfAShard, C184_OldRequestOfANewVoterProvesNoRead) {
  shard_.Lead(kPartition, VotersOf(2));
  (void)Fetch(3, Place(1, 0), 2);
  (void)Fetch(3, Place(2, 0), std::nullopt);
  const auto read = AskLinearizably();
  Assign({Key(1), Key(2), Key(3)});
  ASSERT_EQ(Voters(), 3u);
  // Answer 1 is older than the read, so this request may be older too.
  (void)Fetch(3, Place(3, 1), std::nullopt);
  EXPECT_FALSE(read->has_value());
  (void)Fetch(3, Place(4, 2), 3);
  (void)Fetch(3, Place(5, 3), std::nullopt);
  ASSERT_TRUE(read->has_value());
  EXPECT_EQ((*read)->error, raft::RaftError::kNone);
}

TEST_F(ObserversOfAShard, C184_ReadIsAnsweredWhenTheLeaderBecomesTheOnlyVoter) {
  shard_.Lead(kPartition, VotersOf(2));
  const auto read = AskLinearizably();
  ASSERT_FALSE(read->has_value());
  Assign({Key(1)});
  ASSERT_EQ(Voters(), 1u);
  ASSERT_TRUE(read->has_value()) << "no request of a follower will come";
  EXPECT_EQ((*read)->error, raft::RaftError::kNone);
}

}  // namespace
}  // namespace quorum::shard
