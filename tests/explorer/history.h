// Histories: the facts of a run that no machine remembers, and the safety rules that need them.
// These facts are the leader of each epoch, the committed log, and the rest of the budget. Each
// distinct history gets a number.
//
// Thread: the search's.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "tests/explorer/local_steps.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

using HistoryId = uint32_t;

// The rules that a search checks. The numbers are those of docs/internals/protocol.md,
// "Invariants".
inline constexpr char kTwoLeaders[] = "an epoch has two leaders";
inline constexpr char kLeaderLacksRecords[] = "a leader lacks committed records";
inline constexpr char kCommittedRecordChanges[] =
    "two different records are committed at an offset";
inline constexpr char kCommitWithoutLeader[] = "a replica commits records that no leader committed";
inline constexpr char kQuarantined[] = "a replica is quarantined";
inline constexpr char kNoLeader[] = "I25: the live majority gets no leader";
inline constexpr char kOwnRemoval[] = "I26: a log holds the uncommitted removal of its replica";

struct History {
  // By epoch; empty while nobody has led it.
  std::array<Nodes, kEpochsMax + 1> leaders = {};
  // The longest log that a leader has committed.
  Log committed;
  Budget left;
};

class Histories {
 public:
  HistoryId Add(const History& history);
  // The reference stays valid.
  const History& operator[](HistoryId id) const { return histories_[id]; }

  // Returns the history that also holds the leadership and the commits of a machine, as far as they
  // agree with it.
  HistoryId Extend(HistoryId id, size_t node, const Facts& facts);

 private:
  Numbering ids_;
  std::deque<History> histories_;
};

// Returns the rule that the machine breaks, or null. `history` must have been extended by it.
const char* FindViolation(const History& history, size_t node, const Facts& facts);
bool HoldsUncommittedRemoval(const History& history, const Facts& facts);
// Whether both logs have `size` records or more, and these first records are equal.
bool AgreeUpTo(size_t size, const Log& a, const Log& b);

}  // namespace quorum::explorer
