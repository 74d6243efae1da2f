// Command lines as people type them: units, lists and keywords, words that keep their bytes, and
// messages that show them as text.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <sstream>
#include <string>
#include <variant>
#include <vector>

#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/messages.h"
#include "service/base/system_clock.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Pair;
using Typed = std::vector<std::string>;

CommandLine LineOfTyped(const Typed& words) {
  std::ostringstream text;
  const auto parsed = ParseCommandLine(words, text, text);
  const auto* line = std::get_if<CommandLine>(&parsed);
  EXPECT_NE(line, nullptr) << text.str();
  return line == nullptr ? CommandLine() : *line;
}

template <typename T>
T Meant(const Typed& words) {
  const CommandLine line = LineOfTyped(words);
  const T* command = std::get_if<T>(&line.command);
  return command == nullptr ? T() : *command;
}

// The message for a wrong command line.
std::string MistakeOf(const Typed& words) {
  std::ostringstream text;
  const auto parsed = ParseCommandLine(words, text, text);
  const auto* code = std::get_if<ExitCode>(&parsed);
  EXPECT_TRUE(code != nullptr && *code == ExitCode::kUsage) << testing::PrintToString(words);
  return text.str();
}

TEST(TypedWordsTest, EachValue_KeepsItsBytesInEachPlace) {
  for (const std::string value : {"\x1f", "\x1f\x1f", "a\x1f", "\x1fz", "[a,b]", "]\x1f", "++",
                                  "--x=", "--key=", "--", "-x", "-v", "--help", "tail", "\xff"}) {
    SCOPED_TRACE(testing::PrintToString(value));
    const auto keyed = Meant<Append>({"append", "t:0", "--key", value, "v"});
    EXPECT_EQ(keyed.key, value);
    EXPECT_THAT(keyed.values, ElementsAre("v"));
    EXPECT_EQ(Meant<Append>({"append", "t:0", "--key=" + value, "v"}).key, value);
    EXPECT_THAT(Meant<Append>({"append", "t:0", "v", "--", value}).values, ElementsAre("v", value));
    EXPECT_THAT(Meant<Append>({"append", "--", "t:0", value}).values, ElementsAre(value));
    EXPECT_THAT(Meant<Append>({"append", "t:0", "--value=" + value}).values, ElementsAre(value));
    EXPECT_THAT(Meant<Append>({"append", "t:0", "v", "-H", "h=" + value}).headers,
                ElementsAre(Pair("h", value)));
    for (const Typed& words :
         {Typed{"append", "t:0", "-K", value}, Typed{"append", "t:0", "-vK", value},
          Typed{"append", "t:0", "-K" + value}}) {
      EXPECT_EQ(Meant<Append>(words).lines.key_separator, value) << words[2];
    }
    EXPECT_EQ(Meant<Verify>({"verify", "--", value}).folder, value);
    EXPECT_THAT(Meant<RecoverPlan>({"recover", "plan", "--to=p", "a", "--", value}).inspections,
                ElementsAre("a", value));
  }
}

TEST(TypedWordsTest, TwoDashes_EndOnlyTheOptionsOfAVerb) {
  EXPECT_EQ(LineOfTyped({"--", "topic", "list", "-o", "json"}).format, Format::kJson);
  EXPECT_EQ(Meant<Status>({"status", "--watch", "--", "t"}).topic, "t");
  EXPECT_THAT(Meant<Append>({"append", "t:0", "-5", "--", "--"}).values, ElementsAre("-5", "--"));
}

TEST(TypedWordsTest, OnlyProgramOptionsAfterArgumentsAndTwoDashes_StayOptions) {
  for (const Typed& words : {Typed{"append", "t:0", "v", "--", "-o", "json"},
                             Typed{"append", "t:0", "--value=v", "--", "-ojson", "--timeout", "3s"},
                             Typed{"topic", "describe", "t", "--", "--output=json"},
                             Typed{"topic", "list", "--", "-o", "json"}}) {
    std::ostringstream text;
    const auto parsed = ParseCommandLine(words, text, text);
    ASSERT_TRUE(std::holds_alternative<CommandLine>(parsed)) << text.str();
    EXPECT_EQ(std::get<CommandLine>(parsed).format, Format::kJson);
    EXPECT_THAT(text.str(), HasSubstr("are read as options"));
  }
  EXPECT_THAT(Meant<Append>({"append", "t:0", "v", "--", "-o", "json"}).values, ElementsAre("v"));
  EXPECT_THAT(Meant<Append>({"append", "t:0", "--", "-o", "json"}).values,
              ElementsAre("-o", "json"));
  EXPECT_THAT(Meant<Append>({"append", "t:0", "v", "--", "-ojson", "w"}).values,
              ElementsAre("v", "-ojson", "w"));
  for (const char* value : {"-one", "-o", "--timeout", "-", ""}) {
    EXPECT_THAT(Meant<Append>({"append", "t:0", "v", "--", value}).values, ElementsAre("v", value));
  }
}

