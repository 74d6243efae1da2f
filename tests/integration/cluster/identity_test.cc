// A node that has lost its data directory has also forgotten its votes and acknowledgements. It may
// come back as a new replica under a new directory id. Under its old id, the cluster must refuse
// it.

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/mutex.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/workload.h"

namespace quorum::integration {
namespace {

using testing::HasSubstr;

constexpr char kTopic[] = "orders";

class IdentityTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.Start());
    ASSERT_TRUE(cluster_.CreateTopic(kTopic, 2, 3));
  }

  void Wipe(int32_t id) {
    cluster_.node(id).Kill();
    std::filesystem::remove_all(cluster_.node(id).data_dir());
  }

  // Wipes the directory of a node and formats it again under its old id, which an administrator
  // must never do.
  void FoundAgain(int32_t id) {
    Wipe(id);
    std::vector<std::string> voters;
    for (const int32_t voter : cluster_.ids()) voters.push_back(cluster_.node(voter).Voter());
    ASSERT_EQ(cluster_.node(id).Found(absl::StrJoin(voters, ",")).exit_code, 0);
    cluster_.node(id).Start();
  }

  static ClusterOptions Options() {
    ClusterOptions options;
    options.flags.push_back("--replace-after-ms=2000");
    return options;
  }

  Cluster cluster_{Options()};
};

// Watches the readiness of a node from its start on, and remembers whether it was ever ready.
class ReadinessWatch : public grpc::ClientReadReactor<grpc::health::v1::HealthCheckResponse> {
 public:
  explicit ReadinessWatch(const std::string& address) : stubs_(address) {
    context_.set_wait_for_ready(true);
    request_.set_service("readiness");
    stubs_.health->async()->Watch(&context_, &request_, this);
    StartRead(&response_);
    StartCall();
  }
  ~ReadinessWatch() override {
    context_.TryCancel();
    MutexLock lock(&mutex_);
    while (!done_) (void)done_changed_.WaitFor(&mutex_, std::chrono::seconds(1));
  }

  // The number of answers so far.
  int answers() const { return answers_; }
  bool was_ready() const { return was_ready_; }

 private:
  void OnReadDone(bool ok) override {
    if (!ok) return;
    if (response_.status() == grpc::health::v1::HealthCheckResponse::SERVING) was_ready_ = true;
    ++answers_;
    StartRead(&response_);
  }
  void OnDone(const grpc::Status&) override {
    MutexLock lock(&mutex_);
    done_ = true;
    done_changed_.NotifyAll();
  }

  const Stubs stubs_;
  grpc::ClientContext context_;
  grpc::health::v1::HealthCheckRequest request_;
  grpc::health::v1::HealthCheckResponse response_;
  std::atomic<int> answers_{0};
  std::atomic<bool> was_ready_{false};
  Mutex mutex_;
  CondVar done_changed_;
  bool done_ ABSL_GUARDED_BY(mutex_) = false;
};

TEST_F(IdentityTest, DirectoryFoundedAgainIsFenced) {
  Leadership catalog;
  ASSERT_TRUE(cluster_.AwaitLeader("__metadata", 0, &catalog));
  const int32_t victim = catalog.leader % 3 + 1;
  FoundAgain(victim);
  // A supervisor starts the process again each time. A higher start number must not help it.
  for (int start = 1; start <= 5; ++start) {
    ASSERT_EQ(cluster_.node(victim).AwaitExit(), 3) << "start " << start;
    EXPECT_THAT(ReadFile(cluster_.node(victim).log_path()), HasSubstr("FATAL reason=FENCED"));
    cluster_.node(victim).Start();
  }
}

// Of the voters that run, one was away and lacks the acknowledged records, and the other has
// forgotten them. Together they are a majority, but must not elect a leader.
TEST_F(IdentityTest, DirectoryFoundedAgainElectsNobodyWithoutTheAcknowledgedRecords) {
  cluster_.node(2).Kill();
  int64_t last = -1;
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Await("an append is acknowledged", [&]() -> std::string {
      v1::AppendResponse response;
      const grpc::Status status = Call(*cluster_.stubs(1).log, &v1::LogService::Stub::Append,
                                       AppendOf(kTopic, 0, {"acknowledged"}), &response);
      if (status.ok()) last = response.base_offset();
      return status.ok() ? "" : status.error_message();
    }));
  }
  Wipe(3);
  cluster_.node(1).Kill();
  cluster_.node(2).Start();
  FoundAgain(3);
  for (int start = 1; start <= 4; ++start) {
    v1::AppendResponse response;
    const grpc::Status status =
        Call(*cluster_.stubs(2).log, &v1::LogService::Stub::Append,
             AppendOf(kTopic, 0, {"too early"}), &response, std::chrono::seconds(3));
    EXPECT_FALSE(status.ok()) << "start " << start;
    cluster_.node(3).Kill();
    cluster_.node(3).Start();
  }
  cluster_.node(1).Start();
  ASSERT_TRUE(Await("the two that remember elect", [&]() -> std::string {
    v1::AppendResponse response;
    const grpc::Status status = Call(*cluster_.stubs(2).log, &v1::LogService::Stub::Append,
                                     AppendOf(kTopic, 0, {"after"}), &response);
    if (status.ok()) EXPECT_GT(response.base_offset(), last) << "acknowledged records are gone";
    return status.ok() ? "" : status.error_message();
  }));
  EXPECT_EQ(cluster_.node(3).AwaitExit(), 3);
}

