// The health service of a node. A node with damaged data is not ready, and its log names the
// damage. No node answers that it may be stopped, or that it is ready after a restart, while the
// loss of another node would stop a partition.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/noise.h"

namespace quorum::integration {
namespace {

using testing::HasSubstr;

namespace fs = std::filesystem;

constexpr char kTopic[] = "orders";
constexpr char kReady[] = "readiness";
constexpr char kServes[] = "quorum.v1.LogService";
constexpr char kStoppable[] = "stoppable";

class HealthTest : public testing::Test {
 protected:
  HealthTest() : cluster_(ClusterOptions()) {}

  void SetUp() override {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic(kTopic, 1, 3));
    for (const int32_t id : cluster_.ids()) ASSERT_TRUE(cluster_.AwaitHealth(id, kReady));
  }

  // Appends large records, which RocksDB stores in blob files.
  void Append() {
    std::vector<std::string> values(10);
    for (std::string& value : values) value = Noise(10'000);
    for (int i = 0; i < 20; ++i) {
      v1::AppendResponse response;
      const grpc::Status status = Call(*cluster_.stubs(1).log, &v1::LogService::Stub::Append,
                                       AppendOf(kTopic, 0, values), &response);
      ASSERT_TRUE(status.ok()) << FailureOf(status);
    }
  }

  // Restarts the node, because RocksDB writes the content of its write-ahead log to tables and blob
  // files when it opens.
  void Restart(int32_t id) {
    ASSERT_EQ(cluster_.node(id).Terminate(), 0);
    cluster_.node(id).Start();
    ASSERT_TRUE(cluster_.AwaitHealth(id, kReady));
  }

  std::string BlobFile(int32_t id) {
    for (const fs::directory_entry& entry :
         fs::recursive_directory_iterator(cluster_.node(id).data_dir())) {
      if (entry.path().extension() == ".blob") return entry.path().string();
    }
    return "";
  }

  Cluster cluster_;
};

TEST_F(HealthTest, ADamagedFile_IsNamedAndItsReplicaIsRefilled) {
  Append();
  Restart(3);
  ASSERT_EQ(cluster_.node(3).Terminate(), 0);
  const std::string file = BlobFile(3);
  ASSERT_NE(file, "");
  std::fstream blob(file, std::ios::binary | std::ios::in | std::ios::out);
  blob.seekp(static_cast<std::streamoff>(fs::file_size(file) / 2));
  blob << std::string(512, '\0');
  blob.close();
  cluster_.node(3).Start();
  EXPECT_TRUE(cluster_.AwaitHealth(3, kServes));
  const fs::path name = fs::path(file).filename();
  EXPECT_TRUE(Await("the log names partition and file", [&]() -> std::string {
    const std::string log = ReadFile(cluster_.node(3).log_path());
    const size_t line = log.find("[p=orders:0] rebuild begun");
    if (line == std::string::npos) return "no line about orders:0";
    const std::string text = log.substr(line, log.find('\n', line) - line);
    return text.find(name.string()) == std::string::npos ? text : "";
  }));
  EXPECT_TRUE(cluster_.AwaitHealth(3, kReady));
  EXPECT_TRUE(cluster_.AwaitHealth(1, kStoppable));
}

TEST_F(HealthTest, ADeletedFile_TakesReadinessUntilItsReplicasAreRefilled) {
  Append();
  Restart(3);
  const std::string file = BlobFile(3);
  ASSERT_NE(file, "");
  fs::remove(file);
  EXPECT_TRUE(cluster_.AwaitHealth(3, kReady, false));
  EXPECT_THAT(ReadFile(cluster_.node(3).log_path()),
              HasSubstr(absl::StrCat("the first is ", file)));
  cluster_.node(3).Kill();
  cluster_.node(3).Start();
  EXPECT_TRUE(cluster_.AwaitHealth(3, kServes));
  EXPECT_TRUE(Await("the log names the partition", [&]() -> std::string {
    const std::string log = ReadFile(cluster_.node(3).log_path());
    // The file has also held the catalog, so the node may know only the id of the topic.
    const bool named = log.find("[p=orders:0] rebuild begun") != std::string::npos ||
                       log.find("0000002:0] rebuild begun") != std::string::npos;
    return named ? "" : "not yet";
  }));
  EXPECT_TRUE(cluster_.AwaitHealth(3, kReady));
}

TEST_F(HealthTest, WithAVoterLost_NoNodeMayStopAndAStartedOneIsNotReady) {
  EXPECT_TRUE(cluster_.AwaitHealth(1, kStoppable));
  cluster_.node(3).Kill();
  EXPECT_TRUE(cluster_.AwaitHealth(1, kStoppable, false));
  EXPECT_TRUE(cluster_.AwaitHealth(2, kStoppable, false));
  EXPECT_TRUE(cluster_.AwaitHealth(1, kReady));
  EXPECT_TRUE(cluster_.AwaitHealth(2, kReady));

  cluster_.node(2).Kill();
  cluster_.node(2).Start();
  EXPECT_TRUE(cluster_.AwaitHealth(2, kServes));
  EXPECT_TRUE(cluster_.AwaitHealth(2, kReady, false));
  cluster_.node(3).Start();
  for (const int32_t id : cluster_.ids()) {
    EXPECT_TRUE(cluster_.AwaitHealth(id, kReady));
    EXPECT_TRUE(cluster_.AwaitHealth(id, kStoppable));
  }
}

TEST_F(HealthTest, TheFlagOverridesBoth) {
  cluster_.node(3).Kill();
  EXPECT_TRUE(cluster_.AwaitHealth(1, kStoppable, false));
  cluster_.node(2).Kill();
  cluster_.node(2).settings().flags.push_back("--noawait-voters");
  cluster_.node(2).Start();
  EXPECT_TRUE(cluster_.AwaitHealth(2, kReady));
  EXPECT_TRUE(cluster_.AwaitHealth(2, kStoppable));
}

testing::AssertionResult MoveTo(Cluster& cluster, const std::string& topic,
                                const std::vector<int32_t>& nodes) {
  if (auto assigned = cluster.Assign(topic, nodes); !assigned) return assigned;
  return Await("the voters are the assigned ones", [&]() -> std::string {
    PartitionQuorum quorum;
    if (!cluster.AwaitQuorum(topic, 0, &quorum)) return "no leader";
    std::vector<int32_t> voters;
    for (const auto& voter : quorum.current_voters()) voters.push_back(voter.node_id());
    // The leader is listed first, and any voter may lead.
    std::sort(voters.begin(), voters.end());
    return voters == nodes ? "" : quorum.ShortDebugString();
  });
}

// With four live voters of five, no margin holds the node back. A move that cannot end keeps the
// controller from beginning the replacement of the topic.
TEST(NewDiskTest, ItsPartitionsWaitForOtherMoves_TheNodeIsNotReady) {
  ClusterOptions options{3, 3};
  options.flags.insert(options.flags.end(), {"--moves-max=1", "--replace-after-ms=2000",
                                             "--balance-after-ms=0", "--metadata-voters=3"});
  Cluster cluster(options);
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.AwaitLiveness());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 6));
  ASSERT_TRUE(cluster.CreateTopic("stuck", 1, 1));
  ASSERT_TRUE(MoveTo(cluster, kTopic, {1, 2, 3, 4, 5}));
  ASSERT_TRUE(MoveTo(cluster, "stuck", {1}));
  cluster.node(6).Kill();
  ASSERT_TRUE(cluster.Assign("stuck", {1, 6}));

  Node& replaced = cluster.node(5);
  replaced.Kill();
  fs::remove_all(replaced.data_dir());
  ASSERT_EQ(replaced.Run({"format", "--cluster-id=test", "--node-id=5", "--join"}).exit_code, 0);
  replaced.Start();
  ASSERT_TRUE(cluster.AwaitHealth(5, kServes));
  const MonoTime end = Now() + std::chrono::seconds(5);
  while (Now() < end) ASSERT_TRUE(cluster.AwaitHealth(5, kReady, false));
  cluster.node(6).Start();
  EXPECT_TRUE(cluster.AwaitHealth(5, kReady));
}

}  // namespace
}  // namespace quorum::integration
