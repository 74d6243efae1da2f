#include "client/quorumctl/cli/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "tests/client/quorumctl/command_line_fixture.h"
#include "tests/client/quorumctl/fake_cluster.h"

namespace quorum::client::quorumctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST_F(CommandLineTest, Defaults_AreThoseOfTheHelp) {
  const CommandLine line = Right({"topic", "list"});
  EXPECT_THAT(line.bootstrap, ElementsAre("127.0.0.1:7101", "127.0.0.1:7102", "127.0.0.1:7103"));
  EXPECT_EQ(line.timeout, std::chrono::seconds(30));
  EXPECT_FALSE(line.globals.timeout.has_value());
  EXPECT_EQ(line.globals.format, Format::kTable);
}

TEST_F(CommandLineTest, Bootstrap_FlagWinsOverEnvironmentOverDefault) {
  setenv("QUORUM_BOOTSTRAP", "env:1", 1);
  EXPECT_THAT(Right({"topic", "list"}).bootstrap, ElementsAre("env:1"));
  EXPECT_THAT(Right({"--bootstrap=flag:1", "topic", "list"}).bootstrap, ElementsAre("flag:1"));
  setenv("QUORUM_BOOTSTRAP", "nonsense", 1);
  EXPECT_EQ(Parse({"topic", "list"}).code(), ExitCode::kUsage);
}

TEST_F(CommandLineTest, GlobalFlags_StandAnywhere) {
  const CommandLine line =
      Right({"topic", "list", "-o", "json", "--timeout=500ms", "--bootstrap", "a:1,b:2"});
  EXPECT_EQ(line.globals.format, Format::kJson);
  EXPECT_EQ(line.timeout, std::chrono::milliseconds(500));
  EXPECT_EQ(line.globals.timeout, line.timeout);
  EXPECT_THAT(line.bootstrap, ElementsAre("a:1", "b:2"));
}

TEST_F(CommandLineTest, TopicVerbs) {
  const auto create =
      Sent(node_.create_topic, {"topic", "create", "orders", "--partitions=3", "--replicas=2"});
  EXPECT_EQ(create.name(), "orders");
  EXPECT_EQ(create.partitions(), 3u);
  EXPECT_EQ(create.replicas(), 2u);
  EXPECT_FALSE(Sent(node_.create_topic, {"topic", "create", "x"}).has_partitions());
  EXPECT_EQ(Sent(node_.delete_topic, {"topic", "delete", "orders", "--id=9"}).topic_id(), 9u);
  EXPECT_TRUE(Sent(node_.list_topics, {"topic", "list", "--internal"}).include_internal());
  EXPECT_EQ(Sent(node_.describe_topic, {"topic", "describe", "orders"}).name(), "orders");
}

TEST_F(CommandLineTest, Append_TakesRecordsFromWordsAndFlags) {
  const auto append = Appended({"append", "orders:1", "--key=", "v1", "v2"});
  EXPECT_EQ(append.topic(), "orders");
  EXPECT_EQ(append.partition(), 1u);
  EXPECT_TRUE(append.records(0).has_key()) << "an empty key is a key";
  EXPECT_EQ(append.records(0).key(), "");
  EXPECT_THAT(ValuesOf({"append", "orders:1", "--key=", "v1", "v2"}), ElementsAre("v1", "v2"));
  EXPECT_THAT(ValuesOf({"append", "orders:1", "--value", "v1"}), ElementsAre("v1"));
  const auto lines = Appended({"append", "orders:1", "--batch=2"}, "a\nb\n");
  EXPECT_FALSE(lines.records(0).has_key());
  EXPECT_EQ(lines.records_size(), 2);
  EXPECT_FALSE(lines.has_expected_offset());
  EXPECT_EQ(node_.init_producer.requests().back().name(), "");
  EXPECT_FALSE(Appended({"append", "orders:1", "--key=k", "--tombstone"}).records(0).has_value());
  const auto claim =
      Appended({"append", "orders:1", "v", "--expected-offset=0", "--producer=controller"});
  EXPECT_TRUE(claim.has_expected_offset());
  EXPECT_EQ(claim.expected_offset(), 0);
  EXPECT_EQ(node_.init_producer.requests().back().name(), "controller");
}

TEST_F(CommandLineTest, Append_ReadsTheFormatOfItsLines) {
  const std::string json = R"({"valueText":"v"})";
  EXPECT_EQ(Appended({"append", "orders:0"}, json).records(0).value(), json);
  EXPECT_EQ(Appended({"append", "orders:0", "--input=json"}, json).records(0).value(), "v");
  EXPECT_EQ(Appended({"append", "orders:0", "-K", "\\t", "-v"}, "k\tv").records(0).key(), "k");
}

