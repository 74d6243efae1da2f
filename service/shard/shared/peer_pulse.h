// PeerPulse: when this process last heard from each other process, on any connection between the
// two.
//
// Two nodes have up to one fetch session for each of 16 lanes. Even when nothing is written,
// each session must notice if the other process ends. If each of them asked on its own, idle nodes
// would send many messages only to get the same answer sixteen times. So a message on one lane
// counts for all of them. Idle sessions stay silent for seconds and look here, and one of them asks
// if nothing was heard for a while (ADR 0011).
//
// A time counts only for one start of the other process, because a restarted process has forgotten
// its sessions.
//
// Thread: any. Both calls take a short lock.

#pragma once

#include <cstddef>
#include <map>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

class PeerPulse {
 public:
  // Strangers can send any id, so the number is limited. Above it, a new peer replaces the one that
  // has been silent for longest.
  static constexpr size_t kPeersMax = 4'000;

  // Notes that a message of this start of `peer` has arrived.
  void Hear(const ReplicaKey& peer, Incarnation start, MonoTime now);

  // When the last message arrived; the beginning of time if none is known.
  MonoTime HeardAt(const ReplicaKey& peer, Incarnation start) const;

 private:
  struct Heard {
    Incarnation start;
    MonoTime at;
  };

  mutable Mutex mutex_;
  std::map<ReplicaKey, Heard> peers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
