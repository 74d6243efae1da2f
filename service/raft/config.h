// Config: the timeouts and limits of a replica. The defaults are those of Kafka
// (docs/internals/protocol.md, "Configuration").
//
// Validate checks these rules: election_timeout < fetch_timeout; request_timeout <= fetch_timeout;
// fetch_max_wait < fetch_timeout / 2; retry_backoff > 0.
//
// Thread: a plain value, constant while the process runs.

#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "base/format_level.h"
#include "base/time.h"

namespace quorum::raft {

inline constexpr Duration kSilenceTimeout = std::chrono::milliseconds(750);

struct Config {
  // An election timer is drawn at random from [election_timeout, 2 * election_timeout).
  Duration election_timeout = std::chrono::milliseconds(1000);
  // A follower that gets no answer from its leader for this long asks for an election. Two other
  // times follow from this one: a leader resigns after 1.5 times fetch_timeout without a majority
  // (check-quorum), and it announces itself (BeginQuorumEpoch) every half fetch_timeout.
  Duration fetch_timeout = std::chrono::milliseconds(2000);
  // How long a leader's node may answer no probe before it is suspected (LeaderSuspected); zero for
  // never. If absent, SilenceTimeoutOf chooses it.
  std::optional<Duration> silence_timeout = std::nullopt;
  // When a leader resigns, its successors wait for different times before they campaign. Each of
  // these times is below this value.
  Duration election_backoff_max = std::chrono::milliseconds(1000);
  // A peer request without an answer is sent again after this time.
  Duration request_timeout = std::chrono::milliseconds(2000);
  // After a failure, a peer is not asked again for this long. The time doubles with each further
  // failure, up to 32 times this value.
  Duration retry_backoff = std::chrono::milliseconds(50);
  // A leader that has nothing new holds a Fetch for this long before it answers. It may hold the
  // Fetch of an idle session ten times as long (IdleFetchWait in service/shard).
  Duration fetch_max_wait = std::chrono::milliseconds(500);
  // If nobody reads at a follower's node, the leader may tell that follower a new high watermark
  // this much later. New records bring the watermark along earlier.
  Duration watermark_delay = std::chrono::milliseconds(5);
  // Deadlines are rounded up to a multiple of this, so that many partitions share one round of the
  // shard. Zero switches the rounding off.
  Duration timer_grid = std::chrono::milliseconds(10);
  // How many appends of one partition may wait for their commit. Further appends are refused.
  size_t appends_in_flight_max = 10'000;
  // How many Fetches of observers may wait at one partition for new records or a new watermark. The
  // same number of anonymous readers may wait in addition. A further Fetch is answered THROTTLED.
  size_t parked_fetches_max = 1'000;
  // How many observers a leader keeps progress for. Further observers are served, but
  // DescribeQuorum does not show them.
  size_t observers_max = 1'000;
};

// Returns an empty string if `config` keeps the rules above, else a sentence that names the broken
// rule.
std::string Validate(const Config& config);

// The silence timeout in force. An operator who has raised the fetch timeout expects stalls.
inline Duration SilenceTimeoutOf(const Config& config) {
  const bool is_on = config.fetch_timeout <= Config().fetch_timeout;
  return config.silence_timeout.value_or(is_on ? kSilenceTimeout : Duration::zero());
}

}  // namespace quorum::raft
