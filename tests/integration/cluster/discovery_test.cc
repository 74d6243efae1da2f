// A new node finds its cluster. The test takes the place of the bootstrap node and of the catalog's
// leader.

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/ids.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/puppet.h"
#include "tests/integration/harness/stubs.h"

namespace quorum::integration {
namespace {

// A false node that names the leader of the catalog. It tells the address of the leader only after
// TellAddress, and counts the calls that it gets.
class Guide : public v1::ObserverService::Service {
 public:
  explicit Guide(const Node& leader) : leader_(leader) {}

  grpc::Status DiscoverBrokers(grpc::ServerContext*, const v1::DiscoverBrokersRequest*,
                               v1::DiscoverBrokersResponse* response) override {
    ++asked_;
    auto* topic = response->add_topics();
    topic->set_topic_id(kMetadataPartition.topic.value());
    auto* partition = topic->add_partitions();
    partition->set_leader_id(leader_.id());
    partition->set_leader_directory_id(DirectoryBytes(leader_.directory_id()));
    if (!knows_address_) return grpc::Status::OK;
    v1::BrokerEntry* broker = response->add_known();
    broker->mutable_identity()->set_node_id(leader_.id());
    broker->mutable_identity()->set_directory_id(DirectoryBytes(leader_.directory_id()));
    broker->add_endpoints()->set_address(leader_.address());
    return grpc::Status::OK;
  }

  grpc::Status FetchStream(
      grpc::ServerContext*,
      grpc::ServerReaderWriter<v1::FetchResponse, v1::FetchRequest>*) override {
    ++fetches_;
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, "the test knows what it came for");
  }

  void TellAddress() { knows_address_ = true; }
  int asked() const { return asked_; }
  int fetches() const { return fetches_; }

 private:
  const Node& leader_;
  std::atomic<bool> knows_address_{false};
  std::atomic<int> asked_{0};
  std::atomic<int> fetches_{0};
};

std::unique_ptr<grpc::Server> Listen(const Node& node, grpc::Service* service) {
  grpc::ServerBuilder builder;
  builder.AddListeningPort(node.address(), grpc::InsecureServerCredentials());
  builder.RegisterService(service);
  std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  CHECK(server != nullptr) << node.address() << " is in use";
  return server;
}

class DiscoveryTest : public testing::Test {
 protected:
  NodeSettings Settings(int32_t id) const {
    NodeSettings settings;
    settings.id = id;
    settings.data_dir = absl::StrCat(folder_, "/data", id);
    settings.log_path = absl::StrCat(folder_, "/log", id);
    settings.format_flags = {"--lanes=1"};
    return settings;
  }

  void TearDown() override {
    if (HasFailure()) std::cerr << LastLines(joiner_.log_path(), 40) << std::endl;
    if (joiner_.running()) joiner_.Kill();
    std::filesystem::remove_all(folder_);
  }

  // Tells the new node that `leader_` leads `epoch`. Returns what is missing; empty if it follows
  // then.
  std::string Announce(const Stubs& stubs, int64_t epoch) const {
    v1::BeginQuorumEpochRequest request;
    v1::Envelope* envelope = request.mutable_envelope();
    envelope->set_cluster_id("test");
    envelope->mutable_from()->set_node_id(leader_.id());
    envelope->mutable_from()->set_directory_id(DirectoryBytes(leader_.directory_id()));
    envelope->mutable_from()->set_incarnation(1);
    envelope->mutable_to()->set_node_id(joiner_.id());
    envelope->mutable_to()->set_directory_id(DirectoryBytes(joiner_.directory_id()));
    envelope->set_lane(0);
    auto* topic = request.add_topics();
    topic->set_topic_id(kMetadataPartition.topic.value());
    auto* partition = topic->add_partitions();
    partition->set_partition(kMetadataPartition.index);
    partition->set_leader_epoch(epoch);
    v1::BeginQuorumEpochResponse response;
    const grpc::Status status =
        Call(*stubs.voter, &v1::VoterService::Stub::BeginQuorumEpoch, request, &response);
    if (!status.ok()) return status.error_message();
    const auto& answer = response.topics(0).partitions(0);
    return answer.leader_id() == leader_.id() ? "" : response.ShortDebugString();
  }

  const std::string folder_ = MakeScratchFolder("discovery");
  Node joiner_{Settings(1)};
  Node bootstrap_{Settings(2)};
  Node leader_{Settings(3)};
};

// The leader has announced itself, but nobody knows its address yet, because it has not registered.
// The new node must go on looking for the address, or it never joins.
TEST_F(DiscoveryTest, GoesOnUntilTheAddressOfTheLeaderIsKnown) {
  Guide guide(leader_);
  const auto bootstrap = Listen(bootstrap_, &guide);
  const auto leader = Listen(leader_, &guide);
  joiner_.settings().flags = {"--bootstrap=" + bootstrap_.address()};
  ASSERT_EQ(joiner_.Join().exit_code, 0);
  joiner_.Start();
  const Stubs stubs(joiner_.address());
  ASSERT_TRUE(Await("it follows", [&] { return Announce(stubs, 5); }));
  const int before = guide.asked();
  // Some of these questions may come from the time before the announcement, so wait for several.
  ASSERT_TRUE(
      Await("it asks on", [&] { return guide.asked() > before + 4 ? "" : "it no longer asks"; }));
  EXPECT_EQ(guide.fetches(), 0) << "nobody has told it where the leader is";
  guide.TellAddress();
  EXPECT_TRUE(Await("it fetches", [&] { return guide.fetches() > 0 ? "" : "it does not"; }));
  // The node still asks now and then, because it has not read any voters yet, and this leader may
  // vanish.
}

}  // namespace
}  // namespace quorum::integration
