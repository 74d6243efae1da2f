// How close a partition is to the loss of its majority. The HTTP endpoint /stoppable, readiness,
// the metrics, `quorumctl status` and `node prepare-stop` all use these rules, so they agree.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <cstddef>

namespace quorum {

struct VoterCount {
  size_t majority() const { return voters / 2 + 1; }
  // The intended number of voters. `voters` may be lower: when a lost disk is replaced, its voter
  // is removed first.
  size_t whole() const { return std::max(voters, assigned); }

  bool IsUnderReplicated() const { return sound < whole(); }
  // Under-replicated, with no healthy voter to spare. Also true if the majority is lost already.
  bool HasNoSpareVoter() const { return IsUnderReplicated() && NeedsVoter(/*is_weak=*/false); }

  // Whether no majority remains if one of the counted voters stops. A degraded voter still votes,
  // so it may stop beside other degraded ones.
  bool NeedsVoter(bool is_weak) const { return (is_weak ? sound + weak : sound) <= majority(); }

  size_t voters = 0;
  // The number of replicas that the controller has assigned; 0 if it is unknown.
  size_t assigned = 0;
  // The healthy (`sound`) and the degraded (`weak`, such as lagging or short of disk space) voters;
  // see service/raft/soundness.h. The others are unavailable.
  size_t sound = 0;
  size_t weak = 0;
};

}  // namespace quorum