TEST_F(CommandLineTest, Append_HeadersDoNotSwallowRecords) {
  const v1::Record record =
      Appended({"append", "orders:0", "-H", "a=1", "--header=b==", "v"}).records(0);
  Words headers;
  for (const v1::Header& header : record.headers()) {
    headers.push_back(header.name() + " " + header.value());
  }
  EXPECT_THAT(headers, ElementsAre("a 1", "b ="));
  EXPECT_EQ(record.value(), "v");
}

TEST_F(CommandLineTest, Append_DoesNotChangeValues) {
  for (const char* value :
       {"[\"a\",\"b\"]", "[]", "[[1],[2]]", "[1,2]", "a]", "]", "++", "a b", "{}"}) {
    EXPECT_THAT(ValuesOf({"append", "orders:0", value}), ElementsAre(value));
    EXPECT_THAT(ValuesOf({"append", "orders:0", "--value", value, "w"}), ElementsAre(value, "w"));
    EXPECT_THAT(ValuesOf({"append", "orders:0", "--", value}), ElementsAre(value));
    EXPECT_EQ(Appended({"append", "orders:0", "v", "--key", value}).records(0).key(), value);
  }
  EXPECT_THAT(ValuesOf({"append", "orders:0", "--value=[1]"}), ElementsAre("[1]"));
  EXPECT_THAT(ValuesOf({"append", "orders:0", "--", "--a=", "-b", "--"}),
              ElementsAre("--a=", "-b", "--"));
  EXPECT_THAT(ValuesOf({"append", "orders:0", ""}), ElementsAre(""));
}

TEST_F(CommandLineTest, Tail_TakesAStartAndAnEnd) {
  EXPECT_TRUE(Sent(node_.tail, {"tail", "t:0"}).earliest());
  EXPECT_TRUE(Sent(node_.tail, {"tail", "t:0", "--from=latest"}).latest());
  const auto tail = Sent(node_.tail, {"tail", "t:0", "--from=0", "--max=2"});
  EXPECT_TRUE(tail.has_offset());
  EXPECT_EQ(tail.offset(), 0);
  EXPECT_EQ(tail.max_records(), 2);
  EXPECT_TRUE(Sent(node_.tail, {"tail", "t:0", "--until-end"}).until_high_watermark());
  EXPECT_FALSE(Sent(node_.tail, {"tail", "t:0", "--follow"}).until_high_watermark());
}

TEST_F(CommandLineTest, Tail_TakesZerosAsNoPosition) {
  const auto tail = Sent(node_.tail, {"tail", "t:0", "--min-offset=0", "--last-epoch=0"});
  EXPECT_FALSE(tail.has_min_offset());
  EXPECT_FALSE(tail.has_last_epoch());
}

TEST_F(CommandLineTest, Status_TakesATopicAndAnInterval) {
  const FakeCluster cluster;
  const std::string bootstrap = "--bootstrap=" + cluster.address();
  const Output once = RunAsGiven({bootstrap, "status", "stock"});
  EXPECT_THAT(once.out, HasSubstr("stock:0"));
  EXPECT_THAT(RunAsGiven({bootstrap, "status"}).out, HasSubstr("orders:0"));
  // An empty interval, as from an unset variable, means no repetition. Else these would not end.
  for (Words words : {Words{"status", "--watch=", "stock"}, Words{"status", "stock", "--watch="},
                      Words{"status", "--watch", "", "stock"}}) {
    words.push_back(bootstrap);
    EXPECT_THAT(RunAsGiven(words).out, HasSubstr("stock:0"));
  }
  for (const char* watch : {"--watch", "--watch=500ms", "--watch=0.5d"})
    Right({"status", "t", watch});
  EXPECT_THAT(Parse({"status", "--help"}).out, HasSubstr("[2s]"));
}

class SuggestionsTest : public CommandLineTest {
 protected:
  // The words that completion offers for the last one.
  Words Offered(Words words) const {
    words.insert(words.begin(), {"__complete", "--bootstrap=" + cluster_.address()});
    Words offered;
    const Output output = RunAsGiven(words);
    for (const auto line : absl::StrSplit(output.out, '\n', absl::SkipEmpty())) {
      offered.emplace_back(line.substr(0, line.find('\t')));
    }
    return offered;
  }

  const FakeCluster cluster_;
};

