// Writes of keys through failovers, and the rules of Commit, on simulated time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/frontend/keys/write/stamp_slots.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"
#include "tests/sim/oracles/oracle_clients.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

v1::CommitRequest CommitOf(PartitionId partition, const std::string& value, int32_t counter,
                           int64_t id = kKeyStampIds) {
  v1::CommitRequest request;
  *request.mutable_txn() = KeyCluster::Batch("cfg", 0, 1, 0);
  request.mutable_txn()->mutable_puts(0)->set_value(value);
  request.mutable_txn()->set_topic_id(partition.topic.value());
  request.mutable_producer()->set_producer_id(id);
  request.mutable_producer()->set_producer_epoch(counter);
  request.mutable_producer()->set_base_sequence(0);
  return request;
}

v1::TxnRequest::Condition& AddCondition(v1::CommitRequest* request) {
  v1::TxnRequest::Condition& condition = *request->mutable_txn()->add_conditions();
  condition.set_key("k/0");
  return condition;
}

// Whether the leader freezes instead of dying, and whether the caller's node has a replica.
class FailoverTest : public testing::TestWithParam<std::tuple<bool, bool>> {};

TEST_P(FailoverTest, EachPutAtAnotherNodeIsStoredOnce) {
  const auto [freezes, with_replica] = GetParam();
  SimOptions options = CalmKeyOptions();
  options.observer_nodes = 1;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id, with_replica);
  SimNode& leader = cluster.node(cluster.LeaderOf(id));
  cluster.Call(node, PutOf("cfg", "first/", "v"));
  // The fault meets a write at each step of its way.
  std::vector<std::shared_ptr<const Answer<v1::PutResponse>>> puts;
  for (int i = 0; i < 40; ++i) {
    v1::PutRequest put = PutOf("cfg", absl::StrCat("k/", i), absl::StrCat(i));
    if (i % 2 == 0) put.set_if_absent(true);
    puts.push_back(cluster.Send<v1::PutResponse>(node, put));
    cluster.RunFor(std::chrono::microseconds(400));
  }
  if (freezes) {
    leader.Pause(seconds(15));
  } else {
    leader.Crash(/*power_cut=*/false);
  }
  cluster.RunFor(seconds(20));
  for (size_t i = 0; i < puts.size(); ++i) {
    EXPECT_EQ(puts[i]->reason(), "OK") << i;
    EXPECT_EQ(cluster.CountStored(id, absl::StrCat(i)), 1) << i;
  }
  EXPECT_GT(cluster.stats(node).repeated_writes, 0u);
}

// The outage makes far more writes concurrent than there are slots, and most slots have never
// written to the full producer table.
TEST_P(FailoverTest, NeitherARateNorShortLivedClientsFailAPut) {
  const auto [freezes, with_replica] = GetParam();
  SimOptions options = CalmKeyOptions();
  options.observer_nodes = 1;
  options.keys.stamp_slots = 16;
  options.producers.table_max = 50;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id, with_replica);
  for (int i = 0; i < 60; ++i) {
    ASSERT_EQ(cluster.Call(node, CommitOf(id, "job", 0, kKeyStampIds + i)).reason(), "OK");
  }
  SimNode& leader = cluster.node(cluster.LeaderOf(id));
  std::vector<std::shared_ptr<const Answer<v1::PutResponse>>> puts;
  for (int i = 0; i < 400; ++i) {
    if (i == 10 && freezes) leader.Pause(seconds(15));
    if (i == 10 && !freezes) leader.Crash(/*power_cut=*/true);
    puts.push_back(cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", absl::StrCat(i))));
    cluster.RunFor(milliseconds(10));
  }
  cluster.RunFor(seconds(20));
  for (size_t i = 0; i < puts.size(); ++i) {
    ASSERT_EQ(puts[i]->reason(), "OK") << i;
    ASSERT_EQ(cluster.CountStored(id, absl::StrCat(i)), 1) << i;
  }
  EXPECT_EQ(cluster.stats(node).unstamped_writes, 0u);
}

INSTANTIATE_TEST_SUITE_P(, FailoverTest, testing::Combine(testing::Bool(), testing::Bool()));

