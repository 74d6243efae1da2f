// Transfers the leadership of `__metadata` while this node cannot apply its records. Its replica is
// healthy and would go on leading, so the cluster would have no controller.
//
// The next leader may have failed too. For example, several nodes may run an old version that does
// not know a new kind of record. So each transfer from this node goes to another voter, until one
// of them can read the metadata log. If all have failed, they would elect without end. So the
// backoff after a transfer doubles each time.
//
// Thread: the controller's thread.

#pragma once

#include <cstddef>

#include "service/controller/follower/follower.h"

namespace quorum::controller {

class ControllerResignation : CatalogUser {
 public:
  explicit ControllerResignation(const CatalogUser& user) : CatalogUser(user) {}

  void HandOver();
  MonoTime NextTry() const { return follower_.failed() && !handing_over_ ? hand_over_at_ : kNever; }

 private:
  ReplicaKey NextLeader(const VoterSet& voters) const;
  void OnResigned(raft::RaftError error);
  void OnDescribed(const shard::PartitionDescription& metadata);

  // An answer of this node's replica of `__metadata` is awaited.
  bool handing_over_ = false;
  // How often this node has transferred the leadership, and when it may do so again.
  size_t hand_overs_ = 0;
  MonoTime hand_over_at_;
};

}  // namespace quorum::controller
