#include "service/frontend/read/tail_feeds.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

// After so many tails, the other work of the workers gets its turn.
constexpr size_t kTailsInOneGo = 16;
constexpr Duration kProbePause = std::chrono::seconds(1);
// Probes are counted instead of time, so that a process that was frozen does not blame its shards.
constexpr int kUnansweredProbesMax = 3;

struct Delivery {
  TopicId topic;
  SharedRead read;
  std::map<uint64_t, TailFeeds::Done> waiters;
};

void DeliverLater(FairWorkers& workers, const std::shared_ptr<Delivery>& delivery);

void Deliver(FairWorkers& workers, const std::shared_ptr<Delivery>& delivery) {
  std::map<uint64_t, TailFeeds::Done>& waiters = delivery->waiters;
  for (size_t i = 0; i < kTailsInOneGo && !waiters.empty(); ++i) {
    waiters.extract(waiters.begin()).mapped()(delivery->read);
  }
  if (!waiters.empty()) DeliverLater(workers, delivery);
}

void DeliverLater(FairWorkers& workers, const std::shared_ptr<Delivery>& delivery) {
  workers.Post(delivery->topic, FairWorkers::Load::kStreams,
               [&workers, delivery] { Deliver(workers, delivery); });
}

shard::ReadResult FailedRead(raft::RaftError error) {
  shard::ReadResult result;
  result.error = error;
  return result;
}

}  // namespace

TailFeeds::TailFeeds(ClientParts& parts, size_t messages_per_second)
    : parts_(parts),
      message_cost_(Duration(std::chrono::seconds(1)) / static_cast<int64_t>(messages_per_second)) {
}

uint64_t TailFeeds::Join(PartitionId partition, bool filters) {
  shard::ShardApi* const shard = &parts_.shards.ForPartition(partition);
  const auto is_its = [shard](const ShardProbe& watch) { return watch.shard == shard; };
  MutexLock lock(&mutex_);
  if (watches_.empty()) ProbeLater();
  if (std::none_of(watches_.begin(), watches_.end(), is_its)) {
    watches_.push_back({shard, std::make_shared<std::atomic<int>>(0)});
  }
  feeds_[partition].tails[++last_tail_].filters = filters;
  return last_tail_;
}

void TailFeeds::Leave(PartitionId partition, uint64_t tail) {
  MutexLock lock(&mutex_);
  const auto feed = feeds_.find(partition);
  CHECK(feed != feeds_.end());
  Withdraw(tail, &feed->second);
  feed->second.tails.erase(tail);
  if (feed->second.tails.empty()) feeds_.erase(feed);
}

void TailFeeds::NoteMessages(PartitionId partition, size_t count) {
  MutexLock lock(&mutex_);
  const auto feed = feeds_.find(partition);
  if (feed != feeds_.end()) Pay(static_cast<int64_t>(count), &feed->second);
}

void TailFeeds::Pay(int64_t messages, Feed* feed) {
  const size_t readers = std::max(feed->tails.size(), static_cast<size_t>(messages));
  if (messages == 0 || readers <= kFewTails) return;
  const MonoTime now = parts_.clock.Now();
  paid_at_ = std::min(std::max(paid_at_, now) + message_cost_ * messages, now + kBurst + kPauseMax);
  feed->paused_until = paid_at_ - kBurst;
}

void TailFeeds::Withdraw(uint64_t tail, Feed* feed) {
  const std::shared_ptr<Group> group = feed->tails.at(tail).group.lock();
  if (group != nullptr && group->waiters.erase(tail) > 0 && group->waiters.empty()) {
    feed->groups.erase(group->read_key);
  }
}

