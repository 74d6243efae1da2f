#include "service/frontend/keys/write/turns.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

constexpr Duration kLookPause = std::chrono::milliseconds(100);
// After an election the waiters return in any order, so a new leader lets them arrive first.
constexpr Duration kWaitersReturnTime = std::chrono::milliseconds(200);
// More queues take too long for the thread of a shard.
constexpr size_t kLightQueuesMax = 64;

CallError TooManyWaiters() {
  return Throttled(ThrottleCause::kTopicWaiters,
                   absl::StrCat("the locks of this topic have ", Turns::kPlacesMax,
                                " waiters on the leader, which is the limit: acquire without "
                                "`turn`, or retry later"))
      .With("limit", absl::StrCat(Turns::kPlacesMax));
}

}  // namespace

template <typename Change>
Turns::Queues::iterator Turns::Update(Partition* partition, Queues::iterator queue,
                                      TurnAnswers* answers, Change change) {
  TurnQueue& changed = queue->second;
  partition->waiters -= changed.waiters();
  partition->places -= changed.places();
  change(changed);
  const MonoTime now = parts_.clock.Now();
  if (now >= partition->calls_from) changed.Advance(now, answers);
  partition->waiters += changed.waiters();
  partition->places += changed.places();
  return changed.IsIdle() ? partition->queues.erase(queue) : std::next(queue);
}

Turns::Partitions::iterator Turns::Drop(Partitions::iterator partition, const grpc::Status& status,
                                        TurnAnswers* answers) {
  for (auto& [key, queue] : partition->second.queues) queue.Clear(status, answers);
  return partitions_.erase(partition);
}

bool Turns::MakeRoom(TopicId topic) {
  const auto first = partitions_.lower_bound({topic, 0});
  auto end = first;
  size_t places = 0;
  for (; end != partitions_.end() && end->first.topic == topic; ++end) places += end->second.places;
  if (places < kPlacesMax) return true;
  Partition* owner = nullptr;
  Queues::iterator oldest;
  for (auto partition = first; partition != end; ++partition) {
    Queues& queues = partition->second.queues;
    for (auto queue = queues.begin(); queue != queues.end(); ++queue) {
      const std::optional<MonoTime> since = queue->second.shared_since();
      if (!since.has_value() || queue->second.waiters() > 0) continue;
      if (owner != nullptr && oldest->second.shared_since() <= since) continue;
      owner = &partition->second;
      oldest = queue;
    }
  }
  if (owner == nullptr) return false;
  --owner->places;
  owner->queues.erase(oldest);
  return true;
}

void Turns::Wait(const Lock& lock, MonoTime since, MonoTime deadline, TurnWaiter waiter) {
  const Hold hold = tables_->Hold();
  if (hold == nullptr) return waiter.done(NodeShuttingDown().ToGrpc(), false);
  TurnAnswers answers;
  bool is_first = false;
  {
    MutexLock guard(&mutex_);
    if (MakeRoom(lock.partition.topic)) {
      Partition& partition =
          partitions_.try_emplace(lock.partition, Partition{lock.topic}).first->second;
      const auto queue = partition.queues.try_emplace(lock.key).first;
      is_first = queue->second.waiters() == 0;
      const TurnQueue::Place place(since, ++last_place_);
      Update(&partition, queue, &answers,
             [&](TurnQueue& joined) { joined.Add(place, std::move(waiter)); });
      parts_.scheduler.RunAfter(
          std::max(deadline - parts_.clock.Now(), Duration::zero()),
          [weak = weak_from_this(), id = lock.partition, key = lock.key, place] {
            if (const std::shared_ptr<Turns> self = weak.lock()) self->Leave(id, key, place);
          });
      if (!std::exchange(ticks_, true)) TickLater();
    } else {
      answers.push_back({std::move(waiter), TooManyWaiters().ToGrpc()});
    }
  }
  Deliver(std::move(answers));
  // The look follows the joining, so a release is seen by one or the other.
  if (is_first) Look(hold, lock.topic, lock.partition, lock.key, /*heavy=*/false);
}

void Turns::Leave(PartitionId partition, const std::string& key, TurnQueue::Place place) {
  TurnAnswers answers;
  {
    MutexLock lock(&mutex_);
    const auto found = partitions_.find(partition);
    if (found == partitions_.end()) return;
    const auto queue = found->second.queues.find(key);
    // Only the waiter's open call keeps `parts_` alive.
    if (queue == found->second.queues.end() || !queue->second.Has(place)) return;
    Update(&found->second, queue, &answers, [&](TurnQueue& left) { left.Remove(place, &answers); });
  }
  Deliver(std::move(answers));
}

bool Turns::IsPromised(PartitionId partition, const std::string& key) {
  TurnAnswers answers;
  bool is_promised = false;
  {
    MutexLock lock(&mutex_);
    const auto found = partitions_.find(partition);
    if (found == partitions_.end()) return false;
    Queues& queues = found->second.queues;
    const auto queue = queues.find(key);
    if (queue == queues.end()) return false;
    // No timer ends a turn while nobody waits.
    Update(&found->second, queue, &answers, [](TurnQueue& /*unchanged*/) {});
    is_promised = queues.count(key) > 0;
  }
  Deliver(std::move(answers));
  return is_promised;
}

void Turns::AddSharedPlace(const Lock& lock) {
  TurnAnswers answers;
  {
    MutexLock guard(&mutex_);
    Partition& partition =
        partitions_.try_emplace(lock.partition, Partition{lock.topic}).first->second;
    // A queue always has room for its shared place, because throttled waiters depend on it.
    if (partition.queues.count(lock.key) == 0 && !MakeRoom(lock.partition.topic)) return;
    Update(&partition, partition.queues.try_emplace(lock.key).first, &answers,
           [now = parts_.clock.Now()](TurnQueue& queue) { queue.AddSharedPlace(now); });
  }
  Deliver(std::move(answers));
}

