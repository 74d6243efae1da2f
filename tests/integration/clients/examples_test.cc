// Runs the example programs of the C++ client library as a user would. They create a topic and
// append events while the leader is killed. One reader follows the events, and another one begins
// in the middle.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/admin.h"
#include "client/kv.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/process.h"

namespace quorum::integration {
namespace {

using testing::HasSubstr;

std::string ExamplePath(const std::string& name) {
  return ProgramPath(absl::StrCat("client/examples/cpp/", name));
}

std::string BootstrapOf(Cluster* cluster) {
  std::vector<std::string> addresses;
  for (const int32_t id : cluster->ids()) addresses.push_back(cluster->node(id).address());
  return absl::StrJoin(addresses, ",");
}

TEST(ExamplesTest, AppendAndReadWhileTheLeaderIsKilled) {
  Cluster cluster{ClusterOptions()};
  ASSERT_TRUE(cluster.Start());
  const std::string bootstrap = BootstrapOf(&cluster);

  ProgramResult admin = RunProgram({ExamplePath("admin"), bootstrap, "orders"});
  EXPECT_THAT(admin.output, HasSubstr("created orders\n")) << admin.error;
  ASSERT_TRUE(cluster.AwaitAllLed("orders"));
  // The second run finds the topic, and all its partitions have a leader now.
  admin = RunProgram({ExamplePath("admin"), bootstrap, "orders"});
  EXPECT_EQ(admin.exit_code, 0) << admin.output << admin.error;
  EXPECT_THAT(admin.output, HasSubstr("orders:2 is led by node "));

  Leadership before;
  ASSERT_TRUE(cluster.AwaitLeader("orders", 0, &before));
  const std::string followed = absl::StrCat(MakeScratchFolder("consumer"), "/log");
  Process follower({ExamplePath("consumer"), bootstrap, "orders:0", "20000"}, followed);
  ASSERT_TRUE(Await("a reader that is up to date", [&]() -> std::string {
    return ReadFile(followed).empty() ? "nothing read" : "";
  }));
  const std::string log = absl::StrCat(MakeScratchFolder("producer"), "/log");
  Process producer({ExamplePath("producer"), bootstrap, "orders:0", "20000"}, log);
  // Kill the leader while the producer is still running.
  ASSERT_TRUE(Await("events in the log", [&]() -> std::string {
    PartitionQuorum quorum;
    if (!cluster.AwaitQuorum("orders", 0, &quorum)) return "no quorum";
    return quorum.high_watermark() > 500 ? "" : "too few events";
  }));
  cluster.node(before.leader).Kill();
  int code = -1;
  ASSERT_TRUE(producer.AwaitExit(&code)) << ReadFile(log);
  EXPECT_EQ(code, 0) << ReadFile(log);
  EXPECT_THAT(ReadFile(log), HasSubstr("20000 committed, 0 refused, 0 unknown\n"));

  ASSERT_TRUE(follower.AwaitExit(&code)) << ReadFile(followed);
  EXPECT_EQ(code, 0);
  EXPECT_THAT(ReadFile(followed), HasSubstr("up to date: 0 records"));
  EXPECT_THAT(ReadFile(followed), HasSubstr("at the end: 20000 records"));

  const ProgramResult late =
      RunProgram({ExamplePath("consumer"), bootstrap, "orders:0", "1", "10000"});
  EXPECT_EQ(late.exit_code, 0) << late.error;
  EXPECT_THAT(late.output, HasSubstr("up to date: "));
}

TEST(ExamplesTest, Lock_WritesItsKeyAndIsReleased) {
  Cluster cluster{ClusterOptions()};
  ASSERT_TRUE(cluster.Start());
  client::ClientOptions options;
  options.bootstrap = {cluster.node(1).address()};
  const client::QuorumClient connection(options);
  client::TopicSpec spec;
  spec.name = "live";
  spec.partitions = 1;
  spec.config = {
      {"cleanup.policy", "compact"}, {"key.partitioner", "murmur2"}, {"key.leases", "true"}};
  ASSERT_TRUE(client::Admin(connection).CreateTopic(spec).ok());
  const ProgramResult result = RunProgram({ExamplePath("lock"), BootstrapOf(&cluster), "live"});
  EXPECT_EQ(result.exit_code, 0) << result.error;
  const std::vector<client::KeyEntry> left = client::KV(connection, "live").List("").value();
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].key + "=" + left[0].value, "release=v2");
}

TEST(ExamplesTest, Consume_ResumesAfterAStop) {
  Cluster cluster{ClusterOptions()};
  ASSERT_TRUE(cluster.Start());
  client::ClientOptions options;
  options.bootstrap = {cluster.node(1).address()};
  const client::QuorumClient connection(options);
  const client::Admin admin(connection);
  const std::vector<std::string> words = {ExamplePath("consume"), BootstrapOf(&cluster)};
  ASSERT_TRUE(admin.CreateTopic({"orders"}).ok());
  ASSERT_TRUE(cluster.AwaitAllLed("orders"));
  EXPECT_THAT(RunProgram(words).error,
              ::testing::ContainsRegex("quorumctl topic create --partitions=1 .* -- billing\n"));
  ASSERT_TRUE(admin.CreateTopic({"billing", 1, 3, {{"cleanup.policy", "compact"}}}).ok());
  ASSERT_TRUE(cluster.AwaitAllLed("billing"));
  client::Producer producer(connection);
  for (const std::string order : {"first", "second"}) {
    ASSERT_TRUE(std::holds_alternative<client::Committed>(
        producer.AppendAndWait({{"orders", 0}, {client::RecordOf(order)}})));
    const std::string log = absl::StrCat(MakeScratchFolder("billing-" + order), "/log");
    Process billing(words, log);
    ASSERT_TRUE(Await("a charge", [&]() -> std::string {
      return ReadFile(log).empty() ? "nothing charged" : "";
    }));
    billing.Signal(SIGTERM);
    int code = -1;
    ASSERT_TRUE(billing.AwaitExit(&code));
    EXPECT_EQ(code, 0);
    EXPECT_EQ(ReadFile(log), "charged " + order + "\n");
  }
}

TEST(ExamplesTest, WrongArguments_ShowTheUsage) {
  for (const char* name : {"admin", "consume", "consumer", "lock", "producer"}) {
    const ProgramResult result = RunProgram({ExamplePath(name), "nonsense"});
    EXPECT_EQ(result.exit_code, 2) << name;
    EXPECT_THAT(result.error, HasSubstr("usage: ")) << name;
  }
}

}  // namespace
}  // namespace quorum::integration
