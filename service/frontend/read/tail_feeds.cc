#include "service/frontend/read/tail_feeds.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>

#include "service/base/check.h"
#include "service/frontend/read/shared_read.h"
#include "service/transport/runtime/run_after.h"
#include "service/transport/runtime/workers.h"

namespace quorum::transport {
namespace {

// After so many tails, the other work of the workers gets its turn.
constexpr size_t kTailsInOneGo = 16;

struct Delivery {
  explicit Delivery(shard::ReadResult result) : read(std::move(result)) {}

  SharedRead read;
  std::deque<std::function<void(SharedRead&)>> tails;
};

void Deliver(Workers& workers, const std::shared_ptr<Delivery>& delivery) {
  for (size_t i = 0; i < kTailsInOneGo && !delivery->tails.empty(); ++i) {
    delivery->tails.front()(delivery->read);
    delivery->tails.pop_front();
  }
  if (!delivery->tails.empty()) workers.Post([&workers, delivery] { Deliver(workers, delivery); });
}

}  // namespace

void TailFeeds::Join(PartitionId partition) {
  MutexLock lock(&mutex_);
  ++feeds_[partition].tails;
}

void TailFeeds::Leave(PartitionId partition) {
  // Destroyed after the lock is released, because its reads own tails.
  std::map<PartitionId, Feed>::node_type unused;
  MutexLock lock(&mutex_);
  Feed* const feed = Find(partition);
  CHECK(feed != nullptr);
  if (--feed->tails == 0) unused = feeds_.extract(partition);
}

TailFeeds::Feed* TailFeeds::Find(PartitionId partition) {
  const auto found = feeds_.find(partition);
  return found == feeds_.end() ? nullptr : &found->second;
}

void TailFeeds::Read(shard::ReadCall call, TailWaiter waiter) {
  const PartitionId partition = call.partition;
  Work work;
  {
    MutexLock lock(&mutex_);
    Feed* const feed = Find(partition);
    // The tail has ended on another thread.
    if (feed == nullptr) return;
    feed->reads.Add(std::move(call), std::move(waiter), parts_.clock.Now());
    work = TakeWork(partition, feed);
  }
  Do(work);
}

void TailFeeds::OnTimer(PartitionId partition, MonoTime at) {
  Work work;
  {
    MutexLock lock(&mutex_);
    Feed* const feed = Find(partition);
    if (feed == nullptr || feed->timer_at != at) return;
    feed->timer_at = kNever;
    feed->reads.Release(parts_.clock.Now());
    work = TakeWork(partition, feed);
  }
  Do(work);
}

// This is the thread of the shard.
void TailFeeds::OnAnswer(const shard::ReadCall& call, shard::ReadResult result) {
  WaitingReads::Answered answered;
  Work work;
  {
    MutexLock lock(&mutex_);
    Feed* const feed = Find(call.partition);
    if (feed == nullptr) return;
    const MonoTime now = parts_.clock.Now();
    answered = feed->reads.Answer(call, result, now);
    if (answered.messages > 0) {
      feed->reads.PauseUntil(pacer_.Spend({call.partition, feed->tails, answered.messages}, now));
    }
    work = TakeWork(call.partition, feed);
  }
  Do(work);
  const auto delivery = std::make_shared<Delivery>(std::move(result));
  for (TailWaiter& waiter : answered.waiters) {
    if (waiter.watch->Claim(waiter.ticket)) delivery->tails.push_back(std::move(waiter.done));
  }
  if (delivery->tails.empty()) return;
  Workers& workers = parts_.workers;
  if (delivery->read.result().batches.empty()) return Deliver(workers, delivery);
  workers.Post([&workers, delivery] { Deliver(workers, delivery); });
}

TailFeeds::Work TailFeeds::TakeWork(PartitionId partition, Feed* feed) {
  Work work{partition, feed->reads.TakeCalls()};
  if (feed->reads.next_release() < feed->timer_at) {
    feed->timer_at = feed->reads.next_release();
    work.timer_at = feed->timer_at;
  }
  return work;
}

void TailFeeds::Do(const Work& work) {
  if (work.timer_at != kNever) {
    RunAfter(std::max(Duration::zero(), work.timer_at - parts_.clock.Now()),
             [weak = weak_from_this(), partition = work.partition, at = work.timer_at] {
               if (const std::shared_ptr<TailFeeds> self = weak.lock())
                 self->OnTimer(partition, at);
             });
  }
  for (const shard::ReadCall& call : work.calls) {
    shard::ReadCall posted = call;
    posted.done = [weak = weak_from_this(), call](shard::ReadResult result) {
      if (const std::shared_ptr<TailFeeds> self = weak.lock()) {
        self->OnAnswer(call, std::move(result));
      }
    };
    if (parts_.shards.ForPartition(work.partition).Post(std::move(posted))) continue;
    shard::ReadResult refused;
    refused.error = raft::RaftError::kThrottled;
    OnAnswer(call, std::move(refused));
  }
}

}  // namespace quorum::transport