TEST_F(SuggestionsTest, AreTheWordsThatCanComeNext) {
  EXPECT_THAT(Offered({"t"}), ElementsAre("topic", "tail", "table", "token"));
  EXPECT_THAT(Offered({"topic", ""}),
              ElementsAre("create", "apply", "delete", "list", "describe", "alter", "trim"));
  EXPECT_THAT(Offered({"--timeout", "5s", "topic", "cr"}), ElementsAre("create"));
  EXPECT_THAT(Offered({"tail", "orders:0", "--print-e"}), ElementsAre("--print-epoch"));
  EXPECT_THAT(Offered({"topic", "list", "--ti"}), ElementsAre("--timeout="));
  EXPECT_THAT(Offered({"completion", ""}), ElementsAre("bash", "zsh"));
}

TEST_F(SuggestionsTest, AfterAnOptionAreItsValues) {
  for (const char* option : {"-o", "--output"}) {
    EXPECT_THAT(Offered({option, ""}),
                ElementsAre("table", "json", "json-text", "raw", "prometheus"))
        << option;
  }
  EXPECT_THAT(Offered({"topic", "list", "--output=j"}),
              ElementsAre("--output=json", "--output=json-text"));
  EXPECT_THAT(Offered({"--timeout", ""}), ElementsAre()) << "a time is no verb";
  EXPECT_THAT(Offered({"append", "orders:0", "--key", "t"}), ElementsAre());
}

TEST_F(SuggestionsTest, AskTheClusterForNames) {
  EXPECT_THAT(Offered({"read", "or"}), ElementsAre("orders:"));
  EXPECT_THAT(Offered({"read", "orders:"}),
              ElementsAre("orders:0", "orders:1", "orders:2", "orders:3"));
  EXPECT_THAT(Offered({"topic", "delete", "or"}), ElementsAre("orders"));
  EXPECT_THAT(Offered({"topic", "delete", "orders:"}), ElementsAre());
  EXPECT_THAT(Offered({"elect", "or"}), ElementsAre("orders"));
  EXPECT_THAT(Offered({"elect", "orders:3"}), ElementsAre("orders:3"));
  EXPECT_THAT(Offered({"topic", "create", ""}), ElementsAre()) << "a new name";
  EXPECT_THAT(Offered({"append", "orders:0", ""}), ElementsAre()) << "a value";
  EXPECT_THAT(Offered({"tail", "--from", ""}), ElementsAre());
}

// The goldens in testdata/ show `cluster describe`, and `elect` for a topic and with --all.
TEST_F(CommandLineTest, ClusterVerbs) {
  EXPECT_THAT(Sent(node_.list_offsets, {"offsets", "orders"}).topics().at(0).partitions(),
              ElementsAre());
  EXPECT_THAT(Sent(node_.list_offsets, {"offsets", "orders:0"}).topics().at(0).partitions(),
              ElementsAre(0u));
  const auto quorum = Sent(node_.describe_quorum, {"quorum", "describe", "orders:2", "--stale-ok"});
  EXPECT_EQ(quorum.topics().at(0).topic(), "orders");
  EXPECT_THAT(quorum.topics().at(0).partitions(), ElementsAre(2u));
  EXPECT_TRUE(quorum.stale_ok());
  const auto elected = [this](const char* option) {
    return Sent(node_.elect_leader, {"elect", "orders:0", option}).topics().at(0).partitions(0);
  };
  EXPECT_EQ(elected("--to=2").node_id(), 2);
  EXPECT_FALSE(elected("--preferred").has_node_id());
}

