// The wall clock of a partition's leader, which dates its writes.
//
// Thread: a pure function.

#pragma once

#include <google/protobuf/util/time_util.h>

#include <cstdint>
#include <optional>

#include "client/admin.h"

namespace quorum::client::quorumctl {

// The clock when the leader described its quorum, in milliseconds since 1970. It is the sum of
// the time and the age of a voter's last fetch. Empty if no leader has answered.
inline std::optional<int64_t> LeaderClockMs(const PartitionQuorum& quorum) {
  using google::protobuf::util::TimeUtil;
  if (quorum.has_error() || quorum.stale()) return std::nullopt;
  for (const auto& voter : quorum.current_voters()) {
    if (!voter.has_last_fetch_time()) continue;
    return TimeUtil::TimestampToMilliseconds(voter.last_fetch_time()) +
           TimeUtil::DurationToMilliseconds(voter.last_fetch_age());
  }
  return std::nullopt;
}

}  // namespace quorum::client::quorumctl