TEST(TypedWordsTest, EmptyWatchInterval_MeansNoRepetition) {
  for (const Typed& words : {Typed{"status", "--watch=", "t"}, Typed{"status", "t", "--watch="},
                             Typed{"status", "--watch", "", "t"}}) {
    const auto status = Meant<Status>(words);
    EXPECT_EQ(status.topic, "t");
    EXPECT_FALSE(status.watch.has_value());
  }
  EXPECT_EQ(Meant<Status>({"status", "t", "--watch"}).watch, std::chrono::seconds(2));
}

TEST(TypedWordsTest, Times_TakeAllForms) {
  const auto since = [](const std::string& time) {
    return Meant<Offsets>({"offsets", "t", "--since=" + time}).since_ms.value_or(-1);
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
  EXPECT_EQ(LineOfTyped({"status", "--timeout=1d"}).timeout, std::chrono::hours(24));
  EXPECT_EQ(Meant<Status>({"status", "--watch=0.5d"}).watch, std::chrono::hours(12));
}

TEST(TypedWordsTest, Settings_BecomePlainNumbers) {
  EXPECT_THAT(
      Meant<TopicCreate>({"topic", "create", "t", "--config=Cleanup.Policy=Compact",
                          "--config=retention.ms=7d, retention.bytes=1GiB",
                          "--config=max.compaction.lag.ms = 1h"})
          .config,
      ElementsAre(Pair("cleanup.policy", "compact"), Pair("max.compaction.lag.ms", "3600000"),
                  Pair("retention.bytes", "1073741824"), Pair("retention.ms", "604800000")));
  for (const std::string same : {"", "-1", "17", "x", "1,5"}) {
    EXPECT_THAT(Meant<TopicAlter>({"topic", "alter", "t", "--config=retention.ms=" + same}).config,
                ElementsAre(Pair("retention.ms", same)));
  }
}

TEST(TypedWordsTest, Keywords_HaveNoCase) {
  EXPECT_EQ(LineOfTyped({"topic", "list", "-o", "JSON"}).format, Format::kJson);
  EXPECT_TRUE(Meant<Append>({"append", "t:0", "--input=Json"}).lines.json);
  EXPECT_EQ(Meant<Tail>({"tail", "t:0", "-oRAW", "-K", "X"}).key_separator, "X");
  EXPECT_TRUE(
      std::holds_alternative<TailFromLatest>(Meant<Tail>({"tail", "t:0", "--from=LATEST"}).from));
  EXPECT_THAT(MistakeOf({"read", "t:0", "--from=Latest"}), HasSubstr("does not wait"));
  EXPECT_EQ(Meant<Completion>({"completion", "ZSH"}).shell, "zsh");
}

TEST(TypedWordsTest, Lists_TakeCommasAndBlanks) {
  for (const char* option : {"--nodes=3,1", "--replicas=3, 1", "--nodes= 3 , 1,"}) {
    EXPECT_THAT(Meant<QuorumAlter>({"quorum", "alter", "t", option}).replicas,
                ElementsAre(NodeId(3), NodeId(1)));
  }
  for (const char* option :
       {"--nodes=3 1", "--nodes=,", "--nodes=", "--nodes=3,,1", "--nodes=,1"}) {
    EXPECT_THAT(MistakeOf({"quorum", "alter", "t", option}), HasSubstr("such as 1,2,4"));
  }
  EXPECT_THAT(MistakeOf({"quorum", "alter", "t", "--nodes=1", "--replicas=2"}),
              HasSubstr("excludes"));
  EXPECT_THAT(
      Meant<ClusterUpgrade>({"cluster", "upgrade", "--without=4, 5", "--without=6"}).without,
      ElementsAre(NodeId(4), NodeId(5), NodeId(6)));
  const std::string one = "00000000-0000-4000-8000-000000000001";
  const std::string two = "00000000-0000-4000-8000-000000000002";
  EXPECT_THAT(
      Meant<RecoverPlan>({"recover", "plan", "a", "--to=p", "--lost=" + one + ", " + two}).lost,
      ElementsAre(*DirectoryId::Parse(one), *DirectoryId::Parse(two)));
}

TEST(TypedWordsTest, WrongAddresses_NameTheirFaultAndTheirSource) {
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

TEST(TypedWordsTest, Names_MustBeUtf8) {
  for (const Typed& words : std::vector<Typed>{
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

TEST(TypedWordsTest, Mistakes_ShowTheWordAsText) {
  const std::string word = "a\033[2J";
  for (const Typed& words : std::vector<Typed>{{word},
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
