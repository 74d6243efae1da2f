// How close a partition is to the loss of its majority. The page /stoppable, readiness, the
// metrics, `quorumctl status` and `node prepare-stop` all use these rules, so they cannot disagree.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <cstddef>

namespace quorum {

struct VoterCount {
  size_t majority() const { return voters / 2 + 1; }
  // The voters alone do not tell: when a lost disk is replaced, its voter is removed first.
  size_t whole() const { return std::max(voters, assigned); }

  bool IsShortOfVoters() const { return sound < whole(); }
  // Also true if the majority is lost already.
  bool IsAtLastMajority() const { return IsShortOfVoters() && NeedsVoter(/*is_weak=*/false); }

  // Whether no majority remains if one of the counted voters stops. A degraded voter still votes,
  // so it may stop beside other degraded ones.
  bool NeedsVoter(bool is_weak) const { return (is_weak ? sound + weak : sound) <= majority(); }

  size_t voters = 0;
  // The size of the assignment; 0 if it is unknown.
  size_t assigned = 0;
  // The healthy and the degraded voters (service/raft/soundness.h). The others are missing.
  size_t sound = 0;
  size_t weak = 0;
};

}  // namespace quorum
