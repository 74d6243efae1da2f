// `quorumd format --founder`, on the founder: gathers the evidence for the founding rule
// (service/server/founding/rule.h), and carries out its steps.
//
// Thread: main's, before any other is started.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "service/base/net/address.h"
#include "service/server/founding/mark.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

struct FounderConfig {
  // The address under which the founder is the first voter.
  std::string address;
  // The HTTP ports of other nodes; see FoundingEvidence.
  std::vector<Address> witnesses;
  std::vector<Address> others;
  std::optional<MarkPlace> mark;
};

// `format` is a request to join. Waits until the directory is formatted, and returns the exit code.
// A signal to stop ends the process with INTERRUPTED.
int RunFounder(const FormatConfig& format, const FounderConfig& config);

}  // namespace quorum::server
