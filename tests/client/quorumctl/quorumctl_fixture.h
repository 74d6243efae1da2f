// Runs quorumctl against a scripted node, and keeps its output.

#pragma once

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/quorumctl.h"
#include "client/quorumctl/cli/session.h"
#include "tests/client/fake_node.h"

namespace quorum::client::quorumctl {

struct Output {
  ExitCode code = ExitCode::kDone;
  std::string out;
  std::string err;
};

class QuorumctlTest : public ::testing::Test {
 protected:
  // Runs the words against the node, with `in` as standard input. Suggested commands repeat the
  // node's address, which changes from run to run, so it is removed from them.
  Output Run(std::vector<std::string> words, const std::string& in = "") {
    words.push_back("--bootstrap=" + node_.address());
    Output output = RunAsGiven(words, in);
    const std::string repeated = " " + words.back();
    output.out = absl::StrReplaceAll(output.out, {{repeated, ""}});
    output.err = absl::StrReplaceAll(output.err, {{repeated, ""}});
    return output;
  }

  // Like Run, but without --bootstrap.
  Output RunAsGiven(const std::vector<std::string>& words, const std::string& in = "") const {
    std::istringstream input(in);
    std::ostringstream out;
    std::ostringstream err;
    Streams streams{input, out, err, err_is_terminal_};
    streams.out_is_terminal = out_is_terminal_;
    streams.out_has_colour = has_colour_;
    streams.err_has_colour = has_colour_;
    streams.typed = typed_;
    const int code = RunQuorumctl(words, streams);
    return {static_cast<ExitCode>(code), out.str(), err.str()};
  }

  template <typename Request, typename Answer>
  static void Fail(Script<Request, Answer>& script, const FakeError& error) {
    script.Always(FailWith(error));
  }

  FakeNode node_;
  // True: use colours, as on a terminal.
  bool has_colour_ = false;
  bool err_is_terminal_ = false;
  bool out_is_terminal_ = false;
  bool typed_ = false;
};

}  // namespace quorum::client::quorumctl
