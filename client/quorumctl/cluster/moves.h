// The texts for reassignments and drains, and the wait for their end.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/time.h"
#include "client/admin.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

inline constexpr char kStillInProgress[] = ": timed out, and is still in progress";
inline constexpr char kSeeReassignments[] = "see what blocks the reassignments: quorumctl status";

// "1,2,3 -> 1,2,4": the voters in force and the assignment.
std::string RouteOf(const PartitionQuorum& quorum);

// "orders:0 moves 1,2,3 -> 1,2,4 because ...: why it waits", without a line feed.
std::string MoveLine(const std::string& topic, const PartitionQuorum& quorum);

// "node 4 is draining: 12 replicas left", without a line feed. Also for a node that is not draining
// and whose replicas are held. Empty for any other node.
std::string DrainLine(const ClusterDescription::Node& node);

// One look at a change that takes time.
struct Standing {
  // Present if the wait is over. A failure has been reported already.
  std::optional<ExitCode> end = {};
  // The reason why the change waits, in one line.
  std::string why = {};
  // The failed call behind that reason, if there is one.
  Error error = {};
  // The partitions or replicas that are left; absent if the cluster did not answer.
  std::optional<uint64_t> left = {};
};

// The wait goes on after a failed call, unless it is denied.
Standing AfterFailedLook(const std::string& what, const Error& error, const Session& session);

// Calls `look` again and again, and draws a progress bar, until it names an end. After `limit`,
// reports that `what` goes on, and returns kUnknown.
ExitCode AwaitChange(const Session& session, const std::string& what, std::optional<Duration> limit,
                     const std::function<Standing()>& look);

}  // namespace quorum::client::quorumctl
