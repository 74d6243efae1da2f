// Shard::Txn and CompareAndSet against a scripted node. The test also plays the tail of the table.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/get.h"
#include "client/kv.h"
#include "tests/client/fake_node.h"
#include "tests/client/producer_fixture.h"

namespace quorum::client {
namespace {

class ShardTxnTest : public ProducerTest {
 protected:
  static constexpr int64_t kOwnerId = (int64_t{1} << 62) + 5;

  // The table is at offset 10 of epoch 3, and the key k has the value "old".
  ShardTxnTest() {
    Grant grant;
    grant.partition = kOrders;
    grant.producer = {kOwnerId, 2, std::nullopt, /*topic_id=*/7};
    writer_.Adopt(kOrders, grant.producer);
    TableState table;
    table.next_offset = Offset(10);
    table.last_epoch = Epoch(3);
    table.rows["k"] = TableRow{"old", Offset(4)};
    shard_.emplace(grant, table, writer_, lease_end_, client_->core(), waits_);
  }

  // The tail is late: it delivers `arriving_` only once the shard waits for it.
  void Follow(const LeadOptions& options = {}) {
    shard_->Follow(options, [this](std::optional<Offset>) {
      if (arriving_.has_value()) shard_->Offer(*std::exchange(arriving_, std::nullopt), 0);
    });
  }

  void Arrives(int64_t offset, const std::vector<v1::Record>& records) {
    TailRecords& event = arriving_.emplace();
    for (const v1::Record& record : records) {
      event.records.push_back(TailRecord{Offset(offset++), Epoch(3), 0, record});
    }
    event.next_offset = Offset(offset);
    event.last_epoch = Epoch(3);
  }

  // The next attempt commits these records.
  void CommitsAt(int64_t offset, const std::vector<v1::Record>& records) {
    Arrives(offset, records);
    node_.commit.Then([offset, count = records.size()](auto*, const auto&, auto* answer) {
      for (size_t i = 0; i < count; ++i) {
        v1::KeyEntry& entry = *answer->mutable_txn()->add_entries();
        entry.set_offset(offset + static_cast<int64_t>(i));
        entry.set_leader_epoch(3);
      }
      return grpc::Status::OK;
    });
  }

  void FailsCondition(const std::string& index) {
    node_.commit.Then(FailWith(AsRefused({google::rpc::ABORTED,
                                          "CONDITION_FAILED",
                                          "scripted",
                                          {{"condition", index}, {"log_end", "11"}}})));
  }

  v1::TxnRequest LastSent() { return node_.commit.requests().back().txn(); }
  bool IsLost() { return shard_->state() == Shard::State::kLost; }

