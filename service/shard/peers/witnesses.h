// Witnesses: keeps a new process from voting until the other voters had their chance to refuse it.
//
// The problem: a directory that was restored from an older image has forgotten votes and
// acknowledgements, and cannot know that. Only a node that has heard of the lost writes refuses it
// (starts.h). Suppose that voter A was down since the image of B was taken, and that B and C have
// committed records meanwhile. A has heard nothing, so A and the restored B are a majority without
// these records. C would refuse B, but that election needs no message from B to C.
//
// The idea: at its start the shard asks each other voter of its replicas whether this start counts
// there. The shard neither votes nor asks for votes
// while a voter refuses the start, or has not answered yet.
//
// A voter that is down must not stop elections. So its silence counts only for one election
// timeout after the start. The shard goes on asking it until the catalog has accepted the start,
// because it may return before. A voter that refuses is asked even after that, because the
// controller may not have heard of the lost writes either.
//
// Thread: the shard thread.

#pragma once

#include <map>

#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class Witnesses {
 public:
  explicit Witnesses(const ShardContext& context) : context_(context) {}

  // Adds the other voters of a replica that the disk has held at the start.
  void Add(const HostedReplica& hosted);
  // A request of `peer` has come. If it has been silent so far, it has just returned.
  void OnHeard(const ReplicaKey& peer);
  // Whether the replicas of this shard may answer and send Vote requests now.
  bool AllowVotes() const;

  // At the end of a round: sends the questions that are due.
  void SendRequests();
  MonoTime next_deadline() const;

 private:
  // A voter that has not said yet that this start counts.
  struct Witness {
    Lane lane;
    // When the next question is due; kNever while one is open.
    MonoTime ask_at;
    // The shard does not vote before this time.
    MonoTime blocks_until;
    // The voter has sent a request since the start.
    bool heard = false;
    // The voter has refused the start.
    bool refused = false;
  };

  void DropSilent();
  void OnAnswer(const ReplicaKey& asked, PeerResult result);

  const ShardContext& context_;
  std::map<ReplicaKey, Witness> witnesses_;
};

}  // namespace quorum::shard
