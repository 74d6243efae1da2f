#include "client/cpp/lead/shard_feed.h"

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include "client/cpp/calls/waiter.h"

namespace quorum::client {

ShardFeed::ShardFeed(EventLoop& loop, const std::shared_ptr<TailMux>& mux, OwnedShard& shard,
                     const TailSpec& spec)
    : loop_(loop), shard_(shard) {
  Open(mux, spec);
}

void ShardFeed::Open(const std::shared_ptr<TailMux>& mux, const TailSpec& spec) {
  subscription_ = std::make_shared<Subscription>();
  // Nothing is delivered after the destructor's task, and the shard outlives that task.
  const auto deliver = [&shard = shard_, &state = *subscription_](TailEvent event, size_t bytes,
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
  subscription_->tail->on_trouble = [&shard = shard_,
                                     input = spec.partition](const std::string& cause) {
    shard.waits().Update(MemberWaits::Kind::kInput, input, cause, shard.clock().Now());
  };
  loop_.Post([state = subscription_] { state->mux->Add(state->tail); });
}

ShardFeed::~ShardFeed() {
  loop_.Post([state = subscription_] { state->mux->Remove(state->tail); });
}

void ShardFeed::Reopen(const TailSpec& spec) {
  const std::shared_ptr<Subscription> old = subscription_;
  Waiter<bool> removed;
  loop_.Post([&removed, old] {
    old->mux->Remove(old->tail);
    removed.Give(true);
  });
  removed.Take();
  shard_.TakeEvents(MonoTime::min(), Shard::State::kRevoked);
  Open(old->mux, spec);
}

std::deque<TailEvent> ShardFeed::Take(MonoTime until) {
  OwnedShard::Events taken = shard_.TakeEvents(until, Shard::State::kRevoked);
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