void Turns::NoteCommitted(PartitionId partition, const Txn& txn, Offset base) {
  const v1::TxnRequest& request = txn.request();
  const Offset end = base + request.puts_size() + request.deletes_size();
  const std::string* lock_key = request.turn() == v1::TURN_UNSPECIFIED ? txn.LockKey() : nullptr;
  TurnAnswers answers;
  {
    MutexLock lock(&mutex_);
    const auto found = partitions_.find(partition);
    if (found == partitions_.end()) return;
    Partition& own = found->second;
    const auto note = [&](const std::string& key, bool is_free) ABSL_NO_THREAD_SAFETY_ANALYSIS {
      const auto queue = own.queues.find(key);
      if (queue == own.queues.end()) return;
      Update(&own, queue, &answers, [&](TurnQueue& written) {
        written.NoteKey(end, is_free);
        // After its release such a caller watches the key, and so is never refused.
        if (lock_key != nullptr && *lock_key == key) written.AddSharedPlace(parts_.clock.Now());
      });
    };
    for (const auto& put : request.puts()) note(KeyIn(put), false);
    for (const auto& deletion : request.deletes()) note(KeyIn(deletion), true);
  }
  Deliver(std::move(answers));
}

void Turns::NoteRefreshed(PartitionId partition, const Refreshed& refreshed) {
  Compare(partition, std::nullopt, refreshed);
}

void Turns::KeepOnly(const std::vector<PartitionId>& partitions) {
  TurnAnswers answers;
  {
    MutexLock lock(&mutex_);
    for (auto next = partitions_.begin(); next != partitions_.end();) {
      const bool stays = std::binary_search(partitions.begin(), partitions.end(), next->first);
      next = stays ? std::next(next) : Drop(next, NotLeader(parts_, {}).ToGrpc(), &answers);
    }
  }
  Deliver(std::move(answers));
}

void Turns::TickLater() {
  parts_.scheduler.RunAfter(kLookPause, [weak = weak_from_this()] {
    if (const std::shared_ptr<Turns> self = weak.lock()) self->Tick();
  });
}

void Turns::Tick() {
  const Hold hold = tables_->Hold();
  const bool stops = hold == nullptr || parts_.shutting_down.load();
  TurnAnswers answers;
  std::vector<std::tuple<std::string, PartitionId, bool>> looks;
  {
    MutexLock lock(&mutex_);
    while (stops && !partitions_.empty()) {
      Drop(partitions_.begin(), NodeShuttingDown().ToGrpc(), &answers);
    }
    ticks_ = false;
    for (auto& [id, partition] : partitions_) {
      if (partition.waiters == 0) continue;
      ticks_ = true;
      if (std::exchange(partition.looking, true)) continue;
      looks.emplace_back(partition.topic, id, partition.queues.size() > kLightQueuesMax);
    }
    if (ticks_) TickLater();
  }
  for (const auto& [topic, id, heavy] : looks) Look(hold, topic, id, std::nullopt, heavy);
  Deliver(std::move(answers));
}

void Turns::Look(const Hold& hold, const std::string& topic, PartitionId partition,
                 const std::optional<std::string>& key, bool heavy) {
  FoundPartition found{partition, {}};
  found.leases_keys = true;
  const auto done = [self = shared_from_this(), hold, partition, key](const Refreshed& refreshed) {
    self->Compare(partition, key, refreshed);
  };
  tables_->Read(topic, found,
                {parts_.clock.Now() + parts_.limits.wait_max, [] { return false; }, done, heavy});
}

void Turns::Compare(PartitionId partition, const std::optional<std::string>& key,
                    const Refreshed& refreshed) {
  const shard::ReplicaStatus& replica = refreshed.replica;
  TurnAnswers answers;
  {
    MutexLock lock(&mutex_);
    const auto found = partitions_.find(partition);
    if (found == partitions_.end()) return;
    Partition& own = found->second;
    if (!refreshed.status.ok()) {
      Drop(found, refreshed.status, &answers);
    } else if (!replica.leads_since.has_value() ||
               own.epoch.value_or(replica.hint.epoch) != replica.hint.epoch) {
      Drop(found, NotLeader(parts_, replica.hint).ToGrpc(), &answers);
    } else {
      own.epoch = replica.hint.epoch;
      own.calls_from = *replica.leads_since + kWaitersReturnTime;
      if (!key.has_value()) own.looking = false;
      auto [next, end] = key.has_value() ? own.queues.equal_range(*key)
                                         : std::pair(own.queues.begin(), own.queues.end());
      while (next != end) {
        const bool is_free =
            !refreshed.Find(next->first).has_value() && !Planted(Plant::kTurnWakeUpLost);
        next = Update(&own, next, &answers,
                      [&](TurnQueue& queue) { queue.NoteKey(refreshed.end.offset, is_free); });
      }
      if (own.queues.empty()) partitions_.erase(found);
    }
  }
  Deliver(std::move(answers));
}

void Turns::Deliver(TurnAnswers answers) {
  const size_t count = answers.size();
  if (count == 0) return;
  parts_.workers.Run(count, [all = std::move(answers)] {
    for (const TurnAnswer& answer : all) answer.waiter.done(answer.status, answer.called);
  });
}

size_t Turns::waiters() const {
  MutexLock lock(&mutex_);
  size_t count = 0;
  for (const auto& [id, partition] : partitions_) count += partition.waiters;
  return count;
}

}  // namespace quorum::frontend