TEST(CommitTest, ARetryWhoseStampMayBeEvictedIsUnknown) {
  SimOptions options = CalmKeyOptions();
  options.producers.table_max = 2;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const v1::KeyEntry before = cluster.Call(1, PutOf("cfg", "k/", "v")).response.entry();
  v1::CommitRequest request = CommitOf(id, "mine", 0);
  ASSERT_EQ(cluster.Call(1, request).reason(), "OK");
  for (int i = 1; i <= 2; ++i) cluster.Call(1, CommitOf(id, "other", 0, kKeyStampIds + i));
  request.set_retry(true);
  EXPECT_EQ(cluster.Call(cluster.Beside(id), request).reason(), "COMMIT_UNKNOWN");
  request.set_committed_offset(before.offset() + 1);
  request.set_committed_epoch(before.leader_epoch());
  EXPECT_EQ(cluster.Call(cluster.Beside(id), request).reason(), "COMMIT_UNKNOWN");
  EXPECT_EQ(cluster.CountStored(id, "mine"), 1);
}

TEST(CommitTest, AWriteThatGetsNoSlotInTimeIsRefused) {
  SimOptions options = CalmKeyOptions();
  options.keys.stamp_slots = 1;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id);
  cluster.world().calls.SetDelay([](NodeId /*from*/, NodeId /*to*/, const std::string& path) {
    return path == PathOf<v1::CommitRequest>() ? milliseconds(3'000) : Duration::zero();
  });
  const auto slow = cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", "slow"));
  cluster.RunFor(milliseconds(100));
  const auto late = cluster.Send<v1::PutResponse>(node, PutOf("cfg", "k/", "late"), seconds(1));
  EXPECT_EQ(cluster.Await(late).reason(), "REQUEST_TIMED_OUT");
  EXPECT_TRUE(IsRefused(RpcStatusOf(*late->status)));
  EXPECT_EQ(cluster.Await(slow).reason(), "OK");
  cluster.RunFor(seconds(5));
  EXPECT_EQ(cluster.CountStored(id, "late"), 0);
}

TEST(CommitTest, ASlowAttemptIsNotStartedOver) {
  KeyCluster cluster;
  const int node = cluster.Beside(cluster.Create("cfg"));
  cluster.world().calls.SetDelay([](NodeId /*from*/, NodeId /*to*/, const std::string& path) {
    return path == PathOf<v1::CommitRequest>() ? milliseconds(8'000) : Duration::zero();
  });
  EXPECT_EQ(cluster.Call(node, PutOf("cfg", "k/", "v")).reason(), "OK");
  EXPECT_EQ(cluster.stats(node).repeated_writes, 0u);
}

TEST(CommitTest, ARetryFindsItsOwnWriteBehindAFalseCondition) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  v1::CommitRequest request = CommitOf(id, "mine", 0);
  AddCondition(&request).set_if_absent(true);
  const v1::CommitResponse first = cluster.Call(1, request).response;
  EXPECT_FALSE(first.duplicate());
  for (const int node : {1, 2, 3}) {
    const v1::CommitResponse again = cluster.Call(node, request).response;
    EXPECT_TRUE(again.duplicate());
    EXPECT_EQ(again.txn().SerializeAsString(), first.txn().SerializeAsString());
  }
  EXPECT_EQ(cluster.CountStored(id, "mine"), 1);
}

TEST(CommitTest, OnlyAVersionRefusesARetry) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  const auto old = cluster.Call(1, PutOf("cfg", "k/0", "old")).response.entry().version();
  ASSERT_EQ(cluster.Call(1, CommitOf(id, "new", 5)).reason(), "OK");
  for (const int node : {cluster.LeaderOf(id), cluster.Beside(id)}) {
    const auto outcomes = [&](v1::CommitRequest request) {
      const std::string first = cluster.Call(node, request).reason();
      request.set_retry(true);
      const grpc::Status retried = *cluster.Call(node, request).status;
      const auto final = MetadataText(RpcStatusOf(retried), "final");
      return absl::StrCat(first, " ", ReasonOf(retried), final.has_value() ? " final" : "");
    };
    v1::CommitRequest request = CommitOf(id, "lost", 6);
    v1::TxnRequest::Condition& condition = AddCondition(&request);
    condition.set_if_version(old);
    EXPECT_EQ(outcomes(request), "CONDITION_FAILED CONDITION_FAILED");
    condition.set_if_value("old");
    EXPECT_EQ(outcomes(request), "CONDITION_FAILED COMMIT_UNKNOWN final");
    condition.set_if_absent(true);
    EXPECT_EQ(outcomes(request), "CONDITION_FAILED COMMIT_UNKNOWN final");
    EXPECT_EQ(outcomes(CommitOf(id, "lost", 4)), "PRODUCER_FENCED COMMIT_UNKNOWN final");
  }
  EXPECT_EQ(cluster.CountStored(id, "lost"), 0);
}

