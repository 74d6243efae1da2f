#include "service/shard/shared/silence_detector.h"

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>

namespace quorum {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class SilenceDetectorTest : public testing::Test {
 protected:
  struct Node {
    // Absent while it is silent.
    std::optional<Duration> delay = milliseconds(10);
    std::optional<MonoTime> probed_at;
    MonoTime due;
    bool suspected = false;
    int suspicions = 0;
  };

  static ReplicaKey KeyOfPeer(int id) { return {NodeId(id), DirectoryId{1, 1}}; }

  void RunFor(Duration time) {
    for (const MonoTime end = now_ + time; now_ < end; now_ += milliseconds(1)) {
      for (auto& [id, node] : nodes_) {
        if (now_ >= node.due) {
          const auto verdict = detector_.Look(KeyOfPeer(id), {milliseconds(750), seconds(2)}, now_);
          node.due = verdict.look_again;
          node.suspicions += verdict.suspected && !node.suspected;
          node.suspected = verdict.suspected;
          probes_ += verdict.probes;
          if (verdict.probes) node.probed_at = now_;
        }
        if (node.probed_at && now_ >= *node.probed_at + node.delay.value_or(seconds(2))) {
          node.probed_at.reset();
          detector_.EndProbe(KeyOfPeer(id), node.delay.has_value(), now_);
        }
      }
    }
  }

  void Silence(int id) {
    detector_.Hear(KeyOfPeer(id), now_);
    nodes_[id].delay.reset();
  }

  SilenceDetector detector_;
  std::map<int, Node> nodes_{{1, {}}, {2, {}}, {3, {}}};
  MonoTime now_;
  int probes_ = 0;
};

TEST_F(SilenceDetectorTest, ASilenceIsSuspectedOnceAfterTheTimeoutAndARoundTrip) {
  RunFor(seconds(5));
  Silence(1);
  RunFor(milliseconds(759));
  EXPECT_FALSE(nodes_[1].suspected);
  RunFor(milliseconds(2));
  EXPECT_TRUE(nodes_[1].suspected);
  RunFor(seconds(40));
  EXPECT_FALSE(nodes_[1].suspected);
  EXPECT_EQ(nodes_[1].suspicions, 1);
}

TEST_F(SilenceDetectorTest, AnyMessageEndsASuspicionAndSparesAProbe) {
  nodes_ = {{1, {}}};
  RunFor(seconds(5));
  Silence(1);
  RunFor(seconds(1));
  probes_ = 0;
  for (int i = 0; i < 20; ++i) {
    detector_.Hear(KeyOfPeer(1), now_);
    RunFor(milliseconds(200));
    EXPECT_FALSE(nodes_[1].suspected);
  }
  EXPECT_EQ(probes_, 0);
}

TEST_F(SilenceDetectorTest, ANodeThatNeverAnsweredIsNotSuspected) {
  Silence(1);
  RunFor(seconds(10));
  EXPECT_EQ(nodes_[1].suspicions, 0);
}

TEST_F(SilenceDetectorTest, APausedProcessBlamesNobody) {
  RunFor(seconds(5));
  Silence(1);
  RunFor(milliseconds(300));
  now_ += seconds(10);
  RunFor(milliseconds(200));
  for (const auto& [id, node] : nodes_) EXPECT_EQ(node.suspicions, 0) << id;
}

TEST_F(SilenceDetectorTest, ASlowAnswerRaisesTheLimitForAWhile) {
  RunFor(seconds(5));
  for (const int delay_ms : {450, 850, 10}) {
    nodes_[1].delay = milliseconds(delay_ms);
    RunFor(seconds(5));
  }
  RunFor(seconds(120));
  EXPECT_EQ(nodes_[1].suspicions, 0);
  Silence(1);
  RunFor(milliseconds(800));
  EXPECT_TRUE(nodes_[1].suspected);
}

TEST_F(SilenceDetectorTest, AZoneIsSuspectedTogetherButItsElectionsFeedNoSuspicion) {
  RunFor(seconds(5));
  Silence(1);
  RunFor(milliseconds(200));
  Silence(2);
  RunFor(seconds(1));
  EXPECT_TRUE(nodes_[1].suspected && nodes_[2].suspected);
  Silence(3);
  RunFor(SilenceDetector::kCalmTime - seconds(1));
  EXPECT_EQ(nodes_[3].suspicions, 0);
  RunFor(seconds(2));
  EXPECT_EQ(nodes_[3].suspicions, 1);
}

TEST_F(SilenceDetectorTest, ManyNodesGetFewProbesAndMoreTime) {
  for (int id = 1; id <= 100; ++id) nodes_[id] = {};
  RunFor(seconds(10));
  EXPECT_LE(probes_, 10 * SilenceDetector::kProbesPerSecondMax);
  for (const auto& [id, node] : nodes_) EXPECT_EQ(node.suspicions, 0) << id;
}

}  // namespace
}  // namespace quorum