// A tail stays in its group while it sends a heartbeat, so that the shard needs no new call.
void TailFeeds::Wait(uint64_t tail, uint64_t ticket, const shard::ReadCall& call, Done done) {
  const ReadKey read_key{call.from, call.continues, call.position, call.seen->Version()};
  std::weak_ptr<Group> added;
  {
    MutexLock lock(&mutex_);
    const auto found = feeds_.find(call.partition);
    // The tail has ended on another thread.
    if (found == feeds_.end() || found->second.tails.count(tail) == 0) return;
    Feed& feed = found->second;
    LastWait& last = feed.tails[tail];
    // The deadline of this wait has passed on another thread, which has begun the next one.
    if (ticket < last.ticket) return;
    std::shared_ptr<Group>& group = feed.groups[read_key];
    if (group == nullptr) added = group = std::make_shared<Group>(Group{read_key, call});
    if (last.group.lock() != group) Withdraw(tail, &feed);
    last = {ticket, group, last.filters};
    group->waiters[tail] = std::move(done);
    if (added.expired()) return;
    if (const MonoTime now = parts_.clock.Now(); now < feed.paused_until) {
      return parts_.scheduler.RunAfter(feed.paused_until - now, [weak = weak_from_this(), added] {
        if (const std::shared_ptr<TailFeeds> self = weak.lock()) self->Post(added);
      });
    }
  }
  Post(added);
}

void TailFeeds::Post(const std::weak_ptr<Group>& weak) {
  const std::shared_ptr<Group> group = weak.lock();
  if (group == nullptr) return;
  shard::ReadCall call = group->call;
  call.owner = group;
  call.done = [feeds = weak_from_this(), weak](shard::ReadResult result) {
    if (const std::shared_ptr<TailFeeds> self = feeds.lock()) self->Answer(weak, std::move(result));
  };
  if (parts_.shards.ForPartition(group->call.partition).Post(std::move(call))) return;
  Answer(weak, FailedRead(raft::RaftError::kThrottled));
}

// This is usually the thread of the shard, which has no time to encode records.
void TailFeeds::Answer(const std::weak_ptr<Group>& weak, shard::ReadResult result) {
  const bool has_batches = !result.batches.empty();
  const auto delivery = std::make_shared<Delivery>(Delivery{{}, {std::move(result)}, {}});
  {
    MutexLock lock(&mutex_);
    const std::shared_ptr<Group> group = weak.lock();
    if (group == nullptr || group->waiters.empty()) return;
    delivery->topic = group->call.partition.topic;
    delivery->waiters.swap(group->waiters);
    Feed& feed = feeds_.at(group->call.partition);
    feed.groups.erase(group->read_key);
    const auto sends = [&feed](const auto& waiter) { return !feed.tails.at(waiter.first).filters; };
    if (has_batches)
      Pay(std::count_if(delivery->waiters.begin(), delivery->waiters.end(), sends), &feed);
  }
  (has_batches ? DeliverLater : Deliver)(parts_.fair_workers, delivery);
}

void TailFeeds::ProbeLater() {
  parts_.scheduler.RunAfter(kProbePause, [weak = weak_from_this()] {
    if (const std::shared_ptr<TailFeeds> self = weak.lock()) self->Probe();
  });
}

void TailFeeds::Probe() {
  std::vector<std::weak_ptr<Group>> failed;
  {
    MutexLock lock(&mutex_);
    if (feeds_.empty()) return watches_.clear();
    ProbeLater();
    const bool serves = !RefuseCall(parts_, "").has_value();
    for (const ShardProbe& watch : watches_) {
      const bool stuck = ++*watch.unanswered > kUnansweredProbesMax;
      // No topic has the id 0, so the shard answers without a look at any replica.
      shard::ReadCall probe;
      probe.from = kOffsetLimit;
      probe.done = [unanswered = watch.unanswered](const shard::ReadResult&) { *unanswered = 0; };
      (void)watch.shard->Post(std::move(probe));
      if (serves && !stuck) continue;
      for (const auto& [partition, feed] : feeds_) {
        if (&parts_.shards.ForPartition(partition) != watch.shard) continue;
        for (const auto& [read_key, group] : feed.groups) failed.emplace_back(group);
      }
    }
  }
  for (const auto& group : failed) Answer(group, FailedRead(raft::RaftError::kRequestTimedOut));
}

}  // namespace quorum::frontend
