// PeerLiveness knows which nodes will probably not answer a call, and whether this node's own disk
// hangs. A frozen machine closes no connection, so its channels stay ready until a keepalive ping
// fails. Two signs come earlier:
//
//   * A node is *unresponsive* if it has left a call unanswered, and has answered none since. New
//     calls avoid it, so that they need not lose their own time there. One short deadline can cause
//     that, so it ends no attempt.
//   * A node is *suspected* while the silence detector says so (silence_detector.h). Calls stop
//     waiting for it once another node leads.
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/address_book.h"

namespace quorum {

class PeerLiveness {
 public:
  // `addresses` counts the answers of each node, and must outlive this object.
  explicit PeerLiveness(const AddressBook& addresses) : addresses_(addresses) {}

  // A call has ended without an answer. `answers_before` is AddressBook::Answers before the call.
  void NoteUnanswered(NodeId node, uint64_t answers_before, MonoTime now);
  // The node has answered a call that AddressBook::Answers does not count.
  void NoteHeard(NodeId node);
  std::vector<NodeId> UnresponsiveNodes(MonoTime now);

  // Each shard reports the beginning and the end of a suspicion. Returns true for the first
  // beginning.
  bool NoteSuspicion(NodeId node, bool begins);
  bool IsSuspected(NodeId node) const;

  // Whether an fsync of this node hangs. Only one thread may report that.
  void NoteDisk(bool stalled, MonoTime now) {
    if (stalled || IsDiskStalled()) disk_stalled_until_ = stalled ? kNever : now;
  }
  bool IsDiskStalled() const { return disk_stalled_until() == kNever; }
  MonoTime disk_stalled_until() const { return disk_stalled_until_; }

 private:
  struct Unanswered {
    uint64_t answers_before = 0;
    MonoTime until;
  };

  const AddressBook& addresses_;
  mutable Mutex mutex_;
  // Bounded by the nodes that were called.
  std::map<NodeId, Unanswered> unanswered_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, int> suspicions_ ABSL_GUARDED_BY(mutex_);
  std::atomic<MonoTime> disk_stalled_until_{MonoTime::min()};
};

}  // namespace quorum