TEST_F(CommandLineTest, Mistakes_AreUsageErrorsOnStandardError) {
  const std::vector<std::vector<std::string>> mistakes = {
      {"nonsense"},
      {"topic", "nonsense"},
      {"topic", "create"},
      {"topic", "create", "t", "--partitions=0"},
      {"topic", "create", "t", "--partitions=10001"},
      {"topic", "create", "t", "--partitions=x"},
      {"topic", "create", "t", "--partitions=010"},
      {"topic", "create", "t", "--partitions=0x10"},
      {"topic", "create", "t", "--replicas=0"},
      {"topic", "delete", "t", "--id=-1"},
      {"topic", "delete", "t", "--id=18446744073709551616"},
      {"append", "orders"},
      {"append", "orders:-1"},
      {"append", "orders:0", "--tombstone"},
      {"append", "orders:0", "--tombstone", "--key=k", "v"},
      {"append", "orders:0", "--batch=0"},
      {"append", "orders:0", "--input=xml"},
      {"append", "orders:0", "--input=json", "v"},
      {"append", "orders:0", "--input=json", "--key=k"},
      {"append", "orders:0", "--input=json", "-H", "a=1"},
      {"append", "orders:0", "--input=json", "-K", ":"},
      {"append", "orders:0", "--key=k", "-K", ":"},
      {"append", "orders:0", "--key-separator="},
      {"append", "orders:0", "v", "-H", "=1"},
      {"append", "orders:0", "v", "-H", "a"},
      {"append", "orders:0", "v", "-o", "raw"},
      {"tail", "orders:0", "-K", ":"},
      {"append", "orders:0", "--expected-offset=7"},
      {"append", "orders:0", "v", "--expected-offset=-1"},
      {"append", "orders:0", "v", "--expected-offset=00017"},
      {"append", "orders:0", "v", "--expected-offset=9223372036854775808"},
      {"append", "orders:0", "v", "--producer="},
      {"tail", "orders:0", "--from=-1"},
      {"tail", "orders:0", "--from=4611686018427387904"},
      {"tail", "orders:0", "--from=soon"},
      {"tail", "orders:0", "--max=0"},
      {"tail", "orders:0", "--follow", "--until-end"},
      {"status", "--watch=soon"},
      {"completion"},
      {"completion", "fish"},
      {"offsets", "orders:x"},
      {"elect"},
      {"elect", "--all", "orders"},
      {"elect", "orders", "--to=2"},
      {"elect", "orders:0", "--to=0"},
      {"elect", "orders:0", "--to=2", "--preferred"},
      {"topic", "list", "--timeout=0"},
      {"topic", "list", "--timeout=25h"},
      {"topic", "list", "--timeout=soon"},
      {"topic", "list", "-o", "yaml"},
      {"topic", "list", "--bootstrap=nonsense"},
      {"topic", "list", "--unknown"},
      {"--timeout"},
      {"topic", "--timeout"},
      {"topic", "create", "t", "--partitions=1", "--partitions=2"},
      {"tail", "orders", "--min-offset=0"},
  };
  for (const auto& words : mistakes) {
    const std::string message = MistakeOf(words);
    EXPECT_THAT(message, HasSubstr("\n  why: "));
    EXPECT_THAT(message, HasSubstr("\n  do:  "));
  }
}

TEST_F(CommandLineTest, WithoutAVerb_ListsTheVerbs) {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{}, {"--timeout=5s"}, {"topic"}, {"-o", "json"}}) {
    const Outcome outcome = Parse(words);
    const std::string text = ::testing::PrintToString(words);
    EXPECT_EQ(outcome.code(), ExitCode::kDone) << text;
    const bool topic = !words.empty() && words.front() == "topic";
    EXPECT_THAT(outcome.out, HasSubstr(topic ? "\n  create " : "\n  append ")) << text;
    EXPECT_EQ(outcome.err, "") << text;
  }
}

TEST_F(CommandLineTest, HelpAsAVerb_IsTheOption) {
  EXPECT_EQ(Parse({"help"}).out, Parse({"--help"}).out);
  EXPECT_EQ(Parse({"help", "topic", "create"}).out, Parse({"topic", "create", "--help"}).out);
  EXPECT_EQ(Parse({"topic", "help"}).out, Parse({"topic", "--help"}).out);
  EXPECT_THAT(ValuesOf({"append", "orders:0", "help"}), ElementsAre("help"));
  EXPECT_EQ(Sent(node_.create_topic, {"topic", "create", "help"}).name(), "help");
}

TEST_F(CommandLineTest, UnknownVerb_SuggestsTheNearest) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> nearest = {
      {{"tpic", "list"}, "topic"},           {{"apend", "orders:0", "v"}, "append"},
      {{"offset", "orders"}, "offsets"},     {{"topic", "lsit"}, "topic list"},
      {{"topic", "remove"}, "topic delete"}, {{"create", "orders"}, "topic create"},
      {{"produce", "orders:0"}, "append"},   {{"-o", "json", "stauts"}, "status"},
  };
  for (const auto& [words, verb] : nearest) {
    EXPECT_THAT(Parse(words).err, HasSubstr("did you mean \"" + verb + "\"?")) << words.front();
  }
  EXPECT_THAT(Parse({"xyzzy"}).err, HasSubstr("there are topic, append, tail"));
}

TEST_F(CommandLineTest, Mistakes_AreRedOnRequest) {
  has_colour_ = true;
  EXPECT_THAT(MistakeOf({"xyzzy"}),
              ::testing::StartsWith("\033[31mquorumctl: invalid command line\033[0m"));
}

