// Witnesses: keeps a new process from voting until the other voters had their chance to refuse it.
//
// The problem: a directory that was restored from an older image has forgotten votes and
// acknowledgements, and cannot know that. Only a node that has heard of the lost writes refuses it
// (starts.h). Suppose that voter A was down since the image of B was taken, and that B and C have
// committed records meanwhile. A has heard nothing, so A and the restored B are a majority without
// these records. C would refuse B, but that election needs no message from B to C.
//
// The idea: at its start the shard asks each other voter of its replicas whether this start counts
// there. The shard neither votes nor asks for votes while a voter refuses the start, or has not
// answered yet.
//
// A refusal is proof, and stays true when its voter stops. So it is stored (KnownStarts), and holds
// for all shards and all later starts. It ends only when that voter counts the start, or by
// `quorumd recover`. The verdict of the catalog does not end it, because the controller may not
// have heard of the lost writes either.
//
// A voter that is down must not stop elections. So its silence counts only for one election
// timeout after the start. The shard goes on asking it until the catalog has accepted the start.
// After that it asks only on a sign of life, so that a dead voter causes no traffic.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

class Witnesses {
 public:
  Witnesses(const ShardContext& context, RoundWriter* writer)
      : context_(context), writer_(*writer) {}

  // Adds the other voters of a replica that the disk has held at the start, and the voters that
  // have refused an earlier start.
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
    MonoTime asked_at = MonoTime::min();
    // When the voter has sent its last request; absent if it has sent none since the start.
    std::optional<MonoTime> heard_at = std::nullopt;
    // The voter has refused the start.
    bool refused = false;
  };

  bool IsWorthAsking(const Witness& witness) const;
  void SetRefusedBy(const ReplicaKey& voter, bool refuses);
  void OnAnswer(const ReplicaKey& asked, PeerResult result);

  const ShardContext& context_;
  RoundWriter& writer_;
  std::map<ReplicaKey, Witness> witnesses_;
  // The catalog has accepted this start.
  bool accepted_ = false;
};

}  // namespace quorum::shard
