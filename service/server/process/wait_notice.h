// WaitNotice: tells when the reason of a wait is worth a line in the log. A new reason is told
// soon, and an old one once a minute, so that the end of the log always has it.
//
// Thread: the owner's.

#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "service/base/time.h"

namespace quorum::server {

class WaitNotice {
 public:
  // Reasons may hold counts that change all the time.
  static constexpr Duration kNewReasonAfter = std::chrono::seconds(5);
  static constexpr Duration kSameReasonAfter = std::chrono::seconds(60);

  // A wait that is shorter than `patience` gets no line.
  explicit WaitNotice(Duration patience) : patience_(patience) {}

  // Call it in each round. An empty reason ends the wait.
  bool IsDue(MonoTime now, const std::string& why);

 private:
  const Duration patience_;
  // The beginning of the wait, or its last line.
  std::optional<MonoTime> since_;
  std::string told_;
};

}  // namespace quorum::server
