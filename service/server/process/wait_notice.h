// WaitNotice: rate-limits the log lines that say why the process is still waiting. A new reason is
// logged soon, and an unchanged one once a minute, so that recent log output always shows it.
//
// Thread: the owner's.

#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/time.h"

namespace quorum::server {

class WaitNotice {
 public:
  // Even a new reason is delayed, because it may contain a count that changes all the time.
  static constexpr Duration kNewReasonAfter = std::chrono::seconds(5);
  static constexpr Duration kSameReasonAfter = std::chrono::seconds(60);

  // A wait that is shorter than `patience` gets no line.
  explicit WaitNotice(Duration patience) : patience_(patience) {}

  // Call it on each poll. True if `why` should be logged now. An empty reason ends the wait.
  bool IsDue(MonoTime now, const std::string& why);

 private:
  const Duration patience_;
  // When the wait began, or when it was last logged.
  std::optional<MonoTime> since_;
  std::string told_;
};

}  // namespace quorum::server