// Node 1 was away since the image of node 2 was taken, so it sees no difference to a restart. Only
// node 3 knows better. It does not campaign here, so that it cannot save the records by winning.
TEST_F(IdentityTest, OlderImageElectsNobodyWhileOneVoterKnowsBetter) {
  const auto append = [&](int32_t id, std::chrono::seconds patience) -> std::optional<int64_t> {
    v1::AppendResponse response;
    const grpc::Status status = Call(*cluster_.stubs(id).log, &v1::LogService::Stub::Append,
                                     AppendOf(kTopic, 0, {"x"}), &response, patience);
    return status.ok() ? std::optional(response.base_offset()) : std::nullopt;
  };
  std::optional<int64_t> offset;
  const auto await_append = [&] {
    return Await("an append is acknowledged", [&] {
      offset = append(3, std::chrono::seconds(2));
      return offset.has_value() ? "" : "not yet";
    });
  };
  Node& restored = cluster_.node(2);
  const std::string image = restored.data_dir() + "-image";
  cluster_.node(1).Kill();
  restored.Kill();
  std::filesystem::copy(restored.data_dir(), image, std::filesystem::copy_options::recursive);
  restored.Start();
  // A start that has not registered is protected only by a controller that has heard of it
  // (a limit that docs/adr/0010-which-start-counts.md names).
  ASSERT_TRUE(cluster_.AwaitServing(2));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(await_append());
  const int64_t last = *offset;

  Wipe(2);
  std::filesystem::rename(image, restored.data_dir());
  Node& witness = cluster_.node(3);
  const std::vector<std::string> flags = witness.settings().flags;
  witness.Kill();
  witness.settings().flags.push_back("--election-timeout-ms=60000");
  witness.settings().flags.push_back("--fetch-timeout-ms=70000");
  witness.Start();
  ASSERT_TRUE(cluster_.AwaitHealth(3, "liveness"));
  restored.Start();
  cluster_.node(1).Start();
  ASSERT_TRUE(cluster_.AwaitHealth(1, "liveness"));
  EXPECT_EQ(append(1, std::chrono::seconds(5)), std::nullopt);

  witness.Kill();
  witness.settings().flags = flags;
  cluster_.node(1).Kill();
  witness.Start();
  cluster_.node(1).Start();
  ASSERT_TRUE(await_append());
  EXPECT_GT(*offset, last) << "acknowledged records are gone";
}

// The founded node was the leader of the catalog. The others still name it as the leader of an
// epoch that it has forgotten. It must be quarantined before it can vote, and the node must never
// be ready.
TEST_F(IdentityTest, LeaderFoundedAgainTakesNoPart) {
  Leadership before;
  ASSERT_TRUE(cluster_.AwaitLeader("__metadata", 0, &before));
  const int32_t other = before.leader % 3 + 1;
  // Check this before the leader is gone, because no node becomes ready without the third voter.
  const ReadinessWatch sound(cluster_.node(other).address());
  ASSERT_TRUE(Await("a sound one is ready", [&] { return sound.was_ready() ? "" : "not yet"; }));
  FoundAgain(before.leader);
  ReadinessWatch watch(cluster_.node(before.leader).address());
  ASSERT_TRUE(Await("its replica is quarantined", [&]() -> std::string {
    const std::string log = ReadFile(cluster_.node(before.leader).log_path());
    const bool found = log.find("[p=__metadata:0] quarantined") != std::string::npos ||
                       log.find("FATAL reason=FENCED") != std::string::npos;
    return found ? "" : "it is not";
  }));
  Leadership after;
  ASSERT_TRUE(Await("the others elect", [&]() -> std::string {
    v1::AppendResponse response;
    const grpc::Status status = Call(*cluster_.stubs(other).log, &v1::LogService::Stub::Append,
                                     AppendOf(kTopic, 0, {"x"}), &response);
    return status.ok() ? "" : status.error_message();
  }));
  ASSERT_TRUE(cluster_.AwaitLeader("__metadata", 0, &after, before.epoch));
  EXPECT_NE(after.leader, before.leader);
  // The other nodes serve. The founded one was never ready, not even for a moment.
  for (const int32_t id : {other, other % 3 + 1}) {
    if (id != before.leader) ASSERT_TRUE(cluster_.AwaitServing(id));
  }
  ASSERT_TRUE(Await("somebody has answered for its readiness, or it has ended", [&] {
    const bool ended = !cluster_.node(before.leader).running();
    return ended || watch.answers() > 0 ? "" : "not yet";
  }));
  EXPECT_FALSE(watch.was_ready());
}

