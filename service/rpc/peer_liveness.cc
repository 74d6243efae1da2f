#include "service/rpc/peer_liveness.h"

#include <chrono>
#include <iterator>

#include "service/rpc/wire_limits.h"

namespace quorum {
namespace {

// After this time a keepalive ping has closed the connection to a node that is still silent.
constexpr Duration kUnansweredMemory = std::chrono::milliseconds(2 * kPeerKeepaliveMs);

}  // namespace

void PeerLiveness::NoteUnanswered(NodeId node, uint64_t answers_before, MonoTime now) {
  MutexLock lock(&mutex_);
  if (addresses_.Answers(node) != answers_before) return;
  unanswered_[node] = {answers_before, now + kUnansweredMemory};
}

void PeerLiveness::NoteHeard(NodeId node) {
  MutexLock lock(&mutex_);
  unanswered_.erase(node);
}

std::vector<NodeId> PeerLiveness::UnresponsiveNodes(MonoTime now) {
  std::vector<NodeId> nodes;
  MutexLock lock(&mutex_);
  for (auto next = unanswered_.begin(); next != unanswered_.end();) {
    const auto& [node, call] = *next;
    const bool over = now >= call.until || addresses_.Answers(node) != call.answers_before;
    if (!over) nodes.push_back(node);
    next = over ? unanswered_.erase(next) : std::next(next);
  }
  return nodes;
}

bool PeerLiveness::NoteSuspicion(NodeId node, bool begins) {
  MutexLock lock(&mutex_);
  if (begins) return ++suspicions_[node] == 1;
  if (--suspicions_.at(node) == 0) suspicions_.erase(node);
  return false;
}

bool PeerLiveness::IsSuspected(NodeId node) const {
  MutexLock lock(&mutex_);
  return suspicions_.count(node) > 0;
}

}  // namespace quorum
