// Syncs take longer than an election timeout. The cluster must still elect a leader, with the
// default timeouts. service/raft/DESIGN.md explains why this is hard.

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/time.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/cluster.h"

namespace quorum::integration {
namespace {

constexpr char kTopic[] = "orders";

class SlowDiskTest : public testing::Test {
 protected:
  SlowDiskTest() : cluster_(Options()), folder_(MakeScratchFolder("slow")) {
    for (const int32_t id : cluster_.ids()) {
      cluster_.node(id).settings().prefix = {
          "/usr/bin/env", "LD_PRELOAD=" + ProgramPath("tests/integration/harness/libstuck_sync.so"),
          "QUORUM_TEST_STUCK=" + FileOf(id)};
    }
  }
  ~SlowDiskTest() override {
    for (const int32_t id : cluster_.ids()) std::filesystem::remove(FileOf(id));
    std::filesystem::remove_all(folder_);
  }

  static ClusterOptions Options() {
    ClusterOptions options;
    // Without flags the nodes use the default timeouts.
    options.flags.clear();
    return options;
  }
  std::string FileOf(int32_t id) const { return absl::StrCat(folder_, "/", id); }
  // Lengthens each sync of the node from now on (stuck_sync.cc).
  void Slow(int32_t id, int delay_ms) {
    const std::string next = FileOf(id) + ".next";
    std::ofstream(next) << delay_ms;
    std::filesystem::rename(next, FileOf(id));
  }

  void StartWithTopic(Leadership* leadership) {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic(kTopic, 1, 3));
    ASSERT_TRUE(cluster_.AwaitLeader(kTopic, 0, leadership));
    // A follower that has not fetched yet learns of the leader's death only by its timer. It then
    // votes in one partition after the other, and its slow syncs add up.
    ASSERT_TRUE(Await("all voters have fetched", [this]() -> std::string {
      PartitionQuorum quorum;
      if (!cluster_.AwaitQuorum(kTopic, 0, &quorum)) return "no leader";
      for (const auto& voter : quorum.current_voters()) {
        if (voter.log_end_offset() < quorum.high_watermark()) return "a voter is behind";
      }
      return "";
    }));
  }

  // An election must end although each fsync takes longer than the first election timeout.
  void ExpectNewLeader(const Leadership& before) {
    Leadership after;
    EXPECT_TRUE(cluster_.AwaitLeader(kTopic, 0, &after, before.epoch));
  }

  Cluster cluster_;
  const std::string folder_;
};

TEST_F(SlowDiskTest, TwoOfThreeDisksAreSlow) {
  Leadership before;
  StartWithTopic(&before);
  Slow(before.leader % 3 + 1, 1200);
  Slow((before.leader + 1) % 3 + 1, 1200);
  cluster_.node(before.leader).Kill();
  cluster_.node(before.leader).Start();
  ExpectNewLeader(before);
}

TEST_F(SlowDiskTest, OneDiskIsSlowAndTheThirdNodeIsGone) {
  Leadership before;
  StartWithTopic(&before);
  Slow(before.leader % 3 + 1, 1500);
  cluster_.node(before.leader).Kill();
  ExpectNewLeader(before);
}

}  // namespace
}  // namespace quorum::integration
