// Command lines as people type them: units, lists and keywords, words that keep their bytes, and
// messages that show them as text.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <string>
#include <vector>

#include "base/system_clock.h"
#include "client/quorumctl/cli/messages.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/command_line_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Pair;
using TypedWordsTest = CommandLineTest;

TEST_F(TypedWordsTest, EachValue_KeepsItsBytesInEachPlace) {
  for (const std::string value : {"\x1f", "\x1f\x1f", "a\x1f", "\x1fz", "[a,b]", "]\x1f", "++",
                                  "--x=", "--key=", "--", "-x", "-v", "--help", "tail", "\xff"}) {
    SCOPED_TRACE(testing::PrintToString(value));
    const v1::Record keyed = Appended({"append", "t:0", "--key", value, "v"}).records(0);
    EXPECT_EQ(keyed.key(), value);
    EXPECT_EQ(keyed.value(), "v");
    EXPECT_EQ(Appended({"append", "t:0", "--key=" + value, "v"}).records(0).key(), value);
    EXPECT_THAT(ValuesOf({"append", "t:0", "v", "--", value}), ElementsAre("v", value));
    EXPECT_THAT(ValuesOf({"append", "--", "t:0", value}), ElementsAre(value));
    EXPECT_THAT(ValuesOf({"append", "t:0", "--value=" + value}), ElementsAre(value));
    EXPECT_EQ(
        Appended({"append", "t:0", "v", "-H", "h=" + value}).records(0).headers().at(0).value(),
        value);
    for (const Words& words :
         {Words{"append", "t:0", "-K", value}, Words{"append", "t:0", "-vK", value},
          Words{"append", "t:0", "-K" + value}}) {
      const v1::Record split = Appended(words, "K" + value + "V\n").records(0);
      EXPECT_EQ(split.key() + split.value(), "KV") << words[2];
    }
    EXPECT_THAT(RunAsGiven({"verify", "--", value}).err,
                HasSubstr(MessageLine("cannot open " + value + "/manifest")));
    Right({"recover", "plan", "--to=p", "a", "--", value});
    EXPECT_THAT(RunAsGiven({"recover", "plan", "--to=p", "--", value, "a"}).err,
                HasSubstr("why: " + MessageLine(value) + " "));
  }
}

TEST_F(TypedWordsTest, TwoDashes_EndOnlyTheOptionsOfAVerb) {
  EXPECT_EQ(Right({"--", "topic", "list", "-o", "json"}).globals.format, Format::kJson);
  Right({"status", "--watch", "--", "t"});
  EXPECT_THAT(MistakeOf({"status", "--watch", "t"}), HasSubstr("--watch"));
  EXPECT_THAT(ValuesOf({"append", "t:0", "-5", "--", "--"}), ElementsAre("-5", "--"));
}

TEST_F(TypedWordsTest, ProgramOptionsAfterTwoDashes_AreArguments) {
  EXPECT_THAT(MistakeOf({"topic", "list", "--", "--output=json"}), HasSubstr("--output=json"));
  EXPECT_THAT(ValuesOf({"append", "t:0", "v", "--", "-o", "json"}), ElementsAre("v", "-o", "json"));
  EXPECT_THAT(ValuesOf({"append", "t:0", "--", "-o", "json"}), ElementsAre("-o", "json"));
  EXPECT_THAT(ValuesOf({"append", "t:0", "v", "--", "-ojson", "w"}),
              ElementsAre("v", "-ojson", "w"));
  for (const char* value : {"-one", "-o", "--timeout", "-", ""}) {
    EXPECT_THAT(ValuesOf({"append", "t:0", "v", "--", value}), ElementsAre("v", value));
  }
}

