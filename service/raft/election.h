// Election: the answers to one request for votes or pre-votes, and their result (KIP-595, KIP-996).
// Prospective and Candidate each hold one.
//
// Guarantees:
//   1. exactly one of IsWon, IsLost and "undecided" holds;
//   2. with n voters, also for even n, it is won with floor(n/2)+1 grants, and lost as soon as so
//      many grants are no longer possible.
//
// Thread: a plain value.

#pragma once

#include <cstdint>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/time.h"

namespace quorum::raft {

class Election {
 public:
  enum class Answer { kNone, kGranted, kRefused };

  struct Ballot {
    ReplicaKey voter;
    Answer answer = Answer::kNone;
    // When the request is sent next; kNever once the answer is final.
    MonoTime send_at;
    // The number of the last request, whose answer counts; 0 if no answer is expected.
    uint64_t request_number = 0;
    // The number of failures in a row. It determines the back-off.
    int failures = 0;
    // The voter has granted the poll before this election, so it was alive a moment ago.
    bool expected = false;
  };

  // Makes one ballot per voter. If `self` is a voter, it has granted already.
  Election(const VoterSet& voters, const ReplicaKey& self, MonoTime now);

  // The ballot of `voter`; null if it is no voter.
  Ballot* Find(const ReplicaKey& voter);

  bool IsWon() const;
  bool IsLost() const;
  bool HasRefusal() const;
  // True if the expected voters that have not answered yet would complete a majority.
  bool ExpectsMajority() const;
  std::vector<ReplicaKey> Granting() const;
  // When the next request is due; kNever once the election is decided or every answer is final.
  MonoTime NextSend() const;
  // Makes the requests to all voters without an answer due at `now`.
  void AskAgain(MonoTime now);

  std::vector<Ballot>& ballots() { return ballots_; }
  const std::vector<Ballot>& ballots() const { return ballots_; }

 private:
  size_t Count(Answer answer) const;

  size_t majority_;
  std::vector<Ballot> ballots_;
};

}  // namespace quorum::raft