TEST(CommitTest, ANodeStampsAgainIfAnotherWriterHasUsedItsId) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  for (const int node : {cluster.LeaderOf(id), cluster.Beside(id)}) {
    // The node's next stamp is a duplicate, or fenced.
    for (const int32_t ahead : {1, 100}) {
      cluster.Call(node, PutOf("cfg", "k/0", "seen"));
      const ReplicaLog& log = cluster.world().oracle.Committed(id);
      const ProducerStamp seen = *log[log.size() - 1].producer();
      ASSERT_EQ(cluster.Call(1, CommitOf(id, "other", seen.epoch + ahead, seen.id)).reason(), "OK");
      EXPECT_EQ(cluster.Call(node, PutOf("cfg", "k/0", "mine")).reason(), "OK");
      EXPECT_EQ(cluster.Call(node, GetOf("cfg", "k/0")).response.entry().value(), "mine");
    }
  }
  EXPECT_EQ(cluster.CountStored(id, "mine"), 4);
}

TEST(CommitTest, NeedsAWholeStampWithoutAName) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  std::vector<v1::CommitRequest> requests(8, CommitOf(id, "v", 0));
  requests[0].mutable_txn()->clear_topic_id();
  requests[1].mutable_producer()->clear_producer_id();
  requests[2].mutable_producer()->set_producer_id(-1);
  requests[3].mutable_producer()->set_producer_id(kNamedProducerIds);
  requests[4].mutable_producer()->clear_producer_epoch();
  requests[5].mutable_producer()->set_producer_epoch(-1);
  requests[6].mutable_producer()->clear_base_sequence();
  requests[7].mutable_producer()->set_base_sequence(1);
  for (const auto& request : requests)
    EXPECT_EQ(cluster.Call(1, request).reason(), "INVALID_REQUEST");
}

using Slots = frontend::StampSlots;

TEST(StampSlotsTest, TheLowestFreeSlotCountsUpUntilItNeedsANewId) {
  int64_t ids = 0;
  Slots slots(
      64, [&ids](int64_t) { return ids++; }, [](TopicId) { return true; }, /*counter_max=*/1);
  const auto take = [&slots](PartitionId at) {
    return slots.Take(at, Slots::kPlain, MonoTime(), {}).taken;
  };
  const PartitionId id{TopicId(2), 0};
  std::string stamps;
  for (int i = 0; i < 3; ++i) {
    const auto taken = take(id).value();
    absl::StrAppend(&stamps, taken.stamp.id, ":", taken.stamp.epoch, " ");
    slots.Release(id, taken, Slots::Outcome::kNoAnswer, MonoTime());
  }
  EXPECT_EQ(stamps, "0:0 0:1 1:0 ");
  for (size_t i = 0; i < 64; ++i) EXPECT_EQ(take(id)->slot, i);
  EXPECT_FALSE(take(id).has_value());
  EXPECT_EQ(take({id.topic, 1})->slot, 0u);
  const int64_t unused = ids;
  EXPECT_EQ(take({TopicId(3), 0})->stamp.id, unused) << "topics share no id";
}

TEST(StampSlotsTest, WaitersKeepTheirOrderAndDelayNoOtherKind) {
  int64_t ids = 0;
  Slots slots(2, [&ids](int64_t) { return ids++; }, [](TopicId) { return true; });
  const PartitionId id{TopicId(2), 0};
  std::string served;
  std::vector<Slots::Offer> offers;
  for (const char name : std::string("abcde")) {
    offers.push_back(
        slots.Take(id, Slots::kConditional, MonoTime(), [&served, name](auto) { served += name; }));
  }
  for (const Slots::Kind kind : {Slots::kRenewal, Slots::kPlain}) {
    slots.Release(id, slots.Take(id, kind, MonoTime(), {}).taken.value(), Slots::Outcome::kNoAnswer,
                  MonoTime());
  }
  EXPECT_TRUE(slots.Withdraw(id, Slots::kConditional, offers[3].ticket.value()));
  for (size_t i = 0; i < 2; ++i)
    slots.Release(id, offers[i].taken.value(), Slots::Outcome::kNoAnswer, MonoTime());
  EXPECT_EQ(served, "ce");
  EXPECT_FALSE(slots.Withdraw(id, Slots::kConditional, offers[2].ticket.value()));
}

