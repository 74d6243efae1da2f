// ShardFeed: brings the events of one tail of a TailMux to the thread of an owned shard. While too
// many events wait, the tail leaves the stream, so that a slow shard neither delays the others nor
// fills the memory.
//
// Thread: that of the shard's function. Ownership: the function must destroy the feed before it
// returns. The shard's table must not follow its log.

#pragma once

#include <deque>
#include <memory>

#include "base/time.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/cpp/read/tail_mux.h"
#include "client/tail_event.h"
#include "client/tail_spec.h"

namespace quorum::client {

class ShardFeed {
 public:
  ShardFeed(EventLoop& loop, const std::shared_ptr<TailMux>& mux, OwnedShard& shard,
            const TailSpec& spec);
  ~ShardFeed();
  ShardFeed(const ShardFeed&) = delete;
  ShardFeed& operator=(const ShardFeed&) = delete;

  // Replaces the tail, and drops the events of the old one.
  void Reopen(const TailSpec& spec);

  // Returns the events that have arrived. If there is none, it waits for one while the shard is
  // owned, at most until `until`.
  std::deque<TailEvent> Take(MonoTime until);

 private:
  // It belongs to the loop's thread.
  struct Subscription {
    std::shared_ptr<TailMux> mux;
    TailMux::TailPointer tail;
    bool is_full = false;
    bool is_suspended = false;
  };

  void Open(const std::shared_ptr<TailMux>& mux, const TailSpec& spec);

  EventLoop& loop_;
  OwnedShard& shard_;
  std::shared_ptr<Subscription> subscription_;
};

}  // namespace quorum::client
