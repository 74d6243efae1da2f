// Shard::CompareAndSet against a scripted leader. The test also plays the tail of the table.

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/get.h"
#include "service/base/system_clock.h"
#include "tests/client/fake_node.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

class ShardCompareTest : public ProducerTest {
 protected:
  // The table is at offset 10 of epoch 3, and the key k has the value "old".
  ShardCompareTest() {
    Grant grant;
    grant.partition = kOrders;
    writer_.Adopt(kOrders, grant.producer);
    TableState table;
    table.next_offset = Offset(10);
    table.last_epoch = Epoch(3);
    table.rows["k"] = TableRow{"old", Offset(4)};
    shard_.emplace(grant, table, writer_, lease_end_, clock_, waits_, Duration(1));
  }

  void Follow() {
    shard_->Follow(LeadOptions(), [] {});
  }

  void Arrive(int64_t offset, int64_t epoch, const std::string& key, const std::string& value) {
    TailRecords event;
    event.records.push_back(TailRecord{Offset(offset), Epoch(epoch), 0, RecordOf(key, value)});
    event.next_offset = Offset(offset + 1);
    event.last_epoch = Epoch(epoch);
    shard_->Offer(std::move(event), 0);
  }

  // The next attempt is refused, because of a record that then reaches the table.
  void RefuseFor(const FakeError& error, int64_t offset, int64_t epoch, const std::string& key) {
    node_.append.Then([this, error, offset, epoch, key](auto...) {
      Arrive(offset, epoch, key, "foreign");
      return ToStatus(AsRefused(error));
    });
  }

  void CommitNew(int64_t offset, int64_t epoch) {
    node_.append.Then([this, offset, epoch](grpc::ServerContext* context,
                                            const v1::AppendRequest& request,
                                            v1::AppendResponse* answer) {
      Arrive(offset, epoch, "k", "new");
      return CommitAt(offset, 1, epoch)(context, request, answer);
    });
  }

  static FakeError Mismatch(const std::string& log_end) {
    return {google::rpc::ABORTED, "OFFSET_MISMATCH", "scripted", {{"log_end", log_end}}};
  }

  const SystemClock clock_{};
  const std::atomic<MonoTime> lease_end_{kNever};
  MemberWaits waits_;
  Producer writer_{*client_, ProducerOptions{"lead"}};
  std::optional<OwnedShard> shard_;
};

TEST_F(ShardCompareTest, OtherKeysAndElections_CauseNoConflict) {
  Follow();
  RefuseFor(Mismatch("11"), 10, 3, "other");
  RefuseFor({google::rpc::FAILED_PRECONDITION, "FENCED_LEADER_EPOCH"}, 12, 4, "other");
  CommitNew(13, 4);
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'C');
  EXPECT_EQ(shard_->Find("k")->value, "new");
  std::vector<std::pair<int64_t, int64_t>> conditions;
  for (const v1::AppendRequest& request : node_.append.requests()) {
    EXPECT_TRUE(request.same_keys());
    EXPECT_EQ(request.producer().base_sequence(), 0);
    conditions.emplace_back(request.expected_offset(), request.leader_epoch());
  }
  const std::vector<std::pair<int64_t, int64_t>> expected = {{10, 3}, {11, 3}, {13, 4}};
  EXPECT_EQ(conditions, expected);
}

TEST_F(ShardCompareTest, Conflict_ShowsTheOtherValueAndKeepsTheShard) {
  Follow();
  EXPECT_TRUE(IsConflict(shard_->CompareAndSet("k", std::nullopt, "new")));
  EXPECT_TRUE(IsConflict(shard_->CompareAndSet("absent", "", "new")));
  EXPECT_TRUE(node_.append.requests().empty());
  RefuseFor(Mismatch("11"), 10, 3, "k");
  EXPECT_TRUE(IsConflict(shard_->CompareAndSet("k", "old", "new")));
  EXPECT_EQ(shard_->Find("k")->value, "foreign");
  CommitNew(11, 3);
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "foreign", "new")), 'C');
  EXPECT_EQ(shard_->state(), Shard::State::kOwned);
}

TEST_F(ShardCompareTest, AttemptInDoubt_IsOnlyRepeatedUnchanged) {
  Follow();
  node_.append.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  RefuseFor(Mismatch("11"), 10, 3, "other");
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", std::nullopt, {RecordOf("a", "b")})), 'U');
  EXPECT_EQ(shard_->state(), Shard::State::kLost);
  const std::vector<v1::AppendRequest> requests = node_.append.requests();
  ASSERT_EQ(requests.size(), 2u);
  for (const v1::AppendRequest& request : requests) {
    EXPECT_EQ(request.expected_offset(), 10);
    EXPECT_EQ(request.producer().base_sequence(), 0);
    ASSERT_EQ(request.records_size(), 2);
    EXPECT_FALSE(request.records(0).has_value());
  }
}

TEST_F(ShardCompareTest, TableThatDoesNotFollow_MakesTheCallInvalid) {
  const AppendOutcome outcome = shard_->CompareAndSet("k", "old", "new");
  EXPECT_EQ(ErrorOf(outcome).code, google::rpc::INVALID_ARGUMENT);
  EXPECT_TRUE(node_.append.requests().empty());
}

}  // namespace
}  // namespace quorum::client
