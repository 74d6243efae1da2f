// CheckHistory: decides from the calls and answers of clients whether a partition kept its
// promises.
//
// A general checker would have to find out in which order the calls took effect, and there are
// exponentially many orders. Here this is simple: the final log has all committed appends in their
// order, and each can be recognised by its unique payload. So the checker compares every answer
// with this one log. That takes O(n log n) and misses nothing; history_checker_test.cc compares it
// with a search over all orders.
//
// Thread: a pure function.

#pragma once

#include <ostream>
#include <string>
#include <vector>

#include "tests/integration/harness/history.h"

namespace quorum::integration {

enum class ViolationKind {
  // An acknowledged record is not in the log at its offset and epoch.
  kLost,
  // A record is in the log more than once.
  kDuplicate,
  // A refused append is in the log.
  kRefusedButLogged,
  // The log has a record that no client has sent, or a reader saw a record before it was sent.
  kPhantom,
  // Only a part of a batch is in the log, or other records lie between its records.
  kTornBatch,
  // In a log, an offset or an epoch is lower than the one before it.
  kOrder,
  // A reader saw a gap, a repeated record, a wrong record, or an uncommitted one.
  kRead,
  // The log of a replica is not a prefix of the longest one.
  kReplicasDiffer,
  // No majority of the replicas has all records that were shown as committed.
  kNotOnMajority,
  // One epoch has two leaders.
  kTwoLeaders,
  // An append was sent after another one had returned, but is before it in the log.
  kRealTime,
};

std::ostream& operator<<(std::ostream& out, ViolationKind kind);

struct Violation {
  ViolationKind kind;
  std::string what;
};

std::ostream& operator<<(std::ostream& out, const Violation& violation);

// Returns the violations, at most a few of each kind; empty if all promises were kept. The history
// must have the log of at least one replica.
std::vector<Violation> CheckHistory(const PartitionHistory& history);

}  // namespace quorum::integration