TEST_F(CommandLineTest, Help_ShowsExamplesBeforeOptionsAndTheExitCodes) {
  const Outcome outcome = Parse({"--help"});
  EXPECT_EQ(outcome.code(), ExitCode::kDone);
  EXPECT_EQ(outcome.err, "");
  const size_t examples = outcome.out.find("Examples:");
  const size_t options = outcome.out.find("Options:");
  ASSERT_NE(examples, std::string::npos);
  ASSERT_NE(options, std::string::npos);
  EXPECT_LT(examples, options);
  EXPECT_THAT(outcome.out, HasSubstr("  5  refused"));
  EXPECT_THAT(outcome.out, testing::ContainsRegex("\n  append +Append records to a partition"));
}

TEST_F(CommandLineTest, HelpOfAVerb_ShowsItsExamples) {
  const Outcome outcome = Parse({"topic", "create", "--help"});
  EXPECT_EQ(outcome.code(), ExitCode::kDone);
  EXPECT_THAT(outcome.out, HasSubstr("quorumctl topic create orders --partitions=3"));
  EXPECT_THAT(outcome.out, HasSubstr("--replicas"));
}

TEST_F(CommandLineTest, EveryVerb_ShowsItsDetailsLastAndUnderHeadings) {
  std::vector<const VerbNode*> verbs = {&VerbAt("")};
  for (size_t i = 0; i < verbs.size(); ++i) {
    const VerbNode& verb = *verbs[i];
    SCOPED_TRACE(verb.path);
    for (const VerbNode* child : verb.Listed()) verbs.push_back(child);
    Words asked = absl::StrSplit(verb.path, ' ', absl::SkipEmpty());
    asked.emplace_back("--help");
    const std::string shown = Parse(asked).out;
    const Words paragraphs = absl::StrSplit(verb.help, "\n\n");
    size_t lines_without_heading = 0;
    // The first two are the summary and the examples.
    for (size_t index = 2; index < paragraphs.size(); ++index) {
      EXPECT_THAT(shown.substr(shown.find("Usage: ")), HasSubstr(paragraphs[index]));
      const Words lines = absl::StrSplit(paragraphs[index], '\n');
      if (!absl::EndsWith(lines.front(), ":")) lines_without_heading += lines.size();
    }
    EXPECT_LE(lines_without_heading, 4u);
  }
}

// Verbs register themselves, so nothing else would notice a group without help or a bad example.
TEST_F(CommandLineTest, EveryVerb_HasHelpWhoseExamplesParse) {
  std::vector<const VerbNode*> verbs = {&VerbAt("")};
  size_t examples = 0;
  for (size_t i = 0; i < verbs.size(); ++i) {
    const VerbNode& verb = *verbs[i];
    SCOPED_TRACE(verb.path);
    for (const VerbNode* child : verb.Listed()) verbs.push_back(child);
    EXPECT_NE(verb.children.empty(), verb.make == nullptr) << "either a group or a verb";
    Words asked = absl::StrSplit(verb.path, ' ', absl::SkipEmpty());
    asked.emplace_back("--help");
    EXPECT_THAT(Parse(asked).out, HasSubstr("\n\nExamples:\n"));
    for (const absl::string_view line : absl::StrSplit(verb.help, '\n')) {
      // The other examples need a shell.
      if (!absl::StartsWith(line, "  quorumctl ") || line.find_first_of("'\"|<>$#") != line.npos)
        continue;
      const Words words = absl::StrSplit(line, ' ', absl::SkipEmpty());
      Right({words.begin() + 1, words.end()});
      ++examples;
    }
  }
  EXPECT_GT(examples, verbs.size());
}

TEST_F(CommandLineTest, Version_IsOneLine) {
  const Outcome outcome = Parse({"--version"});
  EXPECT_EQ(outcome.code(), ExitCode::kDone);
  EXPECT_THAT(outcome.out, testing::MatchesRegex("quorumctl 0[.]11[.]0 [(]commit [^ ]+[)]\n"));
}

TEST(ParseTimeoutTest, Forms) {
  EXPECT_EQ(ParseTimeout("30s"), std::chrono::seconds(30));
  EXPECT_EQ(ParseTimeout("1m30s"), std::chrono::seconds(90));
  EXPECT_EQ(ParseTimeout("2.5"), std::chrono::milliseconds(2500));
  EXPECT_EQ(ParseTimeout("1ms"), std::chrono::milliseconds(1));
  for (const char* bad : {"", "-1s", "0", "0.0001", "inf", "nan", "1e300", "24h1s"}) {
    EXPECT_FALSE(ParseTimeout(bad).has_value()) << bad;
  }
}

}  // namespace
}  // namespace quorum::client::quorumctl
