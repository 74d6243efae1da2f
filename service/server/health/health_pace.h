// HealthPace: how often a node polls its health, and how fresh the "counts" from other nodes must
// be. A count is a node's report on the health of the voters in the partitions that it leads.
//
// A node becomes ready after several exchanges with the other nodes, and each of them waits for the
// next poll on both sides. So the poll interval is short while this node or another one starts, and
// long otherwise, which keeps an idle node cheap.
//
// Thread: one.

#pragma once

#include <chrono>

#include "base/time.h"

namespace quorum::server {

class HealthPace {
 public:
  explicit HealthPace(MonoTime started_at) : starting_until_(started_at + kStartMax) {}

  void NoteReady() { is_ready_ = true; }
  // Another node has asked for a new count, which it does only during its start.
  void NoteRecountRequest(MonoTime now) { peer_starting_until_ = now + kPeerStartPeriod; }

  bool PollsFast(MonoTime now) const {
    return (!is_ready_ && now < starting_until_) || now < peer_starting_until_;
  }

  // The time of the oldest count of another node that is good enough. A count from just after this
  // node's registration with the controller may not show yet that this node has caught up, and the
  // next one is seconds away. Counting is expensive, so the accepted age grows while a start drags
  // on.
  MonoTime OldestCount(MonoTime registered_at, MonoTime now) const {
    return is_ready_ ? registered_at : now - (now - registered_at) / 8;
  }

 private:
  // A start that takes longer waits for something else than the next poll.
  static constexpr Duration kStartMax = std::chrono::seconds(30);
  static constexpr Duration kPeerStartPeriod = std::chrono::seconds(1);

  const MonoTime starting_until_;
  MonoTime peer_starting_until_ = MonoTime::min();
  bool is_ready_ = false;
};

}  // namespace quorum::server
