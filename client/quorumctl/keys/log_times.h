// The checks of a time against a topic's logs. Leaders date the writes, so their clocks count, and
// this machine's may be wrong. A check whose calls fail finds nothing.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client::quorumctl {

// The slowest clock among the leaders of a target. Without an answer it is this machine's.
class LeadersClock {
 public:
  LeadersClock(const Session& session, const Target& target);

  // The time that it showed when it was read.
  int64_t read_ms() const { return read_ms_; }
  // The same for the fastest clock, which no write so far has passed.
  int64_t fastest_ms() const { return fastest_ms_; }
  // How far the slowest is ahead of this machine's clock. The duration of the call counts as no
  // difference.
  int64_t ahead_ms() const { return ahead_ms_; }

 private:
  int64_t read_ms_ = 0;
  int64_t fastest_ms_ = 0;
  int64_t ahead_ms_ = 0;
};

// Explains the usage error, if the time of this option lies in the future both for this machine and
// for the leaders.
std::optional<ExitCode> RefuseFuture(const Session& session, const Target& target,
                                     const std::string& option, int64_t time_ms);

// True if the target's log has no batch before this time, and never had one. A topic that was
// deleted and created again would otherwise look as if it had been empty.
bool IsBeforeCreation(const Session& session, const Target& target, int64_t time_ms);

// Whether this write, the first one of its partition or its leader since `since_ms`, has inherited
// its time from an earlier batch. That shows that the log's time had jumped ahead.
bool HasInheritedTime(const Session& session, const std::string& topic, const v1::KeyEntry& write,
                      int64_t since_ms);

}  // namespace quorum::client::quorumctl
