// The linearizable readers of a follower, and their questions to the leader, on simulated time.

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "service/rpc/call_deadline.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class SharedReadIndexTest : public testing::Test {
 protected:
  SharedReadIndexTest() {
    EXPECT_EQ(cluster_.Call(leader_, PutOf("t", "k", "v")).reason(), "OK");
    EXPECT_EQ(cluster_.Call(follower_, GetOf("t", "k")).reason(), "OK");
    cluster_.world().calls.SetDelay([this](NodeId from, NodeId, const std::string& path) {
      if (from != NodeId(follower_) || !absl::EndsWith(path, "/ListOffsets")) return Duration();
      ++questions_;
      return delay_;
    });
  }

  std::shared_ptr<const Answer<v1::GetKeyResponse>> Get(Duration timeout) {
    v1::GetKeyRequest request = GetOf("t", "k");
    EncodeDuration(timeout, request.mutable_timeout());
    return cluster_.Send<v1::GetKeyResponse>(follower_, request, seconds(60));
  }

  // The calls that are sent before the node goes on reach it in one turn.
  void Gather() { cluster_.node(follower_).Pause(milliseconds(20)); }

  KeyCluster cluster_;
  const PartitionId partition_ = cluster_.Create("t");
  const int leader_ = cluster_.LeaderOf(partition_);
  const int follower_ = cluster_.Beside(partition_);
  int questions_ = 0;
  Duration delay_{};
};

TEST_F(SharedReadIndexTest, TheReadersOfOneTurnAskOnce) {
  Gather();
  std::vector<std::shared_ptr<const Answer<v1::GetKeyResponse>>> answers;
  answers.reserve(50);
  while (answers.size() < 50) answers.push_back(Get(seconds(10)));
  for (const auto& answer : answers) EXPECT_EQ(cluster_.Await(answer).reason(), "OK");
  EXPECT_EQ(questions_, 1);
}

TEST_F(SharedReadIndexTest, ALaterReaderWaitsForNoEarlierQuestion) {
  delay_ = milliseconds(300);
  const auto early = Get(seconds(10));
  cluster_.RunUntil([&] { return questions_ == 1; });
  delay_ = Duration::zero();
  EXPECT_EQ(cluster_.Await(Get(seconds(10))).reason(), "OK");
  EXPECT_EQ(early->reason(), "pending");
}

TEST_F(SharedReadIndexTest, EachReaderKeepsItsOwnDeadline) {
  delay_ = seconds(60);
  Gather();
  const auto hasty = Get(milliseconds(100));
  const auto shorter = Get(milliseconds(9'000));
  const auto longer = Get(milliseconds(9'900));
  cluster_.RunFor(milliseconds(400));
  EXPECT_NE(hasty->reason(), "pending");
  cluster_.RunFor(milliseconds(8'500));
  EXPECT_EQ(shorter->reason(), "pending");
  delay_ = Duration::zero();
  EXPECT_EQ(cluster_.Await(longer).reason(), "OK");
}

}  // namespace
}  // namespace quorum::sim
