#include "client/internal/shard_feed.h"

#include <cstddef>
#include <functional>
#include <utility>

namespace quorum::client {

ShardFeed::ShardFeed(EventLoop& loop, const std::shared_ptr<TailMux>& mux, OwnedShard& shard,
                     const TailSpec& spec)
    : loop_(loop), shard_(shard) {
  // Nothing is delivered after the destructor's task, and the shard outlives that task.
  const auto deliver = [&shard, &state = *subscription_](TailEvent event, size_t bytes,
                                                         const std::function<void()>&) {
    // One large message fills the queue. The tail leaves only at the next one, because the node
    // must then send again what was on its way.
    if (std::exchange(state.is_full, !shard.Offer(std::move(event), bytes)) && state.is_full) {
      state.is_suspended = true;
      state.mux->Suspend(state.tail);
    }
    return true;
  };
  subscription_->mux = mux;
  subscription_->tail = std::make_shared<MuxedTail>(spec, deliver);
  loop_.Post([state = subscription_] { state->mux->Add(state->tail); });
}

ShardFeed::~ShardFeed() {
  loop_.Post([state = subscription_] { state->mux->Remove(state->tail); });
}

std::deque<TailEvent> ShardFeed::Take(bool waits) {
  OwnedShard::Events taken =
      shard_.TakeEvents(waits ? kNever : MonoTime::min(), Shard::State::kRevoked);
  if (taken.was_full) {
    loop_.Post([state = subscription_] {
      state->is_full = false;
      if (std::exchange(state->is_suspended, false) && !state->tail->over()) {
        state->mux->Add(state->tail);
      }
    });
  }
  return std::move(taken.events);
}

}  // namespace quorum::client
