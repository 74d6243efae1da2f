// VoterSet: the replicas whose votes and Fetches count, ordered by replica key (KIP-853).
// VoterSetHistory: the voter sets of a log and their offsets. The latest set in the log applies,
// committed or not.
//
// Guarantees of a VoterSet:
//   1. no two voters share a node id;
//   2. voters are sorted by replica key.
// Guarantees of a VoterSetHistory:
//   1. entries are sorted by strictly rising offset;
//   2. truncating at offset T leaves exactly the entries below T, and the initial set.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"

namespace quorum {

struct Voter {
  ReplicaKey key;
  // host:port as the voter set records it; empty if the catalog has the address.
  std::string endpoint;

  bool operator==(const Voter&) const = default;
};

class VoterSet {
 public:
  VoterSet() = default;

  // Sorts the voters. CHECK-fails if they are not valid, so check input from outside with IsValid.
  explicit VoterSet(std::vector<Voter> voters);

  // True when no two voters share a node id, no directory id is zero and each node id is positive.
  static bool IsValid(const std::vector<Voter>& voters);

  bool empty() const { return voters_.empty(); }
  size_t size() const { return voters_.size(); }
  std::vector<Voter>::const_iterator begin() const { return voters_.begin(); }
  std::vector<Voter>::const_iterator end() const { return voters_.end(); }

  // How many voters make a majority: floor(n/2) + 1. The set must not be empty.
  size_t Majority() const;

  // Compares the whole key, not only the node id.
  bool Contains(const ReplicaKey& key) const;
  // Returns the voter with that node id, on any directory; null if there is none.
  const Voter* FindNode(NodeId id) const;

  // The set with `voter` added; empty when its node id is in the set already.
  std::optional<VoterSet> Add(const Voter& voter) const;
  // Returns the set without `key`; empty if `key` is not a member, or is the last one.
  std::optional<VoterSet> Remove(const ReplicaKey& key) const;

  // Returns true if at most one key was added or removed between the two sets. Then each majority
  // of this set has a member in common with each majority of `other`. Larger changes are refused,
  // although some of them would have the same effect. Returns false if one of the sets is empty.
  bool HasOverlappingMajority(const VoterSet& other) const;
  // A key that only one of the two sets contains; absent if they have the same keys.
  std::optional<ReplicaKey> FindDifference(const VoterSet& other) const;

  // The version of the plan that a leader has followed when it wrote this set; 0 for the first set
  // of a partition. Add and Remove return sets of version 0.
  Offset plan_version() const { return plan_version_; }
  VoterSet WithPlanVersion(Offset version) const;

  bool operator==(const VoterSet&) const = default;

 private:
  std::vector<Voter> voters_;
  Offset plan_version_;
};

std::ostream& operator<<(std::ostream& out, const VoterSet& set);

class VoterSetHistory {
 public:
  VoterSetHistory() = default;
  // `initial` applies until the log holds a voter set. It has no offset.
  explicit VoterSetHistory(std::optional<VoterSet> initial) : initial_(std::move(initial)) {}

  // The set that applies at the log end: the latest one in the log, else the initial one, else an
  // empty set.
  const VoterSet& Latest() const;
  // The oldest known set: the initial one, else the first one in the log, else an empty set.
  const VoterSet& First() const;
  // The set that applies to a log that ends at `offset` (exclusive).
  const VoterSet& At(Offset offset) const;
  // The offset of the latest set in the log; empty while only an initial set (or none) is known.
  std::optional<Offset> LatestOffset() const;
  // The set with which this replica was created. The log may contain it in the meantime.
  const std::optional<VoterSet>& initial() const { return initial_; }
  const std::vector<std::pair<Offset, VoterSet>>& entries() const { return entries_; }

  // Adds the set of the record at `offset`, which must be above all entries.
  void Append(Offset offset, VoterSet set);
  // Removes the sets at or above `offset`. The set before them applies again.
  void TruncateTo(Offset offset);
  // Call this after the log was cut at its beginning, which is now `offset`. Keeps the newest entry
  // below `offset` and all later ones, because the log may still be truncated to `offset`.
  void TrimPrefix(Offset offset);

 private:
  std::optional<VoterSet> initial_;
  std::vector<std::pair<Offset, VoterSet>> entries_;
  VoterSet none_;
};

}  // namespace quorum
