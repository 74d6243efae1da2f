// The commands `lead` and `owners`, as values. See command_line.h.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "service/base/time.h"

namespace quorum::client::quorumctl {

struct LeadCommand {
  std::string topic;
  // The name of the group. Empty: the default.
  std::string name;
  // Empty: the library makes an id.
  std::string member;
  std::string address;
  // The program and its arguments; not empty.
  std::vector<std::string> words;
  // The time between SIGTERM and SIGKILL.
  Duration kill_after = Duration(0);
  // Empty: wait for a partition without a limit.
  std::optional<Duration> give_up_after;
  // After a success, the member stays until this time has passed since the first command began.
  Duration hold = Duration(0);
};

struct ShowOwners {
  std::string topic;
  // The name of the group. Empty: the default.
  std::string name;
  bool watch = false;
};

}  // namespace quorum::client::quorumctl
