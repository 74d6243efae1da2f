// The load of `quorumctl bench`: appends through a Producer, as a user's program would.
//
// Thread: the main thread.

#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/append_outcome.h"
#include "client/quorumctl/cli/diagnosis_commands.h"
#include "client/quorumctl/diagnosis/latencies.h"
#include "client/quorumctl/cli/session.h"
#include "service/base/time.h"

namespace quorum::client::quorumctl {

struct BenchResult {
  // One for each committed append. With a rate it counts from the time at which the append was due,
  // so that a pause of the cluster shows in all the appends that it has delayed.
  Latencies latencies;
  // From the first append to the last commit.
  Duration time = Duration::zero();
  // The first append that was not committed. It ends the run.
  std::optional<AppendOutcome> failure;
};

// First appends once to each partition, without measuring, because they must elect their leaders.
// Returns within a moment of `stopped` becoming true. Shows its progress on a terminal.
BenchResult RunBenchLoad(const Bench& command, const Topic& topic, const Session& session,
                         const std::function<bool()>& stopped);

}  // namespace quorum::client::quorumctl
