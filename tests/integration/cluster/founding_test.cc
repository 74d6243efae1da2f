// An administrator has founded two clusters with the same cluster id by mistake. Their nodes must
// not elect or follow each other, and their logs must say why.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/node.h"
#include "tests/integration/harness/stubs.h"

namespace quorum::integration {
namespace {

constexpr char kLogService[] = "quorum.v1.LogService";

class FoundingTest : public testing::Test {
 protected:
  FoundingTest() {
    std::vector<std::string> addresses;
    for (int32_t id = 1; id <= 3; ++id) {
      NodeSettings settings;
      settings.id = id;
      settings.data_dir = absl::StrCat(folder_, "/data", id);
      settings.log_path = absl::StrCat(folder_, "/log", id);
      nodes_.push_back(std::make_unique<Node>(settings));
      addresses.push_back(nodes_.back()->address());
    }
    for (const auto& node : nodes_) {
      node->settings().flags = {"--bootstrap=" + absl::StrJoin(addresses, ","),
                                "--election-timeout-ms=500", "--fetch-timeout-ms=1000",
                                "--request-timeout-ms=1000", "--fetch-max-wait-ms=250"};
    }
  }
  ~FoundingTest() override {
    for (const auto& node : nodes_) {
      if (HasFailure()) std::cerr << LastLines(node->log_path(), 25) << std::endl;
      if (node->running()) node->Kill();
    }
    std::filesystem::remove_all(folder_);
  }

  Node& node(size_t id) { return *nodes_.at(id - 1); }

  // Empty if the health of `service` on node `id` is as `healthy` says; otherwise says what is
  // wrong.
  std::string Missing(const std::string& service, size_t id, bool healthy) {
    const Stubs stubs(node(id).address());
    grpc::health::v1::HealthCheckRequest request;
    request.set_service(service);
    grpc::health::v1::HealthCheckResponse response;
    const grpc::Status status =
        Call(*stubs.health, &grpc::health::v1::Health::Stub::Check, request, &response);
    if (!status.ok()) return status.error_message();
    const bool is = response.status() == grpc::health::v1::HealthCheckResponse::SERVING;
    return is == healthy ? "" : absl::StrCat(service, " of node ", id, is ? " is well" : " is not");
  }

  const std::string folder_ = MakeScratchFolder("founding");
  std::vector<std::unique_ptr<Node>> nodes_;
};

TEST_F(FoundingTest, ANodeThatWasFoundedAloneIsRefusedAndNotReady) {
  const std::string all = absl::StrCat(node(1).Voter(), ",", node(2).Voter(), ",", node(3).Voter());
  ASSERT_EQ(node(1).Found(all).exit_code, 0);
  ASSERT_EQ(node(2).Found(all).exit_code, 0);
  ASSERT_EQ(node(3).Found(node(3).Voter()).exit_code, 0);
  for (const auto& each : nodes_) each->Start();
  // Nodes 1 and 2 serve. They are not ready, because their third voter is missing.
  for (const size_t id : {size_t{1}, size_t{2}}) {
    EXPECT_TRUE(Await("it serves", [&] { return Missing(kLogService, id, true); }));
  }
  EXPECT_TRUE(Await("it is refused", [&]() -> std::string {
    const std::string log = ReadFile(node(3).log_path());
    const bool names_both =
        log.find("this node was bootstrapped with the voters 3@") != std::string::npos &&
        log.find("that was bootstrapped with the voters 1@") != std::string::npos;
    return names_both ? Missing("readiness", 3, false) : "its log does not name both foundings";
  }));
  for (const size_t id : {size_t{1}, size_t{2}}) {
    EXPECT_EQ(Missing(kLogService, id, true), "");
    EXPECT_THAT(ReadFile(node(id).log_path()), testing::Not(testing::HasSubstr("quarantined")));
  }
}

}  // namespace
}  // namespace quorum::integration
