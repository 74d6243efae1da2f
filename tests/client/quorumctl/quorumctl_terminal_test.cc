// Features for people at a terminal: a wrong address is reported soon, the Tab key suggests topics,
// and problems are red.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(QuorumctlTest, AWrongPortIsReportedEvenByACommandWithoutATimeout) {
  typed_ = true;
  node_.Kill();
  const std::vector<std::vector<std::string>> commands = {{"topic", "list"},
                                                          {"topic", "create", "t"},
                                                          {"append", "orders:0", "v"},
                                                          {"tail", "orders:0"}};
  for (const std::vector<std::string>& words : commands) {
    const Output output = Run(words);
    EXPECT_EQ(output.code, ExitCode::kUnreachable) << words[0];
    EXPECT_THAT(output.err, HasSubstr("no node could be reached at " + node_.address()));
  }
}

std::vector<v1::TopicDescription> SomeTopics() {
  std::vector<v1::TopicDescription> topics(3);
  topics[0].set_name("orders");
  topics[0].set_partition_count(11);
  topics[1].set_name("origin");
  topics[1].set_partition_count(1);
  topics[2].set_name("stock");
  topics[2].set_partition_count(2);
  return topics;
}

TEST_F(QuorumctlTest, SuggestionsKnowTheTopics) {
  v1::ListTopicsResponse answer;
  for (const v1::TopicDescription& topic : SomeTopics()) *answer.add_topics() = topic;
  SetAnswer(node_.list_topics, answer);
  const auto suggested = [this](std::vector<std::string> words) {
    words.insert(words.begin(), {"__complete", "--bootstrap=" + node_.address()});
    return RunAsGiven(words).out;
  };
  EXPECT_EQ(suggested({"topic", "delete", "or"}), "orders\t\norigin\t\n");
  EXPECT_EQ(suggested({"read", "or"}), "orders:\t\norigin:0\t\n");
  EXPECT_EQ(suggested({"tail", "orders:1"}), "orders:1\t\norders:10\t\n");
  EXPECT_EQ(suggested({"offsets", "st"}), "stock\t\n");
  EXPECT_EQ(suggested({"offsets", "stock:"}), "stock:0\t\nstock:1\t\n");
  node_.Kill();
  EXPECT_EQ(suggested({"tail", ""}), "");
}

TEST_F(QuorumctlTest, ProblemsAreRedOnlyOnATerminal) {
  v1::DescribeClusterResponse answer;
  for (const int32_t id : {1, 2}) {
    answer.add_nodes()->set_node_id(id);
    answer.mutable_nodes(id - 1)->set_live(id == 1);
  }
  SetAnswer(node_.describe_cluster, answer);
  Fail(node_.delete_topic, {google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION", "no topic x"});
  has_colour_ = true;
  EXPECT_THAT(Run({"cluster", "describe"}).out, HasSubstr("   1  yes   active  "));
  EXPECT_THAT(Run({"cluster", "describe"}).out, HasSubstr("   2  \033[31mno\033[0m    active  "));
  EXPECT_THAT(
      Run({"topic", "delete", "x"}).err,
      HasSubstr("\033[31mquorumctl: delete topic x: not found, nothing was changed\033[0m\n"));
  has_colour_ = false;
  EXPECT_THAT(Run({"cluster", "describe"}).out, Not(HasSubstr("\033")));
  EXPECT_THAT(Run({"topic", "delete", "x"}).err, Not(HasSubstr("\033")));
}

}  // namespace
}  // namespace quorum::client::quorumctl
