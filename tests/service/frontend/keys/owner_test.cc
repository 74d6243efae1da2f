// The condition `if_owner`, on simulated time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cleanup_policy.h"
#include "base/key_hash.h"
#include "base/log/control_record.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"
#include "tests/sim/oracles/oracle_clients.h"

namespace quorum::sim {
namespace {

using Owner = v1::TxnRequest::Owner;

// A topic with one partition, and the writes of its owners.
class OwnedTopic {
 public:
  explicit OwnedTopic(bool leases = false) : id(cluster.Create("cfg", leases)) {}

  // Replaces the owner.
  std::shared_ptr<const Answer<v1::InitProducerResponse>> StartTaking() {
    v1::InitProducerRequest request;
    request.set_topic("cfg");
    request.set_partition(0);
    request.set_name("owner");
    return cluster.Send<v1::InitProducerResponse>(cluster.LeaderOf(id), request);
  }
  Owner Take() {
    const auto bound = cluster.Await(StartTaking());
    EXPECT_EQ(bound.reason(), "OK");
    Owner owner;
    owner.set_producer_id(bound.response.producer_id());
    owner.set_producer_epoch(bound.response.producer_epoch());
    return owner;
  }

  // Puts the key k/0, if it has the value `old`. That condition comes first.
  v1::TxnRequest Put(const Owner& owner, const std::string& value,
                     const char* old = nullptr) const {
    v1::TxnRequest txn = KeyCluster::Batch("cfg", 0, 1, 0);
    txn.set_topic_id(id.topic.value());
    txn.mutable_puts(0)->set_value(value);
    if (old != nullptr) {
      txn.add_conditions()->set_key("k/0");
      txn.mutable_conditions(0)->set_if_binary_value(old);
    }
    *txn.add_conditions()->mutable_if_owner() = owner;
    return txn;
  }
  Answer<v1::TxnResponse> Call(int node, const v1::TxnRequest& txn) {
    return cluster.Await(cluster.Send<v1::TxnResponse>(node, txn));
  }
  Offset CommittedEnd() { return cluster.world().oracle.Committed(id).end(); }