TEST_F(TypedWordsTest, Times_TakeAllForms) {
  const auto since = [this](const std::string& time) {
    return Sent(node_.list_offsets, {"offsets", "t", "--since=" + time}).timestamp_ms();
  };
  for (const char* noon : {"2026-01-31 12:00:00Z", "2026-01-31T12:00Z", "2026-01-31T12:00:00",
                           "2026-01-31T13:00:00+01:00", "1769860800000"}) {
    EXPECT_EQ(since(noon), 1'769'860'800'000) << noon;
  }
  EXPECT_EQ(since("2026-01-31"), 1'769'817'600'000);
  constexpr int64_t kAge = int64_t{9 * 24 + 1} * 3'600'000;
  const int64_t before = SystemClock().WallTimeMs();
  const int64_t start = since("1w2d1h");
  EXPECT_GE(start, before - kAge);
  EXPECT_LE(start, SystemClock().WallTimeMs() - kAge);
  EXPECT_THAT(MistakeOf({"tail", "t:0", "--since=soon"}), HasSubstr("7d"));
  EXPECT_EQ(Right({"status", "--timeout=1d"}).timeout, std::chrono::hours(24));
  EXPECT_EQ(Right({"status", "--timeout=0.5d"}).timeout, std::chrono::hours(12));
}

TEST_F(TypedWordsTest, Settings_BecomePlainNumbers) {
  const auto create =
      Sent(node_.create_topic, {"topic", "create", "t", "--config=Cleanup.Policy=Compact",
                                "--config=retention.ms=7d, retention.bytes=1GiB",
                                "--config=max.compaction.lag.ms = 1h"});
  EXPECT_THAT(
      TopicConfig(create.config().begin(), create.config().end()),
      ElementsAre(Pair("cleanup.policy", "compact"), Pair("max.compaction.lag.ms", "3600000"),
                  Pair("retention.bytes", "1073741824"), Pair("retention.ms", "604800000")));
  for (const std::string same : {"", "-1", "17", "x", "1,5"}) {
    const auto alter =
        Sent(node_.alter_topic, {"topic", "alter", "t", "--config=retention.ms=" + same});
    EXPECT_THAT(alter.config(), ElementsAre(Pair("retention.ms", same)));
  }
}

TEST_F(TypedWordsTest, Keywords_HaveNoCase) {
  EXPECT_EQ(Right({"topic", "list", "-o", "JSON"}).globals.format, Format::kJson);
  EXPECT_EQ(Appended({"append", "t:0", "--input=Json"}, R"({"valueText":"v"})").records(0).value(),
            "v");
  EXPECT_EQ(Right({"tail", "t:0", "-oRAW", "-K", "X"}).globals.format, Format::kRaw);
  EXPECT_TRUE(Sent(node_.tail, {"tail", "t:0", "--from=LATEST"}).latest());
  EXPECT_THAT(MistakeOf({"read", "t:0", "--from=Latest"}), HasSubstr("does not wait"));
  EXPECT_THAT(RunAsGiven({"completion", "ZSH"}).out, HasSubstr("#compdef"));
}

TEST_F(TypedWordsTest, Lists_TakeCommasAndBlanks) {
  v1::DescribeTopicResponse topic;
  topic.mutable_topic()->set_partition_count(1);
  topic.mutable_topic()->add_partitions();
  SetAnswer(node_.describe_topic, topic);
  for (const char* option : {"--nodes=3,1", "--replicas=3, 1", "--nodes= 3 , 1,"}) {
    const auto request = Sent(node_.alter_quorum, {"quorum", "alter", "t", option});
    std::vector<int32_t> nodes;
    for (const auto& replica : request.topics().at(0).partitions(0).target_replicas()) {
      nodes.push_back(replica.node_id());
    }
    EXPECT_THAT(nodes, ElementsAre(3, 1));
  }
  for (const char* option :
       {"--nodes=3 1", "--nodes=,", "--nodes=", "--nodes=3,,1", "--nodes=,1"}) {
    EXPECT_THAT(MistakeOf({"quorum", "alter", "t", option}), HasSubstr("such as 1,2,4"));
  }
  EXPECT_THAT(MistakeOf({"quorum", "alter", "t", "--nodes=1", "--replicas=2"}),
              HasSubstr("excludes"));
  EXPECT_THAT(Sent(node_.upgrade_cluster, {"cluster", "upgrade", "--without=4, 5", "--without=6"})
                  .without_node_ids(),
              ElementsAre(4, 5, 6));
  const std::string lost = "--lost=00000000-0000-4000-8000-000000000001, ";
  Right({"recover", "plan", "a", "--to=p", lost + "00000000-0000-4000-8000-000000000002"});
  EXPECT_THAT(MistakeOf({"recover", "plan", "a", "--to=p", lost + "2"}), HasSubstr("--lost"));
}

