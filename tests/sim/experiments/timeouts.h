// The experiment `timeouts`: shorter time-outs replace a dead leader sooner, and depose a living
// one more often. It measures both on three nodes with three partitions and the catalog.
//
// Thread: the simulator's only one.

#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <ostream>
#include <vector>

#include "base/time.h"
#include "service/raft/config.h"

namespace quorum::sim {

// Each partition gets one append a second, except with kIdle.
enum class Trouble {
  kIdle,
  kNone,
  // 1 % of the messages must be sent again, and a connection breaks after ten minutes on average.
  kLoss,
  // 5 %, and one minute.
  kHeavyLoss,
  // Once a minute on average, each node has a stall of 50 ms to 3.2 s. Each doubling of the length
  // is equally likely.
  kDiskStalls,
  kPauses,
};

struct Trial {
  uint64_t seed = 1;
  Duration round_trip = Duration::zero();
  // Of the three nodes.
  std::vector<raft::Config> timeouts;
  Trouble trouble = Trouble::kNone;
};

// The default time-outs, all multiplied so that the fetch timeout has this value.
raft::Config ScaledTimeouts(Duration fetch_timeout);

// The elections of one partition in an hour, while no node dies. Absent if the cluster does not
// even start.
std::optional<double> CountNeedlessElections(const Trial& trial, Duration length);

// Cuts the power of a leader so often. Returns, in rising order, the times until each of its
// partitions has another leader that has committed a record. Empty if that takes over a minute.
std::vector<Duration> TimeSilentDeaths(const Trial& trial, uint32_t deaths);

struct TimeoutsPlan {
  uint32_t silence_ms = 0;
  uint64_t seed = 1;
  uint32_t minutes = 60;
  uint32_t deaths = 100;
  std::vector<Duration> round_trips = {std::chrono::microseconds(200),
                                       std::chrono::milliseconds(70),
                                       std::chrono::milliseconds(200)};
  // Each entry has the time-outs of the three nodes.
  std::vector<std::vector<raft::Config>> settings;
};

// Prints a table in Markdown, with a row for each round trip and setting.
void RunTimeouts(const TimeoutsPlan& plan, std::ostream& out);

}  // namespace quorum::sim