  KeyCluster cluster;
  const PartitionId id;
};

v1::CommitRequest StampedOnce(const v1::TxnRequest& txn) {
  v1::CommitRequest request;
  *request.mutable_txn() = txn;
  request.mutable_producer()->set_producer_id(kKeyStampIds);
  request.mutable_producer()->set_producer_epoch(0);
  request.mutable_producer()->set_base_sequence(0);
  return request;
}

// Such as "1 of 0,1": the named condition, and all false ones.
template <typename Response>
std::string FalseConditionsOf(const Answer<Response>& answer) {
  const google::rpc::Status error = RpcStatusOf(*answer.status);
  if (answer.reason() != "CONDITION_FAILED" || !IsRefused(error)) return answer.reason();
  return absl::StrCat(MetadataText(error, "condition").value_or("?"), " of ",
                      MetadataText(error, "false_conditions").value_or("one"));
}

Offset LogEndOf(const Answer<v1::TxnResponse>& answer) {
  return Offset(MetadataNumber(RpcStatusOf(*answer.status), "log_end").value_or(0));
}

TEST(OwnerTest, OnlyThePresentOwnerWrites) {
  for (const bool leases : {false, true}) {
    OwnedTopic topic(leases);
    for (const int node : {topic.cluster.LeaderOf(topic.id), topic.cluster.Beside(topic.id)}) {
      const Owner replaced = topic.Take();
      ASSERT_EQ(topic.Call(node, topic.Put(replaced, "a")).reason(), "OK");
      const Owner owner = topic.Take();
      const Offset bound_end = topic.CommittedEnd();
      const auto refused = topic.Call(node, topic.Put(replaced, "stale"));
      EXPECT_EQ(FalseConditionsOf(refused), "0 of one");
      EXPECT_GE(LogEndOf(refused), bound_end);
      EXPECT_EQ(FalseConditionsOf(topic.Call(node, topic.Put(replaced, "stale", "a"))), "1 of 1");
      EXPECT_EQ(topic.Call(node, topic.Put(owner, "b", "a")).reason(), "OK");
    }
    EXPECT_EQ(topic.cluster.CountStored(topic.id, "stale"), 0);
  }
}

TEST(OwnerTest, AProducerThatWasNeverBoundOwnsNothing) {
  OwnedTopic topic;
  std::vector<Owner> strangers(2, topic.Take());
  strangers[0].set_producer_id(strangers[0].producer_id() + 1);
  strangers[1].set_producer_epoch(strangers[1].producer_epoch() + 1);
  for (const Owner& stranger : strangers) {
    EXPECT_EQ(FalseConditionsOf(topic.Call(1, topic.Put(stranger, "v"))), "0 of one");
  }
}

TEST(OwnerTest, AConflictTellsHowFarToRead_AndAReplacedOwnerLearnsThatFirst) {
  OwnedTopic topic;
  const Owner owner = topic.Take();
  const auto foreign = topic.cluster.Call(1, PutOf("cfg", "k/0", "foreign"));
  const auto conflict = topic.Call(1, topic.Put(owner, "new", "old"));
  EXPECT_EQ(FalseConditionsOf(conflict), "0 of 0");
  EXPECT_GT(LogEndOf(conflict), Offset(foreign.response.entry().offset()));
  EXPECT_LE(LogEndOf(conflict), topic.CommittedEnd());
  topic.Take();
  v1::TxnRequest txn = topic.Put(owner, "new", "old");
  EXPECT_EQ(FalseConditionsOf(topic.Call(1, txn)), "1 of 0,1");
  // A node does not stamp such a call.
  txn.set_no_forward(true);
  EXPECT_EQ(FalseConditionsOf(topic.Call(topic.cluster.LeaderOf(topic.id), txn)), "1 of 0,1");
}

TEST(OwnerTest, AnEmptyValueIsComparedOnlyBesideIt) {
  OwnedTopic topic;
  const Owner owner = topic.Take();
  EXPECT_EQ(FalseConditionsOf(topic.Call(1, topic.Put(owner, "v", ""))), "0 of 0") << "absent";
  ASSERT_EQ(topic.Call(1, topic.Put(owner, "")).reason(), "OK");
  v1::TxnRequest alone = topic.Put(owner, "v", "");
  alone.mutable_conditions()->RemoveLast();
  EXPECT_EQ(topic.Call(1, alone).reason(), "INVALID_REQUEST");
  EXPECT_EQ(topic.Call(1, topic.Put(owner, "v", "")).reason(), "OK");
  EXPECT_EQ(FalseConditionsOf(topic.Call(1, topic.Put(owner, "w", ""))), "0 of 0");
}

TEST(OwnerTest, HasNoKeyThatCouldBelongToAnotherPartition) {
  KeyCluster cluster;
  const PartitionId first = cluster.Create("cfg", false, 0, {}, /*partitions=*/4);
  for (int number = 0; number < 8; ++number) {
    v1::TxnRequest txn = KeyCluster::Batch("cfg", number, number + 1, 1);
    txn.set_partition(PartitionOfKey(KeyPartitioner::kMurmur2, txn.puts(0).key(), 4));
    Owner& stranger = *txn.add_conditions()->mutable_if_owner();
    stranger.set_producer_id(kNamedProducerIds);
    stranger.set_producer_epoch(0);
    const auto answer = cluster.Await(cluster.Send<v1::TxnResponse>(cluster.LeaderOf(first), txn));
    EXPECT_EQ(FalseConditionsOf(answer), "0 of one") << number;
  }
}

TEST(OwnerTest, AMalformedConditionIsNamed) {
  OwnedTopic topic;
  const v1::TxnRequest valid = topic.Put(topic.Take(), "v");
  const auto complaint = [&](const auto& spoil) {
    v1::TxnRequest txn = valid;
    spoil(txn, *txn.mutable_conditions(0)->mutable_if_owner());
    const auto answer = topic.Call(1, txn);
    EXPECT_EQ(answer.reason(), "INVALID_REQUEST");
    return answer.status->error_message();
  };
  using testing::HasSubstr;
  EXPECT_THAT(complaint([](auto& txn, auto&) { txn.mutable_conditions(0)->set_key("k/0"); }),
              HasSubstr("conditions[0].key"));
  EXPECT_THAT(complaint([&](auto& txn, auto&) { *txn.add_conditions() = valid.conditions(0); }),
              HasSubstr("conditions[1].if_owner"));
  EXPECT_THAT(complaint([](auto&, auto& owner) { owner.clear_producer_id(); }),
              HasSubstr("producer_id"));
  EXPECT_THAT(complaint([](auto&, auto& owner) { owner.set_producer_id(kNamedProducerIds - 1); }),
              HasSubstr("producer_id"));
  EXPECT_THAT(complaint([](auto&, auto& owner) { owner.clear_producer_epoch(); }),
              HasSubstr("producer_epoch"));
  EXPECT_THAT(complaint([](auto&, auto& owner) { owner.set_producer_epoch(-1); }),
              HasSubstr("producer_epoch"));
}

TEST(OwnerTest, ARetryOfAReplacedOwnerIsRefusedForCertain) {
  OwnedTopic topic;
  const Owner owner = topic.Take();
  topic.Take();
  for (const int node : {topic.cluster.LeaderOf(topic.id), topic.cluster.Beside(topic.id)}) {
    // By itself, the false value would leave the outcome unknown.
    v1::CommitRequest request = StampedOnce(topic.Put(owner, "lost", "old"));
    request.set_retry(true);
    EXPECT_EQ(FalseConditionsOf(topic.cluster.Call(node, request)), "1 of 0,1");
  }
}

TEST(OwnerTest, AnUncommittedBindingFences) {
  ExpectOnlyPlantFails(Plant::kOwnerIsJudgedAtWatermark, [] {
    OwnedTopic topic;
    const v1::CommitRequest request = StampedOnce(topic.Put(topic.Take(), "stale"));
    const auto successor = topic.StartTaking();
    topic.cluster.RunFor(std::chrono::microseconds(300));
    const auto answer = topic.cluster.Call(topic.cluster.LeaderOf(topic.id), request);
    EXPECT_EQ(topic.cluster.Await(successor).reason(), "OK");
    return answer.reason() == "CONDITION_FAILED" &&
           topic.cluster.CountStored(topic.id, "stale") == 0;
  });
}

TEST(OwnerTest, ABindingThatMayBeTruncatedRefusesNothing) {
  OwnedTopic topic;
  const v1::CommitRequest request = StampedOnce(topic.Put(topic.Take(), "kept"));
  const int leader = topic.cluster.LeaderOf(topic.id);
  for (const int node : {1, 2, 3}) {
    if (node != leader) topic.cluster.node(node).Crash(/*power_cut=*/false);
  }
  topic.StartTaking();
  topic.cluster.RunFor(std::chrono::milliseconds(10));
  EXPECT_THAT(topic.cluster.Call(leader, request).reason(),
              testing::Not(testing::AnyOf("OK", "CONDITION_FAILED")));
}

TEST(OwnerTest, ARetryFindsItsOwnWriteBehindTheNextOwner) {
  ExpectOnlyPlantFails(Plant::kOwnerIsJudgedBeforeRetry, [] {
    OwnedTopic topic;
    v1::CommitRequest request = StampedOnce(topic.Put(topic.Take(), "mine"));
    EXPECT_EQ(topic.cluster.Call(1, request).reason(), "OK");
    topic.Take();
    request.set_retry(true);
    return topic.cluster.Call(1, request).response.duplicate();
  });
}

TEST(OwnerTest, ATxnMustNameThePartitionOfItsGrantIfThereAreSeveral) {
  OwnedTopic owned;
  owned.cluster.Create("two", false, 0, {{"key.partitioner", "murmur2"}}, /*partitions=*/2);
  v1::TxnRequest txn = owned.Put(owned.Take(), "v");
  txn.set_topic("two");
  txn.clear_topic_id();
  const auto answer = owned.Call(1, txn);
  EXPECT_EQ(answer.reason(), "INVALID_REQUEST");
  EXPECT_THAT(answer.status->error_message(), ::testing::HasSubstr("partition of the grant"));
  EXPECT_TRUE(IsRefused(RpcStatusOf(*answer.status)));
}

}  // namespace
}  // namespace quorum::sim
