// The advice after a failed call names only options that exist.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "client/error.h"
#include "client/quorumctl/cli/contexts.h"
#include "client/quorumctl/cli/line_scan.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

// An option belongs to `verb`, unless the advice has begun another command. Returns their number.
size_t ExpectAdvisedOptionsExist(const std::string& verb, const std::string& advice) {
  Options globals;
  DeclareConnection(globals);
  for (const char* name : {"--help", "--timeout"}) globals.Flag(name, nullptr, "");
  std::vector<std::string> command = absl::StrSplit(verb, ' ');
  size_t count = 0;
  for (const absl::string_view word : absl::StrSplit(advice, absl::ByAnyChar(" =,;:"))) {
    if (word == "quorumctl") {
      command.clear();
    } else if (absl::StartsWith(word, "--")) {
      const LineScan scan(globals, command);
      EXPECT_TRUE(scan.Find(std::string(word)) != nullptr) << verb << ": " << advice;
      ++count;
    } else {
      command.emplace_back(word);
    }
  }
  return count;
}

TEST(AdviceTest, EachAdvisedOption_ExistsForItsVerb) {
  std::vector<const VerbNode*> verbs = {&VerbAt("")};
  size_t count = 0;
  for (size_t i = 0; i < verbs.size(); ++i) {
    const VerbNode& verb = *verbs[i];
    for (const VerbNode* child : verb.Listed()) verbs.push_back(child);
    for (int reason = 0; verb.make && reason <= v1::ErrorReason_MAX; ++reason) {
      for (const char* quota : {"", "orders-*"}) {
        Error error;
        error.reason = static_cast<v1::ErrorReason>(reason);
        error.metadata["quota"] = quota;
        count += ExpectAdvisedOptionsExist(
            verb.path, Advice(error, ExitCode::kRefused, "quorumctl status", verb.path));
      }
    }
  }
  EXPECT_GT(count, verbs.size());
}

}  // namespace
}  // namespace quorum::client::quorumctl