TEST(StampSlotsTest, WithoutAnIdAWriteWaitsOnlyIfOtherSlotsHaveOne) {
  std::optional<int64_t> stock;
  Slots slots(
      16, [&stock](int64_t) { return std::exchange(stock, std::nullopt); },
      [](TopicId) { return true; });
  const PartitionId id{TopicId(2), 0};
  const Slots::Offer none = slots.Take(id, Slots::kPlain, MonoTime(), {});
  EXPECT_FALSE(none.taken.has_value() || none.ticket.has_value());
  stock = 7;
  EXPECT_TRUE(slots.Take(id, Slots::kPlain, MonoTime(), {}).taken.has_value());
  EXPECT_TRUE(slots.Take(id, Slots::kPlain, MonoTime(), {}).ticket.has_value());
}

TEST(StampSlotsTest, AnAnswerFreesTheWritesThatLackAnIdAndATimeoutDoesNot) {
  for (const bool answered : {true, false}) {
    std::optional<int64_t> stock = 7;
    Slots slots(
        64, [&stock](int64_t) { return std::exchange(stock, std::nullopt); },
        [](TopicId) { return true; });
    const PartitionId id{TopicId(2), 0};
    const Slots::Taken first = slots.Take(id, Slots::kPlain, MonoTime(), {}).taken.value();
    std::string served;
    for (int i = 0; i < 3; ++i) {
      slots.Take(id, Slots::kPlain, MonoTime(),
                 [&served](auto slot) { served += slot ? "S" : "-"; });
    }
    slots.Release(id, first, answered ? Slots::Outcome::kAnswered : Slots::Outcome::kNoAnswer,
                  MonoTime());
    EXPECT_EQ(served, answered ? "S--" : "S");
  }
}

TEST(StampSlotsTest, OnlyTwoAnswersHalfASecondApartFreeAWaiter) {
  int64_t ids = 0;
  Slots slots(1, [&ids](int64_t) { return ids++; }, [](TopicId) { return true; });
  const PartitionId id{TopicId(2), 0};
  Slots::Taken held = slots.Take(id, Slots::kPlain, MonoTime(), {}).taken.value();
  ASSERT_TRUE(slots.Take(id, Slots::kThrottled, MonoTime(), {}).taken.has_value());
  slots.Take(id, Slots::kThrottled, MonoTime(), [](auto) { ADD_FAILURE() << "it needs a slot"; });
  std::string served;
  const auto wait = [&](int count) {
    for (int i = 0; i < count; ++i) {
      slots.Take(id, Slots::kPlain, MonoTime(), [&](const std::optional<Slots::Taken>& slot) {
        served += slot.has_value() ? "S" : "-";
        held = slot.value_or(held);
      });
    }
  };
  const auto release = [&](Slots::Outcome outcome, int ms) {
    slots.Release(id, held, outcome, MonoTime() + milliseconds(ms));
    return std::exchange(served, "");
  };
  wait(6);
  EXPECT_EQ(release(Slots::Outcome::kAnswered, 5'000), "S");
  EXPECT_EQ(release(Slots::Outcome::kAnswered, 5'499), "S");
  EXPECT_EQ(release(Slots::Outcome::kNoAnswer, 6'000), "S");
  wait(2);
  EXPECT_EQ(release(Slots::Outcome::kAnswered, 6'000), "S--") << "the two newest stay";
}

TEST(StampSlotsTest, BusyTopicsLeaveIdsForTheFirstWriteOfOthers) {
  int64_t stock = 1'000;
  const auto take = [&stock](int64_t spared) {
    return stock > spared ? std::optional(stock--) : std::nullopt;
  };
  Slots slots(1'024, take, [](TopicId) { return true; });
  for (uint64_t topic = 2; topic < 200; ++topic) {
    const PartitionId id{TopicId(topic), 0};
    ASSERT_TRUE(slots.Take(id, Slots::kPlain, MonoTime(), {}).taken.has_value()) << topic;
    for (int i = 0; i < 100; ++i) slots.Take(id, Slots::kPlain, MonoTime(), {});
  }
}

}  // namespace
}  // namespace quorum::sim