  const std::atomic<MonoTime> lease_end_{kNever};
  MemberWaits waits_;
  Producer writer_{*client_, ProducerOptions{"lead"}};
  std::optional<TailRecords> arriving_;
  std::optional<OwnedShard> shard_;
};

TEST_F(ShardTxnTest, Commit_IsFencedAndReturnsWhenTheTableShowsAllWrites) {
  Follow();
  CommitsAt(10, {RecordOf("k", "new"), RecordOf("child", "c")});
  const auto written = shard_->Txn({{{"child", IfAbsent()}}, {{"k", "new"}, {"child", "c"}}});
  ASSERT_TRUE(written.ok());
  EXPECT_EQ(written.value().at(1).value, "c");
  EXPECT_NE(shard_->Find("child"), nullptr);
  const v1::TxnRequest sent = LastSent();
  EXPECT_TRUE(sent.has_partition());
  EXPECT_EQ(sent.topic_id(), 7u);
  ASSERT_EQ(sent.conditions_size(), 2);
  EXPECT_EQ(sent.conditions(1).if_owner().producer_id(), kOwnerId);
  EXPECT_EQ(sent.conditions(1).if_owner().producer_epoch(), 2);
}

TEST_F(ShardTxnTest, CompareAndSet_HasNoConditionOnTheKeysOfAlso) {
  Follow();
  v1::Record tombstone;
  tombstone.set_key("k");
  CommitsAt(10, {RecordOf("a", "b"), tombstone});
  const AppendOutcome outcome = shard_->CompareAndSet("k", "", std::nullopt, {RecordOf("a", "b")});
  ASSERT_EQ(LetterOf(outcome), 'C');
  EXPECT_EQ(std::get<Committed>(outcome).base_offset, Offset(10));
  EXPECT_EQ(shard_->Find("k"), nullptr);
  const v1::TxnRequest sent = LastSent();
  ASSERT_EQ(sent.conditions_size(), 2);
  EXPECT_EQ(sent.conditions(0).binary_key(), "k");
  EXPECT_TRUE(sent.conditions(0).has_if_binary_value()) << "an empty value is no absent key";
  EXPECT_EQ(sent.puts(0).binary_key() + sent.deletes(0).binary_key(), "ak");
}

TEST_F(ShardTxnTest, Conflict_ShowsTheOtherValueAndKeepsTheShard) {
  Follow();
  FailsCondition("0");
  Arrives(10, {RecordOf("k", "foreign")});
  EXPECT_TRUE(IsConflict(shard_->CompareAndSet("k", std::nullopt, "new")));
  EXPECT_TRUE(LastSent().conditions(0).if_absent());
  EXPECT_EQ(shard_->Find("k")->value, "foreign");
  EXPECT_EQ(node_.commit.requests().size(), 1u);
  EXPECT_FALSE(IsLost());
}

TEST_F(ShardTxnTest, ConflictThatTheTableDoesNotShowInTime_IsAnotherRefusal) {
  LeadOptions options;
  options.append_timeout = std::chrono::seconds(2);
  Follow(options);
  FailsCondition("0");
  const AppendOutcome outcome = shard_->CompareAndSet("k", "old", "new");
  EXPECT_FALSE(IsConflict(outcome));
  EXPECT_EQ(ErrorOf(outcome).code, google::rpc::DEADLINE_EXCEEDED);
}

TEST_F(ShardTxnTest, ReplacedOwner_IsFencedEvenAfterAnAttemptInDoubt) {
  Follow();
  node_.commit.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  FailsCondition("1");
  const AppendOutcome outcome = shard_->CompareAndSet("k", "old", "new");
  EXPECT_EQ(LetterOf(outcome), 'R');
  EXPECT_EQ(ErrorOf(outcome).reason, v1::ERROR_REASON_PRODUCER_FENCED);
  EXPECT_FALSE(IsConflict(outcome));
  EXPECT_TRUE(IsLost());
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'R');
  EXPECT_EQ(node_.commit.requests().size(), 2u);
}

TEST_F(ShardTxnTest, UnknownOutcome_EndsTheShard) {
  Follow();
  node_.commit.Then(FailWith(grpc::StatusCode::UNAVAILABLE));
  node_.commit.Then(
      FailWith({google::rpc::UNAVAILABLE, "COMMIT_UNKNOWN", "scripted", {{"final", "true"}}}));
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'U');
  EXPECT_TRUE(IsLost());
}

TEST_F(ShardTxnTest, Refusal_EndsTheShardOnlyIfTheTopicIsReplaced) {
  Follow();
  node_.commit.Then(FailWith(AsRefused({google::rpc::INVALID_ARGUMENT, "RECORD_TOO_LARGE"})));
  node_.commit.Then(FailWith(AsRefused({google::rpc::FAILED_PRECONDITION, "TOPIC_REPLACED"})));
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'R');
  EXPECT_FALSE(IsLost());
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'R');
  EXPECT_TRUE(IsLost());
}

// The call has no timeout, so it would be repeated for ever.
TEST_F(ShardTxnTest, LossOfTheShard_EndsATxnThatWaits) {
  Follow();
  node_.commit.Always([this](grpc::ServerContext* context, auto...) {
    shard_->End(Shard::State::kLost);
    return HangUntilCancelled(context);
  });
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'U');
  EXPECT_EQ(node_.commit.requests().size(), 1u);
}

TEST_F(ShardTxnTest, RevokedShard_StillWrites) {
  Follow();
  shard_->End(Shard::State::kRevoked);
  CommitsAt(10, {RecordOf("k", "new")});
  EXPECT_EQ(LetterOf(shard_->CompareAndSet("k", "old", "new")), 'C');
}

TEST_F(ShardTxnTest, WhatATxnCannotStore_IsRefusedUnsent) {
  Follow();
  std::vector<v1::Record> records(3, RecordOf("a", "b"));
  records[0].clear_key();
  records[1].add_headers();
  records[2].set_timestamp_ms(1);
  for (const v1::Record& record : records) {
    EXPECT_EQ(ErrorOf(shard_->CompareAndSet("k", "old", "new", {record})).code,
              google::rpc::INVALID_ARGUMENT);
  }
  EXPECT_EQ(shard_->Txn({}).error().code, google::rpc::INVALID_ARGUMENT);
  EXPECT_TRUE(node_.commit.requests().empty());
  EXPECT_FALSE(IsLost());
}

TEST_F(ShardTxnTest, TableThatDoesNotFollow_MakesTheCallInvalid) {
  const AppendOutcome outcome = shard_->CompareAndSet("k", "old", "new");
  EXPECT_EQ(ErrorOf(outcome).code, google::rpc::INVALID_ARGUMENT);
  EXPECT_TRUE(node_.commit.requests().empty());
}

}  // namespace
}  // namespace quorum::client
