#include "client/cpp/consume/shell_words.h"

#include <gtest/gtest.h>

namespace quorum::client {
namespace {

TEST(ShellWordsTest, Words_AreQuotedOnlyAsFarAsNeeded) {
  EXPECT_EQ(ShellWord("billing:0"), "billing:0");
  EXPECT_EQ(ShellWord(""), "''");
  EXPECT_EQ(ShellWord("~a $b\\"), "'~a $b\\'");
  EXPECT_EQ(ShellQuoted("797"), "'797'");
  EXPECT_EQ(ShellQuoted("it's"), "'it'\\''s'");
  EXPECT_EQ(ShellQuoted("a\t'\\\xff\x7f"), "$'a\\x09\\x27\\x5c\\xff\\x7f'");
}

TEST(ShellWordsTest, NameWithALeadingDash_IsNoOption) {
  EXPECT_EQ(QuorumctlCommand("get", {"cfg", "a b"}, "--stale-ok"),
            "quorumctl get cfg 'a b' --stale-ok");
  EXPECT_EQ(QuorumctlCommand("get", {"cfg", "-k"}, "--stale-ok"),
            "quorumctl get --stale-ok -- cfg -k");
  EXPECT_EQ(QuorumctlCommand("watch", {"-cfg"}), "quorumctl watch -- -cfg");
}

}  // namespace
}  // namespace quorum::client
