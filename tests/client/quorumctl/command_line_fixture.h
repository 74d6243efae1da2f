// Shows how quorumctl reads a command line: by its parse, or by the request that it sends.

#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <expected>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "client/quorumctl/cli/command_line.h"
#include "tests/client/fake_node.h"
#include "tests/client/quorumctl/quorumctl_fixture.h"

namespace quorum::client::quorumctl {

class CommandLineTest : public QuorumctlTest {
 protected:
  using Words = std::vector<std::string>;

  struct Outcome {
    std::expected<CommandLine, ExitCode> parsed;
    std::string out;
    std::string err;

    // Empty if the words name a command to run.
    std::optional<ExitCode> code() const {
      return parsed ? std::nullopt : std::optional(parsed.error());
    }
  };

  void SetUp() override { unsetenv("QUORUM_BOOTSTRAP"); }
  void TearDown() override { unsetenv("QUORUM_BOOTSTRAP"); }

  Outcome Parse(const Words& words) const {
    std::istringstream in;
    std::ostringstream out;
    std::ostringstream err;
    Streams streams{in, out, err};
    streams.err_has_colour = has_colour_;
    auto parsed = ParseCommandLine(words, streams);
    return {std::move(parsed), out.str(), err.str()};
  }

  // Fails the test if the words are a usage error.
  CommandLine Right(const Words& words) const {
    Outcome outcome = Parse(words);
    EXPECT_TRUE(outcome.parsed.has_value()) << testing::PrintToString(words) << outcome.err;
    return std::move(outcome.parsed).value_or(CommandLine());
  }

  // The message of a usage error. Fails the test if there is none.
  std::string MistakeOf(const Words& words) const {
    const Outcome outcome = Parse(words);
    EXPECT_EQ(outcome.code(), ExitCode::kUsage) << testing::PrintToString(words);
    EXPECT_EQ(outcome.out, "") << testing::PrintToString(words);
    return outcome.err;
  }

  // Runs the words, and returns the first request that `script` gets. It need not be answered.
  template <typename Request, typename Answer>
  Request Sent(Script<Request, Answer>& script, Words words, const std::string& in = "") {
    const size_t before = script.requests().size();
    words.insert(words.begin(), "--bootstrap=" + node_.address());
    const Output output = RunAsGiven(words, in);
    const std::vector<Request> requests = script.requests();
    EXPECT_GT(requests.size(), before) << testing::PrintToString(words) << output.err;
    return requests.size() > before ? requests[before] : Request();
  }

  v1::AppendRequest Appended(const Words& words, const std::string& in = "") {
    node_.append.Always(CommitAt(0));
    v1::AppendRequest request = Sent(node_.append, words, in);
    // The test has failed then, but may still look at the first record.
    if (request.records().empty()) request.add_records();
    return request;
  }

  Words ValuesOf(const Words& words) {
    const v1::AppendRequest request = Appended(words);
    Words values;
    for (const v1::Record& record : request.records()) values.push_back(record.value());
    return values;
  }
};

}  // namespace quorum::client::quorumctl