// Two processes run with copies of one directory. The one that registered first is the node. The
// cluster refuses the other one at each start.
TEST_F(IdentityTest, CopyOfADirectoryIsFencedAtEachStart) {
  Leadership catalog;
  ASSERT_TRUE(cluster_.AwaitLeader("__metadata", 0, &catalog));
  Node& original = cluster_.node(catalog.leader % 3 + 1);
  original.Kill();
  NodeSettings settings = original.settings();
  settings.data_dir += "-copy";
  settings.log_path += "-copy";
  std::filesystem::copy(original.data_dir(), settings.data_dir,
                        std::filesystem::copy_options::recursive);
  ASSERT_TRUE(cluster_.Start());
  Node copy(settings);
  for (int start = 1; start <= 3; ++start) {
    copy.Start();
    ASSERT_EQ(copy.AwaitExit(), 3) << "start " << start;
    EXPECT_THAT(ReadFile(copy.log_path()), HasSubstr("FATAL reason=FENCED"));
    EXPECT_TRUE(original.running());
  }
  EXPECT_TRUE(cluster_.AwaitServing(original.id()));
}

// Returns an empty text once the partition has three voters, one of them on `directory`.
std::string MissingVote(Cluster& cluster, const std::string& topic, uint32_t partition,
                        const std::string& directory) {
  PartitionQuorum quorum;
  if (!cluster.AwaitQuorum(topic, partition, &quorum)) return "no leader";
  for (const auto& voter : quorum.current_voters()) {
    if (voter.directory_id() == directory && quorum.current_voters_size() == 3) return "";
  }
  return quorum.ShortDebugString();
}

// The right way: the node joins again with a new directory id, and takes the votes of the old one.
// The cluster works all the time, also when the old disk turns up again (C-203).
TEST_F(IdentityTest, WipedNodeThatJoinsReplacesItsDirectoryPermanently) {
  WorkloadOptions options;
  options.topic = kTopic;
  options.partitions = 2;
  Workload workload(&cluster_, options);
  ASSERT_TRUE(workload.AwaitAcks(10));
  Node& node = cluster_.node(3);
  node.Kill();
  NodeSettings old_disk = node.settings();
  old_disk.data_dir += "-old";
  old_disk.log_path += "-old";
  std::filesystem::rename(node.data_dir(), old_disk.data_dir);
  const std::string new_directory = "00000000-0000-4000-8000-0000000000ff";
  const ProgramResult joined = node.Run(
      {"format", "--node-id=3", "--cluster-id=test", "--join", "--directory-id=" + new_directory});
  ASSERT_EQ(joined.exit_code, 0) << joined.error;
  node.settings().flags.push_back(
      absl::StrCat("--bootstrap=", cluster_.node(1).address(), ",", cluster_.node(2).address()));
  ASSERT_TRUE(cluster_.Start());
  for (const auto& partition : {std::pair("__metadata", 0u), {kTopic, 0u}, {kTopic, 1u}}) {
    ASSERT_TRUE(Await("the new directory votes", [&] {
      return MissingVote(cluster_, partition.first, partition.second, new_directory);
    }));
  }

  Node returned(old_disk);
  for (int start = 1; start <= 2; ++start) {
    returned.Start();
    ASSERT_EQ(returned.AwaitExit(), 3) << "start " << start;
    EXPECT_THAT(LastLines(returned.log_path(), 1),
                testing::AllOf(HasSubstr("FATAL reason=FENCED"), HasSubstr("format --join"),
                               HasSubstr("replaced by the directory " + new_directory + " at 2")));
  }
  // The two others need the new directory now, at its own address.
  cluster_.node(1).Kill();
  ASSERT_TRUE(workload.AwaitAcks(20));
  ASSERT_TRUE(cluster_.Start());
  workload.StopAndCheck();
}

}  // namespace
}  // namespace quorum::integration
