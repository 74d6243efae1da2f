// The commands that messages suggest can be pasted into a shell.

#include "client/quorumctl/cli/suggestion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/text/shown.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {
namespace {

TEST(SuggestionTest, ShellQuote_UsesTheSimplestForm) {
  EXPECT_EQ(ShellQuote("web/a-1:0"), "web/a-1:0");
  EXPECT_EQ(ShellQuote(""), "''");
  EXPECT_EQ(ShellQuote("=ls"), "'=ls'");
  EXPECT_EQ(ShellQuote("ü $a\\"), "'ü $a\\'");
  EXPECT_EQ(ShellQuote("it's"), "'it'\\''s'");
  EXPECT_EQ(ShellQuote("a\t'\\\xff"), "$'a\\x09\\x27\\x5c\\xff'");
  EXPECT_EQ(ShellQuote("\xd8\x9c"), "$'\\xd8\\x9c'");
}

TEST(SuggestionTest, ArgumentWithADash_FollowsTheOptions) {
  EXPECT_EQ(Suggest("undo", {"cfg"}, {"--key=-a b", "--dry-run"}),
            "quorumctl undo cfg --key='-a b' --dry-run");
  EXPECT_EQ(Suggest("get", {"cfg", "-k"}, {"--at=1m"}), "quorumctl get --at=1m -- cfg -k");
}

TEST(SuggestionTest, CommandWithAnyByte_IsPrintedWholeAndPrintable) {
  for (int byte = 1; byte < 256; ++byte) {
    const std::string key = std::string(300, static_cast<char>(byte)) + ": quorumctl list x";
    const std::string command = Suggest("get", {"cfg", key});
    EXPECT_TRUE(text::IsPrintableUtf8(command)) << byte;
    EXPECT_EQ(MessageLine("a\rb: quorumctl c; run: " + command),
              "a\\rb: quorumctl c; run: " + command);
  }
}

TEST(SuggestionTest, OtherText_IsNoCommand) {
  for (const std::string message :
       {"run: quorumctl get '\033[2J'", "run: quorumctl get 'a", "run: quorumctl get $'a\\'",
        "run: quorumctl get $(id)", "run: quorumctl list; id", "use quorumctl import"}) {
    EXPECT_EQ(FindSuggestion(message), message.size()) << message;
    EXPECT_TRUE(text::IsPrintableUtf8(MessageLine(message))) << message;
  }
}

TEST(SuggestionTest, Connection_FollowsAVerbThatCallsACluster) {
  const std::string words =
      ConnectionWords({{"--context", "a b"}, {"--tls", ""}, {"--output", "json"}});
  EXPECT_EQ(words, " --tls --context='a b'");
  EXPECT_EQ(WithConnection("run: quorumctl topic describe -- -t", words),
            "run: quorumctl topic describe --tls --context='a b' -- -t");
  EXPECT_EQ(WithConnection("quorumctl list list", " --tls"), "quorumctl list --tls list");
  for (const char* same : {"see: quorumctl verify b", "quorumctl put --help shows examples",
                           "see: quorumctl topic", "see: quorumctl ", ""}) {
    EXPECT_EQ(WithConnection(same, words), same);
  }
}

TEST(SuggestionTest, CommandOfAnError_EndsItsLine) {
  Error error;
  error.message = "to go on, run: quorumctl topic list";
  error.attempts = 3;
  EXPECT_THAT(WhyLine(error), testing::EndsWith(error.message));
}

}  // namespace
}  // namespace quorum::client::quorumctl