TEST_F(TypedWordsTest, WrongAddresses_NameTheirFaultAndTheirSource) {
  EXPECT_THAT(MistakeOf({"status", "--bootstrap=http://a:1"}),
              HasSubstr("--bootstrap: bootstrap entry \"http://a:1\" has the scheme http://"));
  for (const std::string two : {"a:1 b:2", "a:1;b:2", "a:1\nb:2", "[::1]:1 [::1]:2"}) {
    setenv("QUORUM_BOOTSTRAP", two.c_str(), 1);
    const std::string message = MistakeOf({"status"});
    unsetenv("QUORUM_BOOTSTRAP");
    EXPECT_THAT(message, HasSubstr("why: QUORUM_BOOTSTRAP: "));
    EXPECT_THAT(message, HasSubstr("comma"));
  }
}

TEST_F(TypedWordsTest, Names_MustBeUtf8) {
  for (const Words& words : std::vector<Words>{
           {"topic", "create", "n\xe9"},
           {"topic", "alter", "t", "--config=n\xe9=1"},
           {"topic", "alter", "t", "--config=cleanup.policy=n\xe9"},
           {"status", "n\xe9"},
           {"tail", "n\xe9:0"},
           {"append", "t:0", "v", "-H", "n\xe9=v"},
           {"append", "t:0", "v", "--producer=n\xe9"},
           {"backup", "t", "n\xe9", "--to=f"},
           {"restore", "t", "--from=f", "--as=n\xe9"},
       }) {
    const std::string message = MistakeOf(words);
    EXPECT_THAT(message, HasSubstr("must be UTF-8"));
    EXPECT_THAT(message, HasSubstr("n\\xe9"));
  }
}

TEST_F(TypedWordsTest, Mistakes_ShowTheWordAsText) {
  const std::string word = "a\033[2J";
  for (const Words& words : std::vector<Words>{{word},
                                               {"topic", "list", word},
                                               {"topic", "list", "--" + word},
                                               {"topic", "list", "-o", word},
                                               {"offsets", "t", "--since", word},
                                               {"read", "t:0", "--max", word},
                                               {"status", "--bootstrap", word}}) {
    const std::string message = MistakeOf(words);
    EXPECT_THAT(message, HasSubstr("a\\x1b[2"));
    EXPECT_THAT(message, Not(HasSubstr("\\x1f")));
  }
  EXPECT_LT(MistakeOf({"read", "t:0", "--max", std::string(100'000, '9')}).size(), 1000U);
}

TEST(MessageLineTest, EscapedText_DoesNotChangeAgain) {
  const std::string line = MessageLine("a b\r\n\xff \xef\xbb\xbfü");
  EXPECT_EQ(line, "a b\\r\\n\\xff \\ufeffü");
  EXPECT_EQ(MessageLine(line), line);
}

TEST_F(QuorumctlTest, FailureShowsTheNameAndTheAnswerAsText) {
  Fail(node_.describe_topic,
       {google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION", "there is no topic t\r\033[2J"});
  const Output output = Run({"topic", "describe", "t\r"});
  EXPECT_THAT(output.err, HasSubstr("describe topic t\\r: not found"));
  EXPECT_THAT(output.err, HasSubstr("there is no topic t\\r\\x1b[2J\n"));
}

TEST_F(QuorumctlTest, AlterSendsNothingWhileThePresentVotersAreUnknown) {
  Fail(node_.describe_topic, {google::rpc::UNAVAILABLE, "LEADER_NOT_AVAILABLE", "no controller"});
  const Output output = Run({"quorum", "alter", "t:0", "--nodes=1", "--timeout=500ms"});
  EXPECT_NE(output.code, ExitCode::kDone);
  EXPECT_TRUE(node_.alter_quorum.requests().empty()) << "no change without its warning";
}

}  // namespace
}  // namespace quorum::client::quorumctl
