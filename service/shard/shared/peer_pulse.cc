// Several threads hear from the same peer, so times can arrive in the wrong order. The newest time
// of the newest start counts.

#include "service/shard/shared/peer_pulse.h"

#include <algorithm>

namespace quorum {

void PeerPulse::Hear(const ReplicaKey& peer, Incarnation start, MonoTime now) {
  MutexLock lock(&mutex_);
  auto found = peers_.find(peer);
  if (found == peers_.end()) {
    if (peers_.size() >= kPeersMax) {
      peers_.erase(std::min_element(peers_.begin(), peers_.end(), [](const auto& a, const auto& b) {
        return a.second.at < b.second.at;
      }));
    }
    found = peers_.emplace(peer, Heard{start, now}).first;
  }
  Heard& heard = found->second;
  // This message is from an earlier start and has arrived late.
  if (start < heard.start) return;
  heard = Heard{start, start == heard.start ? std::max(heard.at, now) : now};
}

MonoTime PeerPulse::HeardAt(const ReplicaKey& peer, Incarnation start) const {
  MutexLock lock(&mutex_);
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second.start == start ? found->second.at : MonoTime();
}

}  // namespace quorum
