// Other programs fill the disks of nodes. Leaders then move to nodes with free space. If there are
// none, appends are refused, while everything else still works: nodes even start without a free
// byte. Appends work again as soon as there is space.

#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/integration/harness/cluster.h"
#include "tests/storage/small_disk.h"

namespace quorum::integration {
namespace {

namespace fs = std::filesystem;

using storage::kMiB;
using storage::SmallDisk;

constexpr char kTopic[] = "orders";
constexpr uint64_t kFreeMin = 256 * kMiB;

class FullDiskTest : public testing::Test {
 protected:
  static void SetUpTestSuite() { may_mount_ = storage::EnterMountNamespace(); }

  void SetUp() override {
    if (!may_mount_) {
      GTEST_SKIP() << "the test fills a small file system of its own, but may not mount one here: "
                      "it needs user namespaces or CAP_SYS_ADMIN";
    }
    ClusterOptions options;
    options.flags.push_back(absl::StrCat("--disk-free-min-bytes=", kFreeMin));
    cluster_ = std::make_unique<Cluster>(options);
    for (const int32_t id : cluster_->ids()) {
      NodeSettings& settings = cluster_->node(id).settings();
      auto disk = std::make_unique<SmallDisk>(settings.data_dir + "-disk", 640 * kMiB);
      const std::string moved = disk->folder() + "/data";
      fs::copy(settings.data_dir, moved, fs::copy_options::recursive);
      settings.data_dir = moved;
      disks_[id] = std::move(disk);
    }
    ASSERT_TRUE(cluster_->Start());
    ASSERT_TRUE(cluster_->CreateTopic(kTopic, 1, 3));
    for (int i = 0; i < 10; ++i) ASSERT_EQ(Append(), "");
  }

  // The disks are mounted in the folder of the cluster. They can be unmounted only when no process
  // uses them, and the folder can be deleted only after that.
  void TearDown() override {
    if (cluster_ == nullptr) return;
    for (const int32_t id : cluster_->ids()) {
      if (cluster_->node(id).running()) cluster_->node(id).Kill();
    }
    disks_.clear();
  }

  // Appends one record. Returns the reason of the refusal; empty if the record is committed.
  std::string Append(int32_t through = 1) {
    v1::AppendResponse response;
    const grpc::Status status =
        Call(*cluster_->stubs(through).log, &v1::LogService::Stub::Append,
             AppendOf(kTopic, 0, {absl::StrCat("record ", committed_)}), &response);
    if (status.ok()) ++committed_;
    return status.ok() ? "" : FailureOf(status).reason;
  }

  testing::AssertionResult AwaitAppend(const std::string& reason) {
    return Await(absl::StrCat("an append gives '", reason, "'"), [&]() -> std::string {
      const std::string got = Append();
      return got == reason ? "" : absl::StrCat("it gives '", got, "'");
    });
  }

  // Checks that the log holds every committed record, once and in order.
  void CheckRecords() {
    v1::TailRequest request;
    request.set_topic(kTopic);
    request.set_partition(0);
    request.set_earliest(true);
    const auto count = static_cast<size_t>(committed_);
    const TailRun run = RunTail(*cluster_->stubs(2).log, request, kWaitMax,
                                [&](const TailRun& now) { return now.records.size() >= count; });
    ASSERT_EQ(run.records.size(), count) << run.status.error_message();
    for (size_t i = 0; i < count; ++i) {
      EXPECT_EQ(run.records[i].payload, absl::StrCat("record ", i));
    }
  }

  static bool may_mount_;
  std::map<int32_t, std::unique_ptr<SmallDisk>> disks_;
  std::unique_ptr<Cluster> cluster_;
  int committed_ = 0;
};

bool FullDiskTest::may_mount_ = false;

TEST_F(FullDiskTest, ALeaderWithAFullDiskMakesWay) {
  Leadership before;
  ASSERT_TRUE(cluster_->AwaitLeader(kTopic, 0, &before));
  disks_[before.leader]->Fill(kFreeMin * 3 / 4);
  Leadership after;
  ASSERT_TRUE(cluster_->AwaitLeader(kTopic, 0, &after, before.epoch));
  EXPECT_NE(after.leader, before.leader);
  // Without free space the node takes no records even as a follower, and the others go on.
  disks_[before.leader]->Fill(kFreeMin / 4);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Append(), "");
  CheckRecords();
}

TEST_F(FullDiskTest, FullNodesStartServeTheCatalogAndTakeRecordsAgain) {
  for (auto& [id, disk] : disks_) disk->Fill(kFreeMin * 3 / 4);
  ASSERT_TRUE(AwaitAppend("STORAGE_FULL"));
  CheckRecords();
  for (const int32_t id : cluster_->ids()) cluster_->node(id).Kill();
  for (auto& [id, disk] : disks_) {
    disk->Fill(0);
    ASSERT_EQ(disk->free(), 0u);
  }
  ASSERT_TRUE(cluster_->Start()) << "with no byte free";
  EXPECT_EQ(Append(), "STORAGE_FULL");
  ASSERT_TRUE(cluster_->CreateTopic("other", 1, 3));
  EXPECT_TRUE(cluster_->DeleteTopic("other"));
  // Start once more, because the first start could have used up the reserved space.
  for (const int32_t id : cluster_->ids()) cluster_->node(id).Kill();
  ASSERT_TRUE(cluster_->Start());
  // A stop makes a last write, for which the reserved space must suffice.
  for (const int32_t id : cluster_->ids()) EXPECT_EQ(cluster_->node(id).Terminate(), 0) << id;
  ASSERT_TRUE(cluster_->Start());
  for (auto& [id, disk] : disks_) disk->Empty();
  EXPECT_TRUE(AwaitAppend(""));
  CheckRecords();
}

}  // namespace
}  // namespace quorum::integration
