// The verbs that call single nodes, when an advertised address leads to another cluster with the
// same cluster id and node ids.

#include <gmock/gmock.h>
#include <grpcpp/health_check_service_interface.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cluster/probes.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/survey.h"
#include "tests/client/fake_node.h"

namespace quorum::client::quorumctl {
namespace {

class OtherClusterTest : public testing::Test {
 protected:
  OtherClusterTest() {
    grpc::EnableDefaultHealthCheckService(true);
    std::vector<std::string> addresses;
    for (int i = 0; i < 3; ++i) {
      addresses.push_back(nodes_.emplace_back(std::make_unique<FakeNode>())->address());
      for (const char* name : {"no-stop-authorized", "no-stop-wanted", "no-stop-begun"}) {
        nodes_.back()->health()->SetServingStatus(name, true);
      }
    }
    grpc::EnableDefaultHealthCheckService(false);
    cluster_ = ClusterOf(addresses);
    for (int32_t id = 1; id <= 3; ++id) {
      cluster_.mutable_nodes(id - 1)->set_directory_id(absl::StrCat("own-", id));
      SetAnswer(Node(id).describe_node, ReportOf(id, absl::StrCat("own-", id)));
      SetAnswer(Node(id).set_stop_notice, v1::SetStopNoticeResponse());
    }
    SetAnswer(Node(1).describe_cluster, cluster_);
    options_.bootstrap = {Node(1).address()};
  }

  FakeNode& Node(int32_t id) { return *nodes_.at(static_cast<size_t>(id - 1)); }

  v1::DescribeNodeResponse ReportOf(int32_t id, const std::string& directory) const {
    v1::DescribeNodeResponse report;
    report.set_cluster_id(cluster_.cluster_id());
    report.set_node_id(id);
    report.set_directory_id(directory);
    return report;
  }

  void ReplaceByTwin(int32_t id) {
    SetAnswer(Node(id).probe, ClusterOf({}, cluster_.founding_number() + 1));
    SetAnswer(Node(id).describe_node, ReportOf(id, "other"));
  }

  Survey TakeSurvey() const {
    return Surveyor(options_).Take({std::chrono::seconds(60), /*with_partitions=*/false});
  }

  std::vector<std::unique_ptr<FakeNode>> nodes_;
  ClusterDescription cluster_;
  ClientOptions options_;
};

TEST_F(OtherClusterTest, PrepareStop_DoesNotCountOnATwin) {
  ReplaceByTwin(3);
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states,
            (PeerStopStates{{2, PeerStopState::kStays}, {3, PeerStopState::kDown}}));
}

TEST_F(OtherClusterTest, PrepareStop_CountsOnANodeThatCannotTellOrDeniesTheCall) {
  v1::DescribeClusterResponse new_disk;
  new_disk.set_cluster_id(cluster_.cluster_id());
  SetAnswer(Node(2).probe, new_disk);
  Node(3).probe.Always(FailWith(grpc::StatusCode::PERMISSION_DENIED));
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states,
            (PeerStopStates{{2, PeerStopState::kStays}, {3, PeerStopState::kStays}}));
}

TEST_F(OtherClusterTest, PrepareStop_SetsNoNoticeOnATwin) {
  ReplaceByTwin(3);
  EXPECT_EQ(CallStopNotice(cluster_, Node(2).address(), 2, "begun", options_), NoticeResult::kYes);
  EXPECT_EQ(CallStopNotice(cluster_, Node(3).address(), 3, "begun", options_),
            NoticeResult::kSilent);
  EXPECT_TRUE(Node(3).set_stop_notice.requests().empty());
}

TEST_F(OtherClusterTest, PrepareStop_StopsAtAProbeThatTimesOut) {
  Node(3).probe.Always(FailWith(grpc::StatusCode::DEADLINE_EXCEEDED));
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states.at(3), PeerStopState::kDown);
  EXPECT_EQ(CallStopNotice(cluster_, Node(3).address(), 3, "begun", options_),
            NoticeResult::kSilent);
  EXPECT_TRUE(Node(3).set_stop_notice.requests().empty());
}

TEST_F(OtherClusterTest, PrepareStop_CountsOnANodeButNoTwinAtAMappedPort) {
  // It has no health service, so the probe of the advertised address fails.
  FakeNode advertised;
  cluster_.mutable_nodes(2)->mutable_endpoints(0)->set_address(advertised.address());
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states.at(3), PeerStopState::kDown);
  options_.bootstrap.push_back(Node(3).address());
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states.at(3), PeerStopState::kStays);
  ReplaceByTwin(3);
  EXPECT_EQ(AskPeers(cluster_, 1, options_).states.at(3), PeerStopState::kDown);
}

TEST_F(OtherClusterTest, Doctor_RejectsTheReportOfATwin) {
  ReplaceByTwin(3);
  const Survey survey = TakeSurvey();
  EXPECT_TRUE(survey.nodes.at(1).report.has_value());
  EXPECT_FALSE(survey.nodes.at(2).report.has_value());
  const Finding finding = Diagnose(survey).at(0);
  EXPECT_THAT(finding.nodes, testing::ElementsAre(3));
  EXPECT_THAT(finding.summary, testing::HasSubstr("node 3 of another cluster fake answers there"));
}

TEST_F(OtherClusterTest, Doctor_AcceptsANodeButNoTwinAtAMappedPort) {
  ReplaceByTwin(3);
  FakeNode mapped;
  SetAnswer(mapped.describe_cluster, cluster_);
  options_.bootstrap.push_back(mapped.address());
  SetAnswer(mapped.describe_node, ReportOf(3, "other"));
  EXPECT_FALSE(TakeSurvey().nodes.at(2).report.has_value());
  SetAnswer(mapped.describe_node, ReportOf(3, "own-3"));
  EXPECT_EQ(TakeSurvey().nodes.at(2).address, mapped.address());
}

TEST_F(OtherClusterTest, Doctor_AcceptsANewDiskThatIsNotRegisteredYet) {
  v1::DescribeNodeResponse report = ReportOf(3, "new");
  report.add_not_ready_reasons("not registered");
  SetAnswer(Node(3).describe_node, report);
  EXPECT_TRUE(TakeSurvey().nodes.at(2).report.has_value());
}

TEST_F(OtherClusterTest, Doctor_RejectsTheReportOfAnotherNode) {
  SetAnswer(Node(3).describe_node, ReportOf(2, "own-3"));
  EXPECT_THAT(Diagnose(TakeSurvey()).at(0).summary,
              testing::HasSubstr("node 2 of the cluster fake answers there"));
}

}  // namespace
}  // namespace quorum::client::quorumctl
