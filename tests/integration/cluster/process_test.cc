// A node must go on working if nobody reads its log or if it runs out of file descriptors, and it
// must stop in time if the other nodes do not answer.

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/integration/harness/cluster.h"

namespace quorum::integration {
namespace {

using testing::HasSubstr;

constexpr char kTopic[] = "orders";

ClusterOptions One() {
  ClusterOptions options;
  options.founders = 1;
  return options;
}

void Append(const Cluster& cluster, int32_t id) {
  v1::AppendResponse response;
  const grpc::Status status = Call(*cluster.stubs(id).log, &v1::LogService::Stub::Append,
                                   AppendOf(kTopic, 0, {"x"}), &response);
  ASSERT_TRUE(status.ok()) << FailureOf(status);
}

// Standard error is a pipe that nobody reads. The shell fills it, and then becomes the node.
TEST(ProcessTest, ALogThatNobodyReads_DoesNotBlockTheNode) {
  Cluster cluster(One());
  cluster.node(1).settings().prefix = {
      "/bin/bash", "-c",
      "exec 2> >(exec sleep 1000 2>/dev/null); head -c 65536 /dev/zero >&2; exec \"$@\"", "node"};
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 100, 1));
  Append(cluster, 1);
  EXPECT_EQ(cluster.node(1).Terminate(), 0);
}

std::vector<int> ConnectMany(const std::string& address, int count) {
  int port = 0;
  EXPECT_TRUE(absl::SimpleAtoi(address.substr(address.find(':') + 1), &port));
  sockaddr_in target{};
  target.sin_family = AF_INET;
  target.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  target.sin_port = htons(static_cast<uint16_t>(port));
  std::vector<int> sockets;
  for (int i = 0; i < count; ++i) {
    sockets.push_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    EXPECT_EQ(connect(sockets.back(), reinterpret_cast<sockaddr*>(&target), sizeof(target)), 0);
  }
  return sockets;
}

TEST(ProcessTest, MoreConnectionsThanFiles_DoNotEndTheNode) {
  Cluster cluster(One());
  cluster.node(1).settings().prefix = {"/bin/bash", "-c", "ulimit -n 200; exec \"$@\"", "node"};
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 1));
  const std::vector<int> sockets = ConnectMany(cluster.node(1).address(), 400);
  // This append uses a connection that was open before.
  Append(cluster, 1);
  for (const int file : sockets) close(file);
  EXPECT_TRUE(Await("a new connection is served", [&]() -> std::string {
    const Stubs fresh(cluster.node(1).address());
    v1::AppendResponse response;
    const grpc::Status status =
        Call(*fresh.log, &v1::LogService::Stub::Append, AppendOf(kTopic, 0, {"y"}), &response,
             std::chrono::seconds(5));
    return status.ok() ? "" : status.error_message();
  }));
}

// A leader that stops waits for its successors, which are paused here and never answer.
TEST(ProcessTest, AStopEndsInTimeAndSaysWhatItWaitsFor) {
  Cluster cluster({});
  ASSERT_TRUE(cluster.Start());
  ASSERT_TRUE(cluster.CreateTopic(kTopic, 1, 3));
  Leadership led;
  ASSERT_TRUE(cluster.AwaitLeader(kTopic, 0, &led));
  for (const int32_t id : cluster.ids()) {
    if (id != led.leader) cluster.node(id).Pause();
  }
  EXPECT_EQ(cluster.node(led.leader).Terminate(), 0);
  EXPECT_THAT(ReadFile(cluster.node(led.leader).log_path()),
              HasSubstr("the stop waits for successors of partitions that were led here"));
  for (const int32_t id : cluster.ids()) {
    if (id != led.leader) cluster.node(id).Resume();
  }
}

}  // namespace
}  // namespace quorum::integration
